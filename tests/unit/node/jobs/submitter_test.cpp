#include "job_test.hpp"

namespace keel::test {
namespace {

class SubmitterTest : public JobTest {
 protected:
  void submit(SubmitOptions submitted = {}, std::size_t bytes = 1) {
    jobs().submitter.submit(Bytes(bytes), std::move(submitted), caller.take());
    settle();
  }

  Answers<Applied> caller;
};

TEST_F(SubmitterTest, AFollowerForwardsNothingThatNoLeaderWouldTake) {
  options.raft.max_entry_bytes = 1000;
  start();
  commit(1);
  submit({.kind = EntryKind::configuration});
  submit({.deadline = now()}, 1001);
  EXPECT_TRUE(sent<ForwardRequest>().empty());
  EXPECT_TRUE(caller.all.at(1).error().code == ErrorCode::too_large);
}

TEST_F(SubmitterTest, ARefusalDoesNotWaitForTheFounding) {
  options.start = Start::new_cluster;
  start();
  win_election();
  submit({.kind = EntryKind::configuration});
  EXPECT_TRUE(caller.failed(ErrorCode::invalid));
}

TEST_F(SubmitterTest, WithoutALeaderNoVersionIsJudged) {
  machine.has_versions = true;
  start();
  submit({}, 2);
  EXPECT_TRUE(caller.failed(ErrorCode::no_leader));
}

TEST_F(SubmitterTest, ACommandEndsAtItsOwnDeadline) {
  start();
  lead();
  submit({.deadline = now() + 300ms});
  EXPECT_TRUE(works_after(jobs().submitter, 300ms, [&] { return caller.failed(ErrorCode::timed_out); }));
}

TEST_F(SubmitterTest, AForwardedCommandIsRepeatedAtItsOwnDeadline) {
  start();
  commit(1);
  submit();
  EXPECT_TRUE(works_after(jobs().submitter, 1s, [&] { return sent<ForwardRequest>().size() == 2; }));
}

TEST_F(SubmitterTest, OnlyACommandThatIsKnownToFollowASnapshotOutlivesIt) {
  start();
  commit(1);
  for (const std::uint64_t index : {20, 21}) {
    submit();
    const ForwardReply reply{.tag = sent<ForwardRequest>().back().tag, .position = {raft().term(), Index(index)}};
    jobs().submitter.handle_reply(raft().leader(), {}, reply);
  }
  submit();
  jobs().submitter.state_replaced(Index(20), error_of(ErrorCode::leadership_lost), false);
  settle();
  EXPECT_EQ(caller.all.size(), 2u);
  EXPECT_EQ(jobs().submitter.waiting(), 1u);
}

TEST_F(SubmitterTest, ACommandThatWasSentMayApplyEvenIfTheLogWasCutBackSince) {
  start();
  lead();
  submit();
  jobs().submitter.issued({Term(2), Index(2)});
  jobs().submitter.end_all(error_of(ErrorCode::stopping), error_of(ErrorCode::leadership_lost));
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::leadership_lost));
}

}  // namespace
}  // namespace keel::test
