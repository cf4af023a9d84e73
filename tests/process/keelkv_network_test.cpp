// keelkv on a failing network: each node has its own network namespace, with a router between them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "name_server.hpp"
#include "routed_cluster.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class KeelkvNetwork : public testing::Test {
 protected:
  explicit KeelkvNetwork(std::vector<std::string> flags = {"--election-timeout", "300ms", "--heartbeat", "50ms"})
      : cluster_(std::move(flags)) {}
  void SetUp() override {
    if (!cluster_.is_ready()) GTEST_SKIP() << "this needs root and iproute2";
  }
  void elect() {
    ASSERT_TRUE(cluster_.start_all());
    leader_ = cluster_.await_leader();
    ASSERT_NE(leader_, 0);
    term_ = cluster_.led_term(leader_);
  }
  // A founding needs all nodes, so a test that leaves one out begins with this.
  void found_and_kill() {
    ASSERT_NO_FATAL_FAILURE(elect());
    for (const int node : {1, 2, 3}) {
      for (const SteadyTime deadline = in(patience); RoutedCluster::ask(node, "DBSIZE") != "0\n";)
        ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    }
    for (const int node : {1, 2, 3})
      cluster_.kill(node);
  }
  // Kills the leader. The others need three election timeouts, 0.9 s. A node that waited for a TCP timeout would need
  // more than ten seconds.
  void expect_another_soon() {
    cluster_.kill(leader_);
    EXPECT_NE(cluster_.await_leader(term_, std::chrono::seconds(8)), 0);
  }

  RoutedCluster cluster_;
  int leader_ = 0;
  std::uint64_t term_ = 0;
};

TEST_F(KeelkvNetwork, AMajorityThatCanConnectSoonHasALeader) {
  elect();
  for (const int node : {1, 2, 3})
    ASSERT_TRUE(cluster_.forget_connections(node, node % 3 + 1));
  expect_another_soon();
}

// Followers hardly communicate before they need each other's votes, so a broken connection could go unnoticed.
TEST_F(KeelkvNetwork, FollowersWhoseConnectionsWereForgottenSoonHaveALeader) {
  elect();
  ASSERT_TRUE(cluster_.forget_connections(leader_ % 3 + 1, (leader_ + 1) % 3 + 1));
  expect_another_soon();
}

TEST_F(KeelkvNetwork, AFollowerThatReturnsAsTheLeaderDiesSoonHasALeader) {
  ASSERT_TRUE(cluster_.stall_after_loss());
  elect();
  const int follower = leader_ % 3 + 1;
  ASSERT_TRUE(cluster_.cut_off(follower));
  ASSERT_TRUE(says(cluster_.process(follower), "no leader for 3 s"));
  ASSERT_TRUE(cluster_.bring_back(follower));
  expect_another_soon();
}

class KeelkvSlowLink : public KeelkvNetwork {
 protected:
  KeelkvSlowLink() : KeelkvNetwork({"--command-timeout", "30s"}) {}

  // Each node's link drops what would wait in its queue for more than half a second, half the election timeout.
  static void slow_down(const std::string& rate) {
    for (const int node : {1, 2, 3}) {
      const std::string queue = "tc qdisc replace dev wan root tbf burst 16k latency 500ms rate " + rate;
      ASSERT_EQ(RoutedCluster::in_network_of(node, queue).status, 0);
    }
  }
  static void expect_short_queues() {
    for (const int node : {1, 2, 3})
      EXPECT_THAT(RoutedCluster::in_network_of(node, "tc -s qdisc show dev wan").out, HasSubstr("(dropped 0,"));
  }
  // Whether one leader has led in one term from before the write until after it.
  bool keeps_its_leader(const std::string& bytes) {
    const std::string before = leadership();
    const std::string value = "head -c " + bytes + " /dev/zero | tr '\\0' x | ";
    const Ended written = RoutedCluster::in_network_of(
        0, value + "redis-cli -h " + RoutedCluster::address(leader_) + " -p 6401 -x SET large");
    if (written.out == "OK\n" && before.contains("raft_role:leader") && leadership() == before) return true;
    if (const int next = cluster_.await_leader(term_, std::chrono::seconds(5)); next != 0) leader_ = next;
    term_ = cluster_.led_term(leader_);
    return false;
  }

 private:
  [[nodiscard]] std::string leadership() const {
    return RoutedCluster::ask(leader_, "INFO raft | grep -E '^raft_(role|term):'");
  }
};

// Each value takes three seconds on the leader's link, and heartbeats wait in the same queue. The length of that queue does not
// depend on the machine, so it must be short in every attempt. A busy machine can hold a process up for an election timeout,
// so an attempt may be repeated; a leader that large entries depose fails all of them. On virtual time,
// HealthyLeader.StaysWhileALargeEntryCrossesASlowLink has only one.
TEST_F(KeelkvSlowLink, ALargeEntryDeposesNobody) {
  elect();
  for (const auto& [rate, bytes] : {std::pair("1mbit", "200000"), std::pair("20mbit", "3000000")}) {
    SCOPED_TRACE(rate);
    ASSERT_NO_FATAL_FAILURE(slow_down(rate));
    bool has_kept = false;
    for (const auto deadline = in(patience); !has_kept && std::chrono::steady_clock::now() < deadline;)
      has_kept = keeps_its_leader(bytes);
    EXPECT_TRUE(has_kept) << cluster_.process(leader_).err().text();
    expect_short_queues();
  }
}

// Here a lookup without an answer takes more than two minutes.
TEST_F(KeelkvNetwork, ANameWithoutAnAnswerDelaysNoOtherNode) {
  cluster_.use_names("nameserver 10.9.1.1\noptions timeout:30 attempts:5\n");
  {
    const NameServer all_names(RoutedCluster::network(0), "10.9.1.1", 0);
    ASSERT_NO_FATAL_FAILURE(found_and_kill());
  }
  NameServer names(RoutedCluster::network(0), "10.9.1.1", 3);
  ASSERT_TRUE(cluster_.start(1));
  ASSERT_TRUE(cluster_.start(2));
  ASSERT_TRUE(names.await_question(in(patience)));
  ASSERT_NE(cluster_.await_leader(), 0);
  EXPECT_EQ(RoutedCluster::ask(1, "SET k 1"), "OK\n");
  EXPECT_EQ(RoutedCluster::ask(2, "SET k 2"), "OK\n");
  names.answer_all();
  ASSERT_TRUE(cluster_.start(3));
  ASSERT_TRUE(says(cluster_.process(3), "leads in term")) << "the late answer is used";
  EXPECT_EQ(RoutedCluster::ask(3, "SET k 3"), "OK\n");
}

// Each lookup takes a second, three times as long as any other timeout of a node.
TEST_F(KeelkvNetwork, ALeaderIsElectedWhenTheFirstNameServerIsDead) {
  const NameServer names(RoutedCluster::network(0), "10.9.1.1", 0);
  ASSERT_EQ(RoutedCluster::in_network_of(0, "ip route add blackhole 10.9.0.53").status, 0);
  cluster_.use_names("nameserver 10.9.0.53\nnameserver 10.9.1.1\noptions timeout:1\n");
  ASSERT_NO_FATAL_FAILURE(found_and_kill());
  ASSERT_TRUE(cluster_.start(1));
  ASSERT_TRUE(cluster_.start(2));
  EXPECT_NE(cluster_.await_leader(), 0);
}

class KeelkvProtected : public KeelkvNetwork {
 protected:
  static std::string ask_at_home(const std::string& command) {
    return RoutedCluster::in_network_of(1, "redis-cli -p 6401 " + command).out;
  }
};

TEST_F(KeelkvProtected, WithoutAPasswordOnlyItsOwnMachineIsServed) {
  ASSERT_NO_FATAL_FAILURE(elect());
  EXPECT_EQ(RoutedCluster::ask(1, "PING"), "PONG\n");
  EXPECT_EQ(ask_at_home("CONFIG SET protected-mode yes"), "OK\n");
  EXPECT_THAT(RoutedCluster::ask(1, "PING"), StartsWith("DENIED "));
  EXPECT_EQ(ask_at_home("PING"), "PONG\n");
  EXPECT_EQ(ask_at_home("CONFIG SET requirepass secret"), "OK\n");
  EXPECT_THAT(RoutedCluster::ask(1, "PING"), StartsWith("NOAUTH "));
  EXPECT_EQ(RoutedCluster::ask(1, "--no-auth-warning -a secret PING"), "PONG\n");
}

}  // namespace
}  // namespace keel::test
