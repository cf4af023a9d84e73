#include "node/state/turn_queue.hpp"

#include <functional>
#include <stdexcept>
#include <string>

#include <gtest/gtest.h>

#include "test_executor.hpp"

namespace keel::test {
namespace {

class TurnQueueTest : public testing::Test {
 protected:
  struct Turns final : TurnQueue::Member {
    Turns(std::string& all, char own) : order(all), name(own) {}
    void take_turn(bool /*follows_input*/) override {
      order += name;
      if (during) during();
    }

    std::string& order;
    char name;
    std::function<void()> during;
  };

  TestExecutor executor;
  TurnQueue queue{executor};
  std::string order;
  Turns a{order, 'a'};
  Turns b{order, 'b'};
};

TEST_F(TurnQueueTest, OneTaskTakesAllTurnsInOrder) {
  queue.add(a);
  queue.add(b);
  EXPECT_TRUE(executor.run_one());
  EXPECT_EQ(order, "ab");
  EXPECT_FALSE(executor.run_one());
}

TEST(TurnQueueTime, IsSharedOnlyWhileTurnsAreDue) {
  struct Ticking final : Executor {
    void post(Task task) override { posted = std::move(task); }
    TimerId at(Instant /*when*/, Task /*task*/) override { return {}; }
    void cancel(TimerId /*timer*/) override {}
    [[nodiscard]] Instant now() const override { return time += std::chrono::seconds(1); }
    [[nodiscard]] WallTime wall_now() const override { return {}; }
    Task posted;
    mutable Instant time{};
  } executor;
  TurnQueue queue(executor);
  struct Reading final : TurnQueue::Member {
    explicit Reading(TurnQueue& own) : turns(own) {}
    void take_turn(bool /*follows_input*/) override { at = turns.now(); }
    TurnQueue& turns;
    Instant at{};
  } member(queue);

  const Instant idle = queue.now();
  queue.add(member);
  const Instant first = queue.now();
  EXPECT_GT(first, idle);
  EXPECT_EQ(queue.now(), first);
  queue.forget_time();
  const Instant second = queue.now();
  EXPECT_GT(second, first);
  std::exchange(executor.posted, nullptr)();
  EXPECT_GT(member.at, second);
  queue.add(member);
  EXPECT_GT(queue.now(), member.at);
}

TEST_F(TurnQueueTest, TheNewestTurnRunsEarlyUnlessMoreInputFollows) {
  queue.add(a);
  queue.add(b);
  queue.run_newest(&b);
  EXPECT_EQ(order, "");
  queue.run_newest(&a);
  queue.run_newest();
  EXPECT_EQ(order, "b");
  executor.run_ready();
  EXPECT_EQ(order, "ba");
}

TEST_F(TurnQueueTest, AMemberWithMoreWorkWaitsForTheNextTask) {
  a.during = [this] { queue.add(a); };
  queue.add(a);
  queue.run_newest();
  queue.run_newest();
  EXPECT_EQ(order, "a");
  EXPECT_TRUE(executor.run_one());
  EXPECT_EQ(order, "aa");
}

TEST_F(TurnQueueTest, TurnsDoNotNest) {
  a.during = [this] {
    queue.add(b);
    queue.run_newest();
    order += '.';
  };
  queue.add(a);
  executor.run_ready();
  EXPECT_EQ(order, "a.b");
}

TEST_F(TurnQueueTest, ARemovedMemberGetsNoTurn) {
  queue.add(b);
  queue.remove(b);
  queue.run_newest();
  a.during = [this] { queue.remove(b); };
  queue.add(a);
  queue.add(b);
  executor.run_ready();
  EXPECT_EQ(order, "a");
}

TEST_F(TurnQueueTest, AnExceptionCostsNoOtherMemberItsTurn) {
  a.during = [] { throw std::runtime_error("planned by the test"); };
  queue.add(a);
  queue.add(b);
  EXPECT_THROW(executor.run_one(), std::runtime_error);
  executor.run_ready();
  EXPECT_EQ(order, "ab");
}

}  // namespace
}  // namespace keel::test
