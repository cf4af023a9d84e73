// RecoveryState in the notes, and what version 0.2 makes of them.
#include <gtest/gtest.h>

#include "node/identity/peers.hpp"

namespace keel::test {
namespace {

Notes notes_with(const RecoveryState& recovery_state) {
  Notes notes;
  notes.incarnation = Incarnation(7);
  notes.starts = 2;
  notes.draws = {11, 12};
  notes.acknowledged = {Term(5), Index(90)};
  notes.peers[NodeId(2)] = {Incarnation(8), {1, 13}, Index()};
  notes.recovery_state = recovery_state;
  return notes;
}

TEST(RecoveryState, AreReadBack) {
  for (const RecoveryState& recovery_state :
       {RecoveryState{}, RecoveryState{{LogEnd::torn, Term(5)}, {}, false},
        RecoveryState{{LogEnd::lost, Term(5)}, std::chrono::minutes(1), false}, RecoveryState{{}, Duration(), true}}) {
    EXPECT_EQ(decode_notes(encode(notes_with(recovery_state))), notes_with(recovery_state));
  }
}

TEST(RecoveryState, TakeTheSpaceOfOnePeerOrNone) {
  Notes with_peer = notes_with({});
  with_peer.peers[NodeId(3)] = {};
  EXPECT_EQ(encode(notes_with({{}, {}, true})).size(), encode(with_peer).size());
  EXPECT_LT(encode(notes_with({})).size(), encode(with_peer).size());
}

TEST(RecoveryState, StoreALostEndAsVersion02Does) {
  LogPosition acknowledged{Term(5), Index(90)};
  (void)pack({{LogEnd::lost, Term(6)}, {}, false}, 2, acknowledged);
  EXPECT_EQ(acknowledged, (LogPosition{Term(7), Index()}));
  EXPECT_EQ(unpack({}, 2, acknowledged).doubt, (Doubt{LogEnd::lost, Term(6)}));
}

TEST(RecoveryState, AreOutOfDateWhenVersion02HasRun) {
  LogPosition acknowledged;
  const StoredRecoveryState stored = pack({{}, std::chrono::seconds(1), true}, 2, acknowledged);
  EXPECT_EQ(unpack(stored, 3, acknowledged), RecoveryState{});
}

}  // namespace
}  // namespace keel::test
