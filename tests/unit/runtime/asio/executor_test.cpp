#include "keel/asio/executor.hpp"

#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include <boost/asio/post.hpp>
#include <gtest/gtest.h>

#include "asio_loop.hpp"
#include "keel/conformance/executor.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;
using test::run_until;

class AsioExecutorHarness {
 public:
  Executor& executor() { return executor_; }
  bool run_until(const std::function<bool()>& condition) { return test::run_until(context_, condition); }
  bool has_threads() { return true; }

 private:
  boost::asio::io_context context_;
  AsioExecutor executor_{context_};
};

}  // namespace

namespace conformance {
INSTANTIATE_TYPED_TEST_SUITE_P(Asio, ExecutorConformance, AsioExecutorHarness);
}

namespace {

class AsioExecutorTest : public testing::Test {
 protected:
  boost::asio::io_context context_;
  AsioExecutor executor_{context_};
  std::vector<int> seen_;

  Task note(int what) {
    return [this, what] { seen_.push_back(what); };
  }
};

// A task that reposts itself forever must not starve the sockets on the same loop.
TEST_F(AsioExecutorTest, OtherWorkOnTheLoopGetsItsTurn) {
  bool other_ran = false;
  std::function<void()> again = [&] {
    if (!other_ran) executor_.post(again);
  };
  executor_.post(again);
  executor_.post([&] { boost::asio::post(context_, [&] { other_ran = true; }); });
  EXPECT_TRUE(run_until(context_, [&] { return other_ran; }));
}

TEST_F(AsioExecutorTest, TimersRunInOrderOfTimeAndThenOfAdding) {
  const Instant now = executor_.now();
  executor_.at(now + 3ms, note(3));
  executor_.at(now + 1ms, note(1));
  executor_.at(now + 3ms, note(4));
  executor_.at(now + 2ms, note(2));
  executor_.at(now - 1s, note(0));
  EXPECT_TRUE(seen_.empty());
  ASSERT_TRUE(run_until(context_, [&] { return seen_.size() == 5; }));
  EXPECT_EQ(seen_, (std::vector{0, 1, 2, 3, 4}));
  EXPECT_GE(executor_.now(), now + 3ms);
}

TEST_F(AsioExecutorTest, AThrowingTaskLosesNothingBehindIt) {
  executor_.post([] { throw std::runtime_error("a user's mistake"); });
  executor_.post(note(1));
  executor_.at(executor_.now() - 2s, [] { throw std::runtime_error("another"); });
  executor_.at(executor_.now() - 1s, note(2));
  int thrown = 0;
  const auto run = [&] {
    try {
      return run_until(context_, [&] { return seen_.size() == 2; });
    } catch (const std::runtime_error&) {
      ++thrown;
      return false;
    }
  };
  while (!run())
    ASSERT_LE(thrown, 2);
  EXPECT_EQ(thrown, 2);
}

TEST(AsioExecutorLife, UnrunTasksAreDestroyedWithTheExecutor) {
  boost::asio::io_context context;
  auto token = std::make_shared<int>(1);
  {
    AsioExecutor executor(context);
    executor.post([token] { FAIL(); });
    executor.at(executor.now(), [token] { FAIL(); });
    executor.at(executor.now() + 1h, [token] { FAIL(); });
    EXPECT_EQ(token.use_count(), 4);
  }
  EXPECT_EQ(token.use_count(), 1);
  EXPECT_NO_THROW(context.poll());  // handlers left in the loop find nothing to do
}

TEST(AsioExecutorLife, AStoppedLoopLeavesNothingBehind) {
  boost::asio::io_context context;
  auto token = std::make_shared<int>(1);
  {
    AsioExecutor executor(context);
    const auto work = boost::asio::make_work_guard(context);  // otherwise the loop might end before the post
    std::jthread loop([&] { context.run(); });
    executor.post([&] {
      executor.at(executor.now() + 1h, [token] {});
      executor.post([token] { FAIL(); });
      context.stop();
    });
  }
  EXPECT_EQ(token.use_count(), 1);
}

}  // namespace
}  // namespace keel
