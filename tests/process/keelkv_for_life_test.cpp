// Real servers with default timeouts, whose command lines never change.
#include <array>
#include <filesystem>

#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

TEST(KeelkvForLife, OneCommandLineFoundsReplacesAndReturns) {
  KeelkvCluster cluster(3);
  const std::array<ReservedPort, 3> ports;
  const auto admin = [&](std::size_t node) { return "127.0.0.1:" + std::to_string(ports.at(node).number()); };
  const auto start = [&](std::size_t node) {
    return cluster.start(
        node, [] {},
        {"--start", "join-or-found", "--admin", admin(node), "--join", admin(0) + "," + admin(1) + "," + admin(2)});
  };
  ASSERT_TRUE(start(0) && start(1));
  ASSERT_TRUE(says(cluster.process(0), "waits for node 3"));
  EXPECT_EQ(cluster.stop(0), 0);
  ASSERT_TRUE(start(0) && start(2) && cluster.await_leader());
  ASSERT_TRUE(cluster.await_same_state());

  cluster.kill(0);
  std::filesystem::remove_all(cluster.data(0));
  ASSERT_TRUE(start(0));
  ASSERT_TRUE(says(cluster.process(0), "has joined the cluster and has a vote"));

  // The removed server returns while the cluster has no leader, so it learns of its removal only after its start.
  cluster.kill(2);
  for (const SteadyTime end = in(patience); run({KEEL_APP_KEELCTL, "remove", "3", "--admin", admin(0)}).status != 0;)
    ASSERT_TRUE(std::chrono::steady_clock::now() < end);
  for (const SteadyTime end = in(patience); run({KEEL_APP_KEELCTL, "admit", "3", "--admin", admin(0)}).status != 0;)
    ASSERT_TRUE(std::chrono::steady_clock::now() < end);
  cluster.kill(1);
  ASSERT_TRUE(start(2) && start(1));
  ASSERT_TRUE(says(cluster.process(2), "has joined the cluster and has a vote"));
  EXPECT_TRUE(std::filesystem::exists(cluster.data(2) + "/removed.vote"));
  EXPECT_TRUE(cluster.await_same_state());
}

}  // namespace
}  // namespace keel::test
