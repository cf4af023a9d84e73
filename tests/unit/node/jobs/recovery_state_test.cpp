#include "job_test.hpp"

namespace keel::test {
namespace {

class RecoveryStateTest : public JobTest {
 protected:
  static LogPosition stored_and_read(LogPosition acknowledged, std::uint64_t doubted) {
    return read(pack({.doubt = {LogEnd::lost, Term(doubted)}, .longest_promise = {}}, 1, acknowledged), acknowledged);
  }
  static LogPosition read(const StoredRecoveryState& stored, const LogPosition& in_notes) {
    LogPosition acknowledged = in_notes;
    (void)unpack(stored, 1, acknowledged);
    return acknowledged;
  }
};

TEST_F(RecoveryStateTest, ALostEndKeepsWhatIsKnownOfItsOwnTermOrALaterOne) {
  EXPECT_TRUE(stored_and_read({Term(3), Index(9)}, 3) == (LogPosition{Term(3), Index(9)}));
  EXPECT_TRUE(stored_and_read({Term(4), Index(9)}, 3) == (LogPosition{Term(4), Index(9)}));
  EXPECT_TRUE(stored_and_read({Term(2), Index(9)}, 3) == LogPosition{});
}

TEST_F(RecoveryStateTest, AnIndexDoesNotCountForAnotherLossThatAnOlderReleaseHasNoted) {
  LogPosition acknowledged{Term(3), Index(9)};
  const StoredRecoveryState stored = pack({.doubt = {LogEnd::lost, Term(3)}, .longest_promise = {}}, 1, acknowledged);
  EXPECT_TRUE(read(stored, end_of_term(Term(5))) == LogPosition{});
}

TEST_F(RecoveryStateTest, TheRecordOfAPromiseDoesNotShrinkWhileItIsBeingWritten) {
  start();
  const RecoveryState recorded{.doubt = {}, .longest_promise = 5s};
  raft().limit_promises(1s);
  EXPECT_TRUE(recovery_state_of(raft(), recorded, true).longest_promise == 5s);
  raft().limit_promises(5s);
  EXPECT_TRUE(recovery_state_of(raft(), recorded, true).longest_promise == 0s);
}

TEST_F(RecoveryStateTest, AnOverlongPromiseIsCutAndChangesNoOtherPledge) {
  LogPosition acknowledged;
  const RecoveryState found = unpack(pack({.doubt = {}, .longest_promise = 1h}, 1, acknowledged), 1, acknowledged);
  EXPECT_TRUE(found == (RecoveryState{.doubt = {}, .longest_promise = 65'535ms}));
}

TEST_F(RecoveryStateTest, TheRecordOfAPromiseShrinksOnlyWhenThePromiseHasRunOut) {
  start();
  Recovered recovered = log.image.recovered();
  recovered.longest_promise = 5s;
  Raft restarted = Raft::make(options.raft, recovered, now()).value();
  const RecoveryState recorded{.doubt = {}, .longest_promise = 5s};
  restarted.advance(now() + 4s);
  EXPECT_TRUE(recovery_state_of(restarted, recorded, true).longest_promise == 5s);
  restarted.advance(now() + 5s);
  EXPECT_TRUE(recovery_state_of(restarted, recorded, true).longest_promise == 0s);
}

TEST_F(RecoveryStateTest, ANodeThatNeverHadLeasesRecordsNoPromise) {
  start();
  EXPECT_FALSE(recovery_state_of(raft(), {}, true).longest_promise);
}

}  // namespace
}  // namespace keel::test
