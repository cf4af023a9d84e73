// No change of the members makes a majority depend on a node that drops the commands before that change.
#include "directories.hpp"

namespace keel::test {
namespace {

TEST(FullMembers, AVoterStaysWhileTheOthersWouldNeedAFullOne) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.log(3).free_bytes = 100;
  ASSERT_TRUE(commits(cluster, 1, "dropped"));
  const auto refused = cluster.change(1, {removal(2)});
  EXPECT_TRUE(commits(cluster, 1, "x"));
  EXPECT_EQ(refused->code(), ErrorCode::no_quorum);
  const auto removed = cluster.change(1, {removal(3)});
  EXPECT_TRUE(commits(cluster, 1, "y"));
  EXPECT_TRUE(removed->ok()) << removed->text();
}

TEST(FullMembers, ANewLeaderWaitsForTheReportOfAVoterThatLags) {
  TestCluster cluster(3);
  cluster.elect(2);
  cluster.log(3).free_bytes = 100;
  ASSERT_TRUE(commits(cluster, 2, "dropped"));
  cluster.node(2).transfer_leadership(NodeId(1), [](const Result<void>&) {});
  for (int step = 0; step < 1000 && cluster.node(1).raft().role() != RoleName::leader; ++step)
    cluster.executor.advance(1ms);
  const auto refused = cluster.change(1, {removal(2)});
  cluster.executor.advance(2s);
  EXPECT_TRUE(commits(cluster, 1, "x"));
  EXPECT_EQ(refused->code(), ErrorCode::no_quorum);
}

TEST(FullMembers, AVoterThatWentDownBeforeAnotherFilledUpStays) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.crash(2);
  cluster.executor.advance(3s);
  cluster.log(3).free_bytes = 100;
  ASSERT_FALSE(commits(cluster, 1, "dropped"));
  cluster.executor.advance(3s);
  const auto refused = cluster.change(1, {removal(2)});
  cluster.executor.advance(2s);
  cluster.start(2);
  cluster.executor.advance(3s);
  EXPECT_TRUE(commits(cluster, 1, "x"));
  EXPECT_EQ(refused->code(), ErrorCode::no_quorum);
}

TEST(FullMembers, ARemovalDoesNotGoByAReportFromBeforeADiskWasFull) {
  TestCluster cluster(3);
  cluster.elect(1);
  ASSERT_TRUE(commits(cluster, 1, "a"));
  cluster.log(3).free_bytes = 100;
  cluster.submit(1, "dropped");
  cluster.executor.advance(5ms);
  const auto refused = cluster.change(1, {removal(2)});
  cluster.executor.advance(2s);
  EXPECT_TRUE(commits(cluster, 1, "x"));
  EXPECT_EQ(refused->code(), ErrorCode::no_quorum);
}

TEST(FullMembers, AVoterThatIsDownStaysWhileOnlyItsReturnCanHelp) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.log(3).free_bytes = 100;
  ASSERT_TRUE(commits(cluster, 1, "dropped"));
  cluster.crash(2);
  cluster.executor.advance(3s);
  const auto refused = cluster.change(1, {removal(2)});
  cluster.start(2);
  cluster.executor.advance(3s);
  EXPECT_TRUE(commits(cluster, 1, "x"));
  EXPECT_EQ(refused->code(), ErrorCode::no_quorum);
}

TEST(FullMembers, ALearnerThatWouldBeNeededIsPromotedWhenItHasSpace) {
  TestCluster cluster(1);
  cluster.elect(1);
  cluster.join(2);
  cluster.change(1, {{.id = NodeId(2), .role = MemberRole::learner, .address = "10.0.0.2:7100"}});
  cluster.executor.advance(2s);
  cluster.log(2).free_bytes = 100;
  ASSERT_TRUE(commits(cluster, 1, "dropped"));
  const auto promoted = cluster.change(1, {{.id = NodeId(2), .role = MemberRole::voter}});
  cluster.executor.advance(2s);
  EXPECT_TRUE(commits(cluster, 1, "x"));
  cluster.log(2).free_bytes = 1u << 30;
  cluster.executor.advance(2s);
  EXPECT_TRUE(promoted->ok()) << promoted->text();
}

TEST(FullMembers, AJoinerThatWouldBeNeededIsPromotedWhenItHasSpace) {
  TestCluster cluster(1, start_automatically);
  cluster.elect(1);
  start_empty(cluster, 2);
  cluster.log(2).free_bytes = 100;
  cluster.change(1, {join_of(cluster, 2)});
  for (int step = 0; step < 1000 && !cluster.node(2).raft().is_member(); ++step)
    cluster.executor.advance(1ms);
  ASSERT_EQ(member_at(cluster, 1, 2).role, MemberRole::learner);
  ASSERT_TRUE(commits(cluster, 1, "dropped"));
  EXPECT_TRUE(commits(cluster, 1, "x"));
  cluster.log(2).free_bytes = 1u << 30;
  cluster.executor.advance(2s);
  EXPECT_EQ(member_at(cluster, 1, 2).role, MemberRole::voter);
}

}  // namespace
}  // namespace keel::test
