// Clusters of real processes that grow, replace their nodes and shrink, as docs/guide/membership.md describes it.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <random>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"
#include "keelkv_load.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

class GrowingCluster : public testing::Test {
 protected:
  void SetUp() override { cluster_.found_with(1); }

  [[nodiscard]] std::string admin(std::size_t node) const {
    return "127.0.0.1:" + std::to_string(admin_[node].number());
  }
  // The first node founds the cluster, and needs no `through`: the node whose admin port a new one asks.
  bool start(std::size_t node, std::optional<std::size_t> through = {}) {
    std::vector<std::string> flags{"--admin", admin(node)};
    if (through) flags.insert(flags.end(), {"--join", admin(*through)});
    return cluster_.start(node, [] {}, flags);
  }
  testing::AssertionResult join(std::size_t node, std::size_t through) {
    if (!start(node, through)) return testing::AssertionFailure() << "node " << node + 1 << " did not start";
    return says(cluster_.process(node), "node " + std::to_string(node + 1) + " has joined the cluster and has a vote");
  }
  // What a new process says that cannot start.
  Ended refused(std::size_t node, const std::vector<std::string>& flags) {
    std::vector<std::string> command = cluster_.command(node);
    command.insert(command.end(), flags.begin(), flags.end());
    return run(std::move(command));
  }

  // Asks until an election that gets in between is over.
  testing::AssertionResult remove(std::size_t node, std::size_t through) {
    const SteadyTime deadline = in(patience);
    Ended removed;
    do {
      removed = run({KEEL_APP_KEELCTL, "remove", std::to_string(node + 1), "--admin", admin(through)});
    } while (removed.status != 0 && std::chrono::steady_clock::now() < deadline);
    if (removed.status == 0) return testing::AssertionSuccess();
    return testing::AssertionFailure() << removed.err;
  }

  KeelkvCluster cluster_{5};
  std::vector<ReservedPort> admin_ = std::vector<ReservedPort>(5);
};

TEST_F(GrowingCluster, AKilledLeaderIsReplacedWithoutWaitingForTheElectionTimeout) {
  ASSERT_TRUE(start(0));
  KeelkvLoad load(cluster_, 2);
  ASSERT_TRUE(join(1, 0));
  ASSERT_TRUE(join(2, 1));
  const Ended set = run({KEEL_APP_KEELCTL, "settings", "election_timeout=10m", "--admin", admin(0)});
  ASSERT_EQ(set.status, 0) << set.err;
  ASSERT_TRUE(load.await_acknowledged(100));
  cluster_.kill(cluster_.await_leader().value());
  EXPECT_TRUE(load.await_acknowledged(100));
}

// scenario: M-01 M-03 M-05
TEST_F(GrowingCluster, OneNodeBecomesThreeAndDeadOnesAreReplacedWithOneCommandEach) {
  ASSERT_TRUE(start(0));
  KeelkvLoad load(cluster_, 2);
  ASSERT_TRUE(load.await_acknowledged(100));
  ASSERT_TRUE(join(1, 0));
  ASSERT_TRUE(join(2, 1));

  // The machine of the first node, which founded the cluster, is gone. A new one takes its place at another address.
  cluster_.kill(0);
  ASSERT_TRUE(load.await_acknowledged(100)) << "three nodes survive the loss of one";
  std::filesystem::remove_all(cluster_.data(0));
  cluster_.move(0);
  ASSERT_TRUE(join(0, 2));

  // Another one loses its disk, and starts again with the same command.
  cluster_.kill(1);
  std::filesystem::remove_all(cluster_.data(1));
  ASSERT_TRUE(join(1, 0));
  ASSERT_TRUE(load.await_acknowledged(100));

  // The same command again changes nothing, and needs none of the others' admin ports.
  cluster_.kill(1);
  ASSERT_TRUE(start(1, 3));
  ASSERT_TRUE(load.await_acknowledged(100));

  // Any node's admin port takes a change.
  const std::size_t leader = *cluster_.await_leader();
  const std::size_t follower = (leader + 1) % 3;
  ASSERT_TRUE(remove(2, follower));
  cluster_.stop(2);
  ASSERT_TRUE(load.await_acknowledged(100));
  load.stop();
  ASSERT_TRUE(cluster_.await_same_state());
  EXPECT_TRUE(load.missing_on(0).empty());
  EXPECT_TRUE(load.missing_on(1).empty());
}

// One node becomes several, each one loses its machine, and one is left. Meanwhile the leader is killed again and again.
// Three nodes, or as many as KEEL_MOST_NODES says, up to five.
// scenario: M-01 M-03 M-05 M-07
TEST_F(GrowingCluster, LosesNoWriteHoweverOftenTheLeaderDies) {
  const char* const wanted = std::getenv("KEEL_MOST_NODES");
  const std::size_t most = wanted == nullptr ? 3 : std::clamp<std::size_t>(std::stoul(wanted), 2, cluster_.size());
  std::minstd_rand random(7);
  const auto kill_leader = [&](std::size_t except) {
    const std::size_t leader = *cluster_.await_leader();
    if (random() % 2 == 0 || leader == except) return;
    cluster_.kill(leader);
    EXPECT_TRUE(start(leader));
  };
  const auto join_while_leaders_die = [&](std::size_t node, std::size_t through) {
    ASSERT_TRUE(start(node, through));
    if (node > 1) kill_leader(node);
    ASSERT_TRUE(says(cluster_.process(node), "has joined the cluster and has a vote")) << "node " << node + 1;
  };

  ASSERT_TRUE(start(0));
  KeelkvLoad load(cluster_, 4);
  for (std::size_t node = 1; node < most; ++node)
    join_while_leaders_die(node, node - 1);
  for (std::size_t node = 0; node < most; ++node) {
    cluster_.kill(node);
    std::filesystem::remove_all(cluster_.data(node));
    cluster_.move(node);
    join_while_leaders_die(node, (node + 1) % most);
  }
  for (std::size_t node = most - 1; node > 0; --node) {
    if (node > 1) kill_leader(node);
    ASSERT_TRUE(remove(node, 0));
    cluster_.stop(node);
  }
  ASSERT_TRUE(load.await_acknowledged(100));
  load.stop();
  const KeelkvLoad::Totals totals = load.totals();
  std::cout << totals.acknowledged << " writes acknowledged, " << totals.refused << " refused, " << totals.unknown
            << " without a reply; longest pause " << totals.longest_pause << "\n";
  EXPECT_TRUE(load.missing_on(0).empty());
  EXPECT_EQ(totals.unexpected, "") << "a client could not know whether to try this again";
}

TEST_F(GrowingCluster, TellsWhyANodeCannotJoin) {
  ASSERT_TRUE(start(0));
  const Ended unreachable = refused(1, {"--join", admin(3) + "," + admin(2)});
  EXPECT_EQ(unreachable.status, 1);
  EXPECT_THAT(unreachable.err, HasSubstr("cannot join the cluster; " + admin(3) + ": Connection refused; " + admin(2)));

  ASSERT_TRUE(join(1, 0));
  std::vector<std::string> command = cluster_.command(1);
  const std::string twin = cluster_.data(3);
  *std::ranges::find(command, cluster_.data(1)) = twin;
  command.insert(command.end(), {"--join", admin(0)});
  const Ended taken = run(command);
  EXPECT_EQ(taken.status, 1);
  EXPECT_THAT(taken.err, HasSubstr("node 2 is a member and runs at " + cluster_.peer_address(1)));
  EXPECT_FALSE(std::filesystem::exists(twin + "/identity"));

  const Ended other = refused(2, {"--name", "other", "--join", admin(0)});
  EXPECT_EQ(other.status, 1);
  EXPECT_THAT(other.err, HasSubstr("cannot join: this is cluster \"keelkv\", not \"other\""));

  // Without a majority the cluster cannot change. The new node waits.
  cluster_.kill(0);
  ASSERT_TRUE(start(2, 1));
  EXPECT_TRUE(says(cluster_.process(2), "waiting: the cluster needs a leader and a majority"));
  ASSERT_TRUE(start(0));
  EXPECT_TRUE(says(cluster_.process(2), "node 3 has joined the cluster"));
}

TEST(KeelkvMembers, JoinWithTheTokenOfTheirCluster) {
  const TemporaryDirectory folder;
  const ReservedPort admin;
  const auto token = [&](const std::string& name) {
    std::ofstream(folder.path() / name) << name << "-0123456789abcdef\n";
    return (folder.path() / name).string();
  };
  const std::string port = "127.0.0.1:" + std::to_string(admin.number());
  KeelkvCluster cluster(2);
  cluster.found_with(1);
  ASSERT_TRUE(cluster.start(0, [] {}, {"--admin", port, "--admin-token-file", token("ours")}));
  for (const std::vector<std::string>& flags : {std::vector<std::string>{}, {"--admin-token-file", token("theirs")}}) {
    std::vector<std::string> command = cluster.command(1);
    command.insert(command.end(), {"--join", port});
    command.insert(command.end(), flags.begin(), flags.end());
    const Ended refused = run(command);
    EXPECT_EQ(refused.status, 1);
    EXPECT_THAT(refused.err, HasSubstr(port + ": it requires another token: name the file"));
  }
  ASSERT_TRUE(cluster.start(1, [] {}, {"--join", port, "--admin-token-file", token("ours")}));
  EXPECT_TRUE(says(cluster.process(1), "node 2 has joined the cluster"));
}

}  // namespace
}  // namespace keel::test
