#include "whole_node_test.hpp"

namespace keel::test {
namespace {

class StopTest : public WholeNodeTest {
 protected:
  static constexpr int kinds_of_calls = 7;

  void make_each_call() {
    const auto count = [this](const auto& result) {
      ++answers;
      refusals += !result && result.error().code == ErrorCode::stopping ? 1 : 0;
    };
    whole->submit({}, {}, count);
    whole->read({}, count);
    whole->transfer_leadership(nobody, count);
    whole->change_members({}, {}, count);
    whole->verify(1s, count);
    whole->take_snapshot(count);
    whole->read_snapshot(Index(1), 0, 1, count);
  }
  // The node would write to its notes that it has lost entries.
  void receive_news_of_a_loss() { receive(Heartbeat{.commit = Index(99)}); }

  int answers = 0;
  int refusals = 0;
};

TEST_F(StopTest, EveryCallAfterTheStopIsAnsweredOnce) {
  begin();
  whole->stop();
  make_each_call();
  work();
  EXPECT_EQ(answers, kinds_of_calls);
  EXPECT_EQ(refusals, kinds_of_calls);
}

TEST_F(StopTest, EveryCallFromACompletionOfTheStopIsAnsweredOnce) {
  begin();
  whole->take_snapshot([this](const Result<Index>&) { make_each_call(); });
  whole->stop();
  work();
  EXPECT_EQ(answers, kinds_of_calls);
  EXPECT_EQ(refusals, kinds_of_calls);
}

TEST_F(StopTest, ASecondStopClosesNothingAgain) {
  begin();
  whole->stop();
  whole.reset();
  EXPECT_EQ(log.closes, 1);
}

TEST_F(StopTest, ANodeThatHasStoppedPostsNoTask) {
  begin();
  whole->stop();
  whole->expire(Timer::election);
  EXPECT_FALSE(executor.run_one());
}

TEST_F(StopTest, ANodeThatHasFailedLeavesNoTimer) {
  begin();
  whole->give_up_joining(error_of(ErrorCode::failed));
  const Instant before = now();
  executor.run_until_idle();
  EXPECT_TRUE(now() == before);
}

TEST_F(StopTest, AStopInsideTheSendOfAHeldReplyLeavesTheTurnsInputUnused) {
  begin();
  receive_entry();
  executor.run_ready();
  const std::size_t writes = log.writes.size();
  receive_news_of_a_loss();
  transport.in_send = [this] { whole->stop(); };
  work();
  EXPECT_EQ(log.closes, 1);
  EXPECT_EQ(log.writes.size(), writes);
}

TEST_F(StopTest, InputThatArrivesInsideTheSendThatStopsTheNodeStaysUnused) {
  begin();
  const std::size_t writes = log.writes.size();
  receive(Heartbeat{.commit = {}, .round = 1});
  transport.in_send = [this] {
    receive_news_of_a_loss();
    whole->stop();
  };
  work();
  EXPECT_EQ(log.closes, 1);
  EXPECT_EQ(log.writes.size(), writes);
}

TEST_F(StopTest, ATurnThatWasPostedDoesNothingWhenTheNodeIsGone) {
  begin();
  const std::size_t writes = log.writes.size();
  receive_entry();
  whole.reset();
  EXPECT_TRUE(executor.run_one());
  EXPECT_EQ(log.writes.size(), writes);
}

}  // namespace
}  // namespace keel::test
