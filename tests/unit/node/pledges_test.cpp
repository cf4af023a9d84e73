// Pledges in the notes, and what version 0.2 makes of them.
#include <gtest/gtest.h>

#include "node/identity/peers.hpp"

namespace keel::test {
namespace {

Notes notes_with(const Pledges& pledges) {
  Notes notes;
  notes.incarnation = Incarnation(7);
  notes.starts = 2;
  notes.draws = {11, 12};
  notes.acknowledged = {Term(5), Index(90)};
  notes.peers[NodeId(2)] = {Incarnation(8), {1, 13}, Index()};
  notes.pledges = pledges;
  return notes;
}

TEST(Pledges, AreReadBack) {
  for (const Pledges& pledges :
       {Pledges{}, Pledges{{LogEnd::torn, Term(5)}, {}, false},
        Pledges{{LogEnd::lost, Term(5)}, std::chrono::minutes(1), false}, Pledges{{}, Duration(), true}}) {
    EXPECT_EQ(decode_notes(encode(notes_with(pledges))), notes_with(pledges));
  }
}

TEST(Pledges, TakeTheSpaceOfOnePeerOrNone) {
  Notes with_peer = notes_with({});
  with_peer.peers[NodeId(3)] = {};
  EXPECT_EQ(encode(notes_with({{}, {}, true})).size(), encode(with_peer).size());
  EXPECT_LT(encode(notes_with({})).size(), encode(with_peer).size());
}

TEST(Pledges, StoreALostEndAsVersion02Does) {
  LogPosition acknowledged{Term(5), Index(90)};
  (void)pack({{LogEnd::lost, Term(6)}, {}, false}, 2, acknowledged);
  EXPECT_EQ(acknowledged, (LogPosition{Term(7), Index()}));
  EXPECT_EQ(unpack({}, 2, acknowledged).doubt, (Doubt{LogEnd::lost, Term(6)}));
}

TEST(Pledges, AreOutOfDateWhenVersion02HasRun) {
  LogPosition acknowledged;
  const StoredPledges stored = pack({{}, std::chrono::seconds(1), true}, 2, acknowledged);
  EXPECT_EQ(unpack(stored, 3, acknowledged), Pledges{});
}

}  // namespace
}  // namespace keel::test
