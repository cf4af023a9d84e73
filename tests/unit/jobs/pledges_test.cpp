#include "job_test.hpp"

namespace keel::test {
namespace {

class PledgesTest : public JobTest {
 protected:
  static LogPosition stored_and_read(LogPosition acknowledged, std::uint64_t doubted) {
    return read(pack({.doubt = {LogEnd::lost, Term(doubted)}, .longest_promise = {}}, 1, acknowledged), acknowledged);
  }
  static LogPosition read(const StoredPledges& stored, const LogPosition& in_notes) {
    LogPosition acknowledged = in_notes;
    (void)unpack(stored, 1, acknowledged);
    return acknowledged;
  }
};

TEST_F(PledgesTest, ALostEndKeepsWhatIsKnownOfItsOwnTermOrALaterOne) {
  EXPECT_TRUE(stored_and_read({Term(3), Index(9)}, 3) == (LogPosition{Term(3), Index(9)}));
  EXPECT_TRUE(stored_and_read({Term(4), Index(9)}, 3) == (LogPosition{Term(4), Index(9)}));
  EXPECT_TRUE(stored_and_read({Term(2), Index(9)}, 3) == LogPosition{});
}

TEST_F(PledgesTest, AnIndexDoesNotCountForAnotherLossThatAnOlderReleaseHasNoted) {
  LogPosition acknowledged{Term(3), Index(9)};
  const StoredPledges stored = pack({.doubt = {LogEnd::lost, Term(3)}, .longest_promise = {}}, 1, acknowledged);
  EXPECT_TRUE(read(stored, end_of_term(Term(5))) == LogPosition{});
}

TEST_F(PledgesTest, TheRecordOfAPromiseDoesNotShrinkWhileItIsBeingWritten) {
  start();
  const Pledges recorded{.doubt = {}, .longest_promise = 5s};
  raft().limit_promises(1s);
  EXPECT_TRUE(pledges_of(raft(), recorded, true).longest_promise == 5s);
  raft().limit_promises(5s);
  EXPECT_TRUE(pledges_of(raft(), recorded, true).longest_promise == 0s);
}

}  // namespace
}  // namespace keel::test
