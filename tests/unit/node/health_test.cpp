// A node is ready when a client would be served, and its leader knows how much more the cluster can lose.
#include "directories.hpp"

namespace keel::test {
namespace {

bool is_ready(TestCluster& cluster, std::uint64_t id) { return !cluster.node(id).status().not_ready; }

std::vector<std::uint64_t> can_stop(TestCluster& cluster) {
  std::vector<std::uint64_t> ids;
  const Redundancy redundancy = cluster.node(1).status().redundancy.value();
  ids.reserve(redundancy.can_stop.size());
  for (const NodeId id : redundancy.can_stop)
    ids.push_back(id.value());
  return ids;
}
std::size_t tolerated(TestCluster& cluster) { return cluster.node(1).status().redundancy.value().failures_tolerated; }

// Appends without entries still arrive, and so do heartbeats.
bool brings_entries_to_three(const PeerMessage& message) {
  return message.to == NodeId(3) && is<AppendRequest>(message) &&
         !std::get<AppendRequest>(std::get<Message>(message.body).body).entries.empty();
}

TEST(Readiness, NeedsALeader) {
  TestCluster cluster(3);
  EXPECT_FALSE(is_ready(cluster, 2));
  cluster.elect(1);
  cluster.run();
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_TRUE(is_ready(cluster, id)) << id;
  cluster.network.isolate(NodeId(1));
  cluster.executor.advance(700ms);
  EXPECT_FALSE(is_ready(cluster, 1)) << "it refuses commands before it steps down";
}

TEST(Readiness, WaitsUntilARestartedFollowerHasCaughtUp) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.crash(3);
  ASSERT_TRUE(commits(cluster, 1, "x"));
  cluster.network.lose = brings_entries_to_three;
  cluster.start(3);
  for (int i = 0; i < 50; ++i) {
    cluster.executor.advance(100ms);
    ASSERT_FALSE(is_ready(cluster, 3)) << i;
  }
  EXPECT_EQ(tolerated(cluster), 0u);
  cluster.network.heal();
  cluster.executor.advance(500ms);
  EXPECT_TRUE(is_ready(cluster, 3));
  EXPECT_EQ(tolerated(cluster), 1u);
}

TEST(Readiness, ReturnsAfterARestartInAnIdleCluster) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.crash(3);
  cluster.start(3);
  cluster.executor.advance(1s);
  EXPECT_TRUE(is_ready(cluster, 3));
}

TEST(Readiness, EndsWhenAFollowerFallsBehind) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.lose = brings_entries_to_three;
  ASSERT_TRUE(commits(cluster, 1, "x"));
  EXPECT_TRUE(is_ready(cluster, 3)) << "a moment's lag is normal";
  cluster.executor.advance(3s);
  EXPECT_FALSE(is_ready(cluster, 3));
}

TEST(Readiness, EndsWhileTheDiskHangs) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.log(3).mode = FakeLog::Mode::manual;
  ASSERT_TRUE(commits(cluster, 1, "x"));
  cluster.executor.advance(5s);
  EXPECT_FALSE(is_ready(cluster, 3));
  EXPECT_FALSE(commits(cluster, 3, "y"));
  EXPECT_EQ(can_stop(cluster), std::vector<std::uint64_t>{3});
  cluster.log(3).mode = cluster.log(1).mode;
  cluster.log(3).finish_all();
  cluster.executor.advance(500ms);
  EXPECT_TRUE(is_ready(cluster, 3));
}

TEST(Redundancy, CountsOnlyVotersThatAnswer) {
  TestCluster cluster(6);
  cluster.elect(1);
  cluster.change(1, {{.id = NodeId(6), .role = MemberRole::learner}});
  cluster.executor.advance(500ms);
  EXPECT_EQ(tolerated(cluster), 2u);
  EXPECT_FALSE(cluster.node(2).status().redundancy);
  cluster.crash(5);
  cluster.executor.advance(700ms);
  EXPECT_EQ(tolerated(cluster), 1u);
  EXPECT_EQ(can_stop(cluster), (std::vector<std::uint64_t>{1, 2, 3, 4, 5, 6}));
  cluster.crash(4);
  cluster.executor.advance(700ms);
  EXPECT_EQ(tolerated(cluster), 0u);
  EXPECT_EQ(can_stop(cluster), (std::vector<std::uint64_t>{4, 5, 6}));
}

}  // namespace
}  // namespace keel::test
