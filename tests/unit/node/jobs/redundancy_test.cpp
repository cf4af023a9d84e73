#include "job_test.hpp"

namespace keel::test {
namespace {

class RedundancyTest : public JobTest {
 protected:
  Redundancy count(const std::map<NodeId, Fitness>& fitness = {}, bool is_fit = true) {
    return redundancy_of(raft(), fitness, is_fit);
  }
};

TEST_F(RedundancyTest, OnlyFitMembersThatKeepUpCount) {
  start();
  lead();
  EXPECT_EQ(count().failures_tolerated, 0u);
  EXPECT_TRUE(count().can_stop == std::vector{NodeId(3)});
  acknowledge(3);
  EXPECT_EQ(count().failures_tolerated, 1u);
  EXPECT_EQ(count({}, false).failures_tolerated, 0u);
  EXPECT_EQ(count({{NodeId(3), Fitness::full}}).failures_tolerated, 0u);
  pass(499ms);
  EXPECT_EQ(count().failures_tolerated, 1u);
  pass(1ms);
  EXPECT_EQ(count().failures_tolerated, 0u);
}

TEST_F(RedundancyTest, DuringAChangeTheWeakerHalfCounts) {
  start();
  lead();
  acknowledge(3);
  ASSERT_TRUE(raft().change_members(std::vector<MemberChange>{{.id = NodeId(3), .role = MemberRole::learner}}));
  EXPECT_EQ(count().failures_tolerated, 0u);
}

TEST_F(RedundancyTest, ALearnerCanAlwaysStop) {
  start();
  configure([](Configuration& next) { next.members[2].role = MemberRole::learner; });
  lead();
  EXPECT_TRUE(count({}, false).can_stop == std::vector{NodeId(3)});
}

TEST_F(RedundancyTest, APeerMayMissOneHeartbeatEvenIfThoseAreRare) {
  options.raft.heartbeat_interval = 300ms;
  start();
  lead();
  acknowledge(3);
  pass(599ms);
  EXPECT_EQ(count().failures_tolerated, 1u);
  pass(1ms);
  EXPECT_EQ(count().failures_tolerated, 0u);
}

TEST_F(RedundancyTest, APeerThatCannotBeReachedDoesNotCount) {
  start();
  lead();
  acknowledge(3);
  raft().unreachable(NodeId(3));
  EXPECT_EQ(count().failures_tolerated, 0u);
}

TEST_F(RedundancyTest, APeerThatHasNeverCaughtUpDoesNotCount) {
  start();
  lead();
  hear(AppendReply{.accepted = true, .index = Index(1), .hint = {}}, 3);
  EXPECT_EQ(count().failures_tolerated, 0u);
}

TEST_F(RedundancyTest, DuringAPromotionTheOldVotersCount) {
  start();
  configure([](Configuration& next) { next.members[2].role = MemberRole::learner; });
  lead();
  acknowledge(3);
  raft().expire(Timer::heartbeat);
  ASSERT_TRUE(raft().change_members(std::vector<MemberChange>{{.id = NodeId(3), .role = MemberRole::voter}}));
  EXPECT_EQ(count().failures_tolerated, 0u);
}

}  // namespace
}  // namespace keel::test
