#include "job_test.hpp"

namespace keel::test {
namespace {

class CatchUpTest : public JobTest {
 protected:
  void SetUp() override {
    start({.last = 9, .applied = 9});
    apply(4);
  }
  bool hears(std::uint64_t commit, bool exact = true) {
    jobs().catch_up.leader_committed(Index(commit), exact, now());
    jobs().catch_up.update(raft());
    return jobs().catch_up.is_caught_up();
  }
};

TEST_F(CatchUpTest, AnOvertakenMessageDoesNotLowerTheGoal) {
  EXPECT_FALSE(hears(8));
  EXPECT_FALSE(hears(4));
}

TEST_F(CatchUpTest, HeartbeatsAloneCountOnlyAfterAWhile) {
  EXPECT_FALSE(hears(4, false));
  pass(500ms);
  EXPECT_TRUE(hears(4, false));
}

TEST_F(CatchUpTest, OnlyAFollowerWithALeaderIsCaughtUp) {
  EXPECT_TRUE(hears(4));
  raft().receive({GroupId(), NodeId(3), NodeId(1), Term(3), VoteRequest{}});
  EXPECT_FALSE(hears(4));
  lead();
  EXPECT_FALSE(hears(4));
}

}  // namespace
}  // namespace keel::test
