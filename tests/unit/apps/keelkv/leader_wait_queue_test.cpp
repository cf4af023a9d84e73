#include <string>

#include <gtest/gtest.h>

#include "keelkv/server/kv_replica.hpp"
#include "test_executor.hpp"

namespace keelkv {
namespace {

using namespace std::chrono_literals;

class LeaderLineTest : public testing::Test {
 protected:
  void wait(char name, Duration timeout) {
    line_.wait(executor_.now() + timeout, [this, name](bool leader_known) {
      said_ += name;
      said_ += leader_known ? '+' : '-';
    });
  }

  keel::test::TestExecutor executor_;
  LeaderWaitQueue line_{executor_};
  std::string said_;
};

TEST_F(LeaderLineTest, CallsContinueInTheirOrderOnceThereIsALeader) {
  wait('a', 5s);
  wait('b', 5s);
  line_.leader_known();
  EXPECT_EQ(said_, "");  // not inside the node's turn
  wait('c', 5s);
  executor_.advance(0s);
  EXPECT_EQ(said_, "a+b+c+");
  EXPECT_TRUE(line_.empty());
  executor_.advance(10s);
  EXPECT_EQ(said_, "a+b+c+");
}

TEST_F(LeaderLineTest, EachCallEndsAtItsOwnTime) {
  wait('a', 5s);
  executor_.advance(2s);
  wait('b', 5s);
  executor_.advance(4s);
  EXPECT_EQ(said_, "a-");
  wait('c', 5s);
  line_.leader_known();
  executor_.advance(0s);
  EXPECT_EQ(said_, "a-b+c+");
}

TEST_F(LeaderLineTest, AfterALeaderTheNextCallsHaveATimeoutToo) {
  wait('a', 5s);
  line_.leader_known();
  executor_.advance(0s);
  wait('b', 5s);
  executor_.advance(5s);
  EXPECT_EQ(said_, "a+b-");
}

}  // namespace
}  // namespace keelkv
