// When the calls of other threads wait for each other, and when they do not.
#include "runtime/port/call_batcher.hpp"

#include <stdexcept>
#include <string>

#include <gtest/gtest.h>

#include "test_executor.hpp"

namespace keel {
namespace {

class CallBatcherTest : public testing::Test {
 protected:
  void arrive(std::string_view names) {
    for (const char name : names)
      batcher_->add_commands([this, name] { started_ += name; });
  }
  void answer(int commands) {
    for (int i = 0; i < commands; ++i)
      batcher_->answered();
  }
  // What starts within this time.
  std::string started(Duration within = {}) {
    time_->advance(within);
    return std::exchange(started_, {});
  }
  void start_and_answer(std::string_view names) {
    arrive(names);
    ASSERT_EQ(started(), names);
    answer(static_cast<int>(names.size()));
    ASSERT_EQ(started(), "");
  }

  std::unique_ptr<test::TestExecutor> time_ = std::make_unique<test::TestExecutor>();
  std::shared_ptr<CallBatcher> batcher_ = std::make_shared<CallBatcher>(*time_);
  std::string started_;
};

TEST_F(CallBatcherTest, ASingleCallerNeverWaits) {
  for (int i = 0; i < 5; ++i)
    start_and_answer("a");
}

TEST_F(CallBatcherTest, CallersThatWereAnsweredTogetherStartTogether) {
  start_and_answer("abc");
  arrive("a");
  EXPECT_EQ(started(CallBatcher::longest_gap), "");
  arrive("b");
  EXPECT_EQ(started(CallBatcher::longest_gap), "");
  arrive("c");
  EXPECT_EQ(started(), "abc");
}

TEST_F(CallBatcherTest, TwoGroupsOfCallersBecomeOne) {
  arrive("ab");
  ASSERT_EQ(started(), "ab");
  arrive("cd");
  EXPECT_EQ(started(CallBatcher::longest_wait / 2), "");
  answer(2);
  arrive("ab");
  EXPECT_EQ(started(), "cdab");
}

TEST_F(CallBatcherTest, CallersThatDoNotComeBackAreGivenUpSoon) {
  start_and_answer("abc");
  arrive("a");
  EXPECT_EQ(started(2 * CallBatcher::longest_gap), "a");
}

TEST_F(CallBatcherTest, ACommandThatIsNeverAnsweredDelaysFewOthers) {
  arrive("a");
  ASSERT_EQ(started(), "a");
  int delayed = 0;
  for (int i = 0; i < 1000; ++i) {
    arrive("b");
    const bool waits = started().empty();
    delayed += waits ? 1 : 0;
    ASSERT_EQ(started(CallBatcher::longest_wait), waits ? "b" : "");
    answer(1);
  }
  EXPECT_LT(delayed, 25);
}

// Commands come at a fixed rate, whatever is answered. Each write takes as long as eight of them.
TEST_F(CallBatcherTest, CallersThatDoNotWaitForAnswersAreSeldomDelayed) {
  constexpr Duration between = std::chrono::microseconds(30);
  constexpr int commands = 100'000;
  int in_flight = 0;
  int delayed = 0;
  for (int i = 1; i <= commands; ++i) {
    arrive("a");
    const std::size_t at_once = started().size();
    delayed += at_once == 0 ? 1 : 0;
    in_flight += static_cast<int>(at_once + started(between).size());
    if (i % 8 == 0) answer(std::exchange(in_flight, 0));
  }
  EXPECT_LT(delayed, commands / 200);
}

TEST_F(CallBatcherTest, ACommandFromAnotherCallerEndsNoGroup) {
  start_and_answer("abc");
  start_and_answer("abc");
  arrive("abc");
  ASSERT_EQ(started(), "abc");
  arrive("x");
  EXPECT_EQ(started(), "x");
  answer(4);
  ASSERT_EQ(started(), "");
  arrive("a");
  EXPECT_EQ(started(CallBatcher::longest_gap), "");
}

TEST_F(CallBatcherTest, ALargeGroupStartsInFullBatches) {
  const std::string batch(CallBatcher::full_batch, 'a');
  start_and_answer(batch + batch);
  for (int round = 0; round < 10; ++round) {
    arrive(batch.substr(1));
    ASSERT_EQ(started(), "");
    arrive("a");
    ASSERT_EQ(started(), batch);
    if (round > 0) answer(static_cast<int>(batch.size()));
  }
}

TEST_F(CallBatcherTest, ALargeGroupWaitsLongerButNotForever) {
  arrive(std::string(10 * CallBatcher::full_batch, 'a'));
  ASSERT_NE(started(), "");
  arrive("b");
  EXPECT_EQ(started(3 * CallBatcher::longest_wait), "");
  EXPECT_EQ(started(CallBatcher::longest_wait), "b");
}

TEST_F(CallBatcherTest, ManyCallersThatDoNotWaitForAnswersAreSeldomDelayed) {
  constexpr Duration between = std::chrono::microseconds(10);
  constexpr int commands = 100'000;
  int in_flight = 0;
  int delayed = 0;
  for (int i = 1; i <= commands; ++i) {
    arrive("a");
    const std::size_t at_once = started().size();
    delayed += at_once == 0 ? 1 : 0;
    in_flight += static_cast<int>(at_once + started(between).size());
    if (i % 150 == 0) answer(std::exchange(in_flight, 0));
  }
  EXPECT_LT(delayed, commands / 20);
}

TEST_F(CallBatcherTest, ACommandJoinsOnlyTheLastTaskThatStillWaits) {
  std::string runs;
  const auto gather = [&] {
    batcher_->gather_command([&](std::size_t run) {
      runs += std::to_string(run);
      return run == 0 ? Task([this] { started_ += 'g'; }) : Task();
    });
  };
  gather();
  gather();
  arrive("a");
  gather();
  gather();
  EXPECT_EQ(started(), "gag");
  gather();
  EXPECT_EQ(runs, "01010");
}

TEST_F(CallBatcherTest, AnUrgentTaskTakesThoseBeforeItAlong) {
  start_and_answer("abc");
  arrive("a");
  batcher_->add_urgent([this] { started_ += '!'; });
  EXPECT_EQ(started(), "a!");
}

TEST_F(CallBatcherTest, NothingWaitsAfterClose) {
  start_and_answer("abc");
  arrive("a");
  batcher_->close();
  EXPECT_EQ(started(), "a");
  arrive("b");
  EXPECT_EQ(started(), "b");
}

TEST_F(CallBatcherTest, ATaskThatThrowsLosesNoOther) {
  batcher_->add_urgent([] { throw std::runtime_error("of the program"); });
  arrive("ab");
  EXPECT_THROW(time_->run_ready(), std::runtime_error);
  EXPECT_EQ(started(), "ab");
}

TEST_F(CallBatcherTest, TasksAreDestroyedWithThoseOfTheExecutor) {
  start_and_answer("abc");
  const auto held = std::make_shared<int>();
  batcher_->add_commands([held] {});
  batcher_->close();
  EXPECT_EQ(held.use_count(), 2);
  time_.reset();
  EXPECT_EQ(held.use_count(), 1);
}

}  // namespace
}  // namespace keel
