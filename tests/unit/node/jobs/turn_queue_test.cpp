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
