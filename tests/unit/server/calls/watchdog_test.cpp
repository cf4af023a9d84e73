#include "runtime/events/watchdog.hpp"

#include <unistd.h>

#include <array>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel {
namespace {

// A loop that runs its tasks only when it is told to.
class HeldLoop final : public Executor {
 public:
  void post(Task task) override { tasks_.push_back(std::move(task)); }
  TimerId at(Instant /*when*/, Task /*task*/) override { return TimerId(1); }
  void cancel(TimerId /*timer*/) override {}
  [[nodiscard]] Instant now() const override { return {}; }
  [[nodiscard]] WallTime wall_now() const override { return {}; }
  [[nodiscard]] bool is_here() const override { return !has_thread_; }

  void run() { tasks_.clear(); }
  void lose_thread() { has_thread_ = false; }
  [[nodiscard]] std::size_t waiting() const { return tasks_.size(); }

 private:
  std::vector<Task> tasks_;
  bool has_thread_ = true;
};

class WatchdogTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(::pipe(ends_.data()), 0);
    watchdog_ = std::make_unique<Watchdog>(
        "node 1: ", std::vector<Watchdog::Loop>{{&loop_, "the thread", [this] { return activity_; }}}, ends_[1]);
  }
  void TearDown() override {
    watchdog_.reset();
    for (const int end : ends_)
      ::close(end);
  }
  void look(int times) {
    for (int each = 0; each < times; ++each)
      watchdog_->look();
  }
  std::string next_line() {
    std::string line;
    for (char next = 0; ::read(ends_[0], &next, 1) == 1 && next != '\n';)
      line += next;
    return line;
  }

  std::array<int, 2> ends_{};
  HeldLoop loop_;
  std::string activity_;
  std::unique_ptr<Watchdog> watchdog_;
};

TEST_F(WatchdogTest, ReportsABlockedLoopOnceAndThenItsRecovery) {
  look(Watchdog::looks_until_report);
  EXPECT_FALSE(watchdog_->is_any_blocked());
  look(20);
  EXPECT_TRUE(watchdog_->is_any_blocked());
  EXPECT_EQ(loop_.waiting(), 1U);
  EXPECT_THAT(next_line(), testing::StartsWith("1970-01-01T00:00:00.000Z node 1: warn: client: the thread has been "
                                               "blocked for 5 s in a callback;"));
  loop_.run();
  EXPECT_FALSE(watchdog_->is_any_blocked());
  look(1);
  EXPECT_THAT(next_line(), testing::HasSubstr("no longer blocked"));
}

TEST_F(WatchdogTest, SaysNothingOfShortStallsOrWhileSilent) {
  for (int stall = 0; stall < 3; ++stall) {
    look(Watchdog::looks_until_report);
    loop_.run();
  }
  watchdog_->set_silent(true);
  look(10);
  loop_.run();
  look(1);
  watchdog_->set_silent(false);
  activity_ = "a query";
  look(10);
  EXPECT_THAT(next_line(), testing::HasSubstr("5 s in a query"));
}

TEST_F(WatchdogTest, ALoopThatNobodyRunsIsNotBlocked) {
  loop_.lose_thread();
  look(20);
  EXPECT_FALSE(watchdog_->is_any_blocked());
  EXPECT_EQ(loop_.waiting(), 1U);
}

}  // namespace
}  // namespace keel
