#pragma once

#include <chrono>
#include <functional>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "keel/port/executor.hpp"

// The contract of Executor, as a test suite that you can run against your own executor. Write a harness and instantiate
// the suite:
//
//   class MyHarness {
//    public:
//     Executor& executor();
//     // Runs the executor on the calling thread until `condition` holds. Returns false after the harness's own
//     // timeout, which fails the test: choose a long one if time is real.
//     bool run_until(const std::function<bool()>& condition);
//     // Whether other threads may post. Return false only for programs with a single thread, such as simulations.
//     bool has_threads();
//   };
//   using namespace keel::conformance;
//   INSTANTIATE_TYPED_TEST_SUITE_P(Mine, ExecutorConformance, MyHarness);

namespace keel::conformance {

// The tests: instantiate them for your harness.
template <class Harness>
class ExecutorConformance : public testing::Test {
 protected:
  Task note(int what) {
    return [this, what] { seen_.push_back(what); };
  }
  bool run_until_seen(std::size_t count) {
    return harness_.run_until([this, count] { return seen_.size() >= count; });
  }
  // Runs the executor for this much of its time, in which a timer that must not run would have run.
  bool run_for(Duration time) {
    executor_.at(executor_.now() + time, [this] { ++ends_; });
    return harness_.run_until([this, end = ends_ + 1] { return ends_ == end; });
  }

  std::vector<int> seen_;
  int ends_ = 0;
  Harness harness_;
  Executor& executor_ = harness_.executor();
};

TYPED_TEST_SUITE_P(ExecutorConformance);

TYPED_TEST_P(ExecutorConformance, TasksRunInTheOrderOfPostingAndNeverInsidePost) {
  this->executor_.post([this] {
    this->seen_.push_back(1);
    this->executor_.post(this->note(4));
    this->seen_.push_back(2);
  });
  this->executor_.post(this->note(3));
  EXPECT_TRUE(this->seen_.empty());
  ASSERT_TRUE(this->run_until_seen(4));
  EXPECT_EQ(this->seen_, (std::vector{1, 2, 3, 4}));
}

TYPED_TEST_P(ExecutorConformance, EveryThreadMayPost) {
  if (!this->harness_.has_threads()) return;
  constexpr std::size_t threads = 4;
  constexpr int each = 5000;
  std::vector<int> last(threads, -1);
  std::size_t count = 0;
  bool in_order = true;
  std::vector<std::jthread> posters;
  for (std::size_t t = 0; t < threads; ++t) {
    posters.emplace_back([&, t] {
      for (int i = 0; i < each; ++i) {
        this->executor_.post([&, t, i] {
          in_order = in_order && last[t] == i - 1;
          last[t] = i;
          ++count;
        });
      }
    });
  }
  ASSERT_TRUE(this->harness_.run_until([&] { return count == threads * each; }));
  EXPECT_TRUE(in_order);
}

TYPED_TEST_P(ExecutorConformance, ADueTimerNeverRunsInsideAt) {
  const Instant now = this->executor_.now();
  this->executor_.at(now, [this, now] {
    this->executor_.at(now - std::chrono::seconds(1), this->note(2));
    this->seen_.push_back(1);
  });
  EXPECT_TRUE(this->seen_.empty());
  ASSERT_TRUE(this->run_until_seen(2));
  EXPECT_EQ(this->seen_, (std::vector{1, 2}));
}

TYPED_TEST_P(ExecutorConformance, ATimerNeverRunsBeforeItsTime) {
  const Instant now = this->executor_.now();
  const std::vector<int> microseconds{5000, 0, 1, 1500, 700};
  for (const int wait : microseconds) {
    const Instant when = now + std::chrono::microseconds(wait);
    this->executor_.at(when, [this, when, wait] {
      EXPECT_GE(this->executor_.now(), when);
      this->seen_.push_back(wait);
    });
  }
  EXPECT_TRUE(this->run_until_seen(microseconds.size()));
}

TYPED_TEST_P(ExecutorConformance, TimeNeverGoesBack) {
  Instant last = this->executor_.now();
  std::function<void()> look = [&] {
    const Instant now = this->executor_.now();
    EXPECT_GE(now, last);
    last = now;
    this->seen_.push_back(0);
    this->executor_.post([&] { EXPECT_GE(this->executor_.now(), last); });
    if (this->seen_.size() < 100) this->executor_.at(now + std::chrono::microseconds(50), look);
  };
  look();
  EXPECT_TRUE(this->run_until_seen(100));
}

TYPED_TEST_P(ExecutorConformance, ACancelledTimerNeverRuns) {
  const Instant now = this->executor_.now();
  TimerId first{};
  TimerId second{};
  // Both are due at once, and the one that runs cancels the other.
  first = this->executor_.at(now, [&] {
    this->seen_.push_back(1);
    this->executor_.cancel(second);
  });
  second = this->executor_.at(now, [&] {
    this->seen_.push_back(1);
    this->executor_.cancel(first);
  });
  const TimerId third = this->executor_.at(now, this->note(3));
  EXPECT_NE(third, TimerId{});
  this->executor_.cancel(third);
  ASSERT_TRUE(this->run_until_seen(1));
  ASSERT_TRUE(this->run_for(std::chrono::milliseconds(1)));
  EXPECT_EQ(this->seen_, std::vector{1});
}

TYPED_TEST_P(ExecutorConformance, AnOldHandleDoesNotCancelALaterTimer) {
  const Instant now = this->executor_.now();
  const TimerId old = this->executor_.at(now, this->note(1));
  ASSERT_TRUE(this->run_until_seen(1));
  this->executor_.at(now, this->note(2));
  this->executor_.cancel(old);
  this->executor_.cancel(TimerId{});
  EXPECT_TRUE(this->run_until_seen(2));
}

// As a node does it: its deadline is postponed at each turn, and sometimes moved nearer.
TYPED_TEST_P(ExecutorConformance, ADeadlineMayMoveBothWays) {
  using std::chrono::microseconds;
  const Instant now = this->executor_.now();
  TimerId timer = this->executor_.at(now + microseconds(1000), this->note(1));
  for (int i = 0; i < 100; ++i) {
    this->executor_.cancel(timer);
    timer = this->executor_.at(now + microseconds(10'000 + i), this->note(2));
  }
  this->executor_.cancel(timer);
  this->executor_.at(now + microseconds(5000), this->note(3));
  ASSERT_TRUE(this->run_until_seen(1));
  EXPECT_GE(this->executor_.now(), now + microseconds(5000));
  ASSERT_TRUE(this->run_for(microseconds(10'000)));
  EXPECT_EQ(this->seen_, std::vector{3});
}

TYPED_TEST_P(ExecutorConformance, IsHereInsideTasksAndWhenNoThreadRunsIt) {
  const auto look = [this] {
    EXPECT_TRUE(this->executor_.is_here());
    this->seen_.push_back(0);
  };
  look();  // no thread runs the executor
  this->executor_.post(look);
  this->executor_.at(this->executor_.now(), look);
  ASSERT_TRUE(this->run_until_seen(3));
  look();
}

REGISTER_TYPED_TEST_SUITE_P(ExecutorConformance, TasksRunInTheOrderOfPostingAndNeverInsidePost, EveryThreadMayPost,
                            ADueTimerNeverRunsInsideAt, ATimerNeverRunsBeforeItsTime, TimeNeverGoesBack,
                            ACancelledTimerNeverRuns, AnOldHandleDoesNotCancelALaterTimer, ADeadlineMayMoveBothWays,
                            IsHereInsideTasksAndWhenNoThreadRunsIt);

}  // namespace keel::conformance
