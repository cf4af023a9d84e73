// Rolling upgrades: nodes of this version together with nodes that read one format more.
#include "cluster.hpp"

namespace keel::test {
namespace {

void run_version(TestCluster& cluster, std::uint64_t id, std::uint16_t newest) {
  cluster.crash(id);
  cluster.servers.at(id).options.internal.newest_format = newest;
  cluster.start(id);
  cluster.run();
}
std::shared_ptr<Ended<Index>> raise(TestCluster& cluster, std::uint64_t id, std::uint32_t level) {
  auto ended = cluster.change(id, {}, {.cluster = {.format_level = level}});
  cluster.run();
  return ended;
}

TEST(Upgrade, RaisesTheFormatOnceAllCanReadIt) {
  TestCluster cluster(3);
  cluster.elect(1);
  const std::uint32_t next = newest_format + 1;
  for (const std::uint64_t id : {3, 2}) {
    run_version(cluster, id, next);
    ASSERT_TRUE(cluster.submit(1, "during the upgrade"));
    cluster.executor.advance(1s);
  }
  EXPECT_EQ(raise(cluster, 1, next)->text(),
            "wrong_version: node 1 reads formats up to 5, not 6: start a newer version there");
  cluster.transfer(1, 2);
  cluster.executor.advance(200ms);
  EXPECT_EQ(raise(cluster, 2, next)->code(), ErrorCode::wrong_version) << "another node is too old";
  run_version(cluster, 3, newest_format);  // until then there is a way back
  run_version(cluster, 3, next);

  run_version(cluster, 1, next);
  cluster.executor.advance(1s);
  ASSERT_TRUE(raise(cluster, 2, next)->ok());
  EXPECT_EQ(cluster.node(1).status().members->format_level, next);
  EXPECT_EQ(raise(cluster, 2, newest_format)->code(), ErrorCode::invalid) << "it can only rise";

  cluster.crash(3);
  cluster.servers.at(3).options.internal.newest_format = newest_format;
  const auto old = cluster.try_start(3);
  ASSERT_FALSE(old);
  EXPECT_EQ(
      old.error().message,
      "the cluster uses format 6, and this version of Keel reads formats up to 5: start a newer version on this node");
}

TEST(Upgrade, AnOldNodeThatWasAwayFailsAsSoonAsItHears) {
  TestCluster cluster(3, [](NodeOptions& options) { options.internal.newest_format = newest_format + 1; });
  cluster.elect(1);
  cluster.crash(3);
  ASSERT_TRUE(raise(cluster, 1, newest_format + 1)->ok());
  cluster.servers.at(3).options.internal.newest_format = newest_format;
  cluster.start(3);
  cluster.run();
  cluster.executor.advance(1s);
  EXPECT_EQ(cluster.node(3).status().state, NodeState::failed);
  EXPECT_TRUE(cluster.submit(1, "goes on"));
  cluster.run();
  EXPECT_EQ(cluster.node(1).status().state, NodeState::running);
}

}  // namespace
}  // namespace keel::test
