// Real processes whose machines and disks come and go, and what an operator is told meanwhile.
#include <filesystem>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

// Node 1 founds the cluster, and the others join it.
class KeelkvMachines : public testing::Test {
 protected:
  void SetUp() override { cluster_.found_with(1); }

  [[nodiscard]] std::string admin(std::size_t node) const {
    return "127.0.0.1:" + std::to_string(admin_ports_[node].number());
  }
  bool start(std::size_t node, std::vector<std::string> flags) {
    flags.insert(flags.end(), {"--admin", admin(node)});
    return cluster_.start(node, [] {}, flags);
  }
  void grow_to_three() {
    ASSERT_TRUE(start(0, {"--start", "new"}));
    for (const std::size_t node : {1, 2})
      ASSERT_TRUE(start(node, {"--join", admin(0)}));
    for (const std::size_t node : {1, 2})
      ASSERT_TRUE(says(cluster_.process(node), "has joined the cluster and has a vote"));
  }
  void lose_disk(std::size_t node) {
    cluster_.kill(node);
    std::filesystem::remove_all(cluster_.data(node));
  }
  Ended run_node(std::size_t node, const std::vector<std::string>& flags) {
    std::vector<std::string> command = cluster_.command(node);
    command.insert(command.end(), {"--segment-size", "4mb"});
    command.insert(command.end(), flags.begin(), flags.end());
    return run(std::move(command));
  }
  // Repeats the command until it ends with this status and prints these words: an election may get in between.
  testing::AssertionResult keelctl_says(std::vector<std::string> words, int status, const std::string& text) {
    words.insert(words.begin(), KEEL_APP_KEELCTL);
    words.insert(words.end(), {"--admin", admin(0) + "," + admin(1) + "," + admin(2)});
    const SteadyTime deadline = in(patience);
    Ended ended;
    do {
      ended = run(words);
      if (ended.status == status && ended.out.contains(text)) return testing::AssertionSuccess();
    } while (std::chrono::steady_clock::now() < deadline);
    return testing::AssertionFailure() << ended.out << ended.err;
  }
  KeelkvCluster& cluster() { return cluster_; }

 private:
  KeelkvCluster cluster_{4};
  std::vector<ReservedPort> admin_ports_ = std::vector<ReservedPort>(4);
};

TEST_F(KeelkvMachines, NoNodeCanStopWhileAnotherIsFrozen) {
  ASSERT_NO_FATAL_FAILURE(grow_to_three());
  ASSERT_TRUE(keelctl_says({"status"}, 0, "failures tolerated: 1"));
  cluster().process(2).kill(SIGSTOP);
  const Ended asked =
      run({KEEL_APP_KEELCTL, "status", "--can-stop", "2", "--admin", admin(0) + "," + admin(1) + "," + admin(2)});
  EXPECT_EQ(asked.status, 1) << asked.out << asked.err;
  cluster().kill(2);
}

TEST_F(KeelkvMachines, FounderWithoutItsDiskStartsNoSecondCluster) {
  ASSERT_NO_FATAL_FAILURE(grow_to_three());
  ASSERT_TRUE(keelctl_says({"status"}, 0, "failures tolerated: 1"));
  EXPECT_TRUE(keelctl_says({"status", "--can-stop", "2"}, 0, "node 2 can be stopped now"));
  lose_disk(0);
  EXPECT_TRUE(keelctl_says({"status", "--json"}, 1, R"("failures_tolerated":0,"can_stop":false)"));
  EXPECT_TRUE(keelctl_says({"status", "--can-stop", "2"}, 1,
                           "must not be stopped now: node 1 is down or unreachable; no majority would remain"));

  const Ended existing = run_node(0, {"--start", "existing"});
  EXPECT_EQ(existing.status, 1);
  EXPECT_THAT(existing.err, HasSubstr("--start existing founds no cluster"));
  EXPECT_THAT(run_node(0, {"--start", "new", "--join", admin(1)}).err, HasSubstr("leave out --start new"));

  // It knows no other member, and listens for as long as a busy machine may need.
  ASSERT_TRUE(start(0, {"--election-timeout", "20s"}));
  ASSERT_TRUE(says(cluster().process(0), "node 1 has joined the cluster and has a vote"));
  ASSERT_TRUE(keelctl_says({"status"}, 0, "failures tolerated: 1"));

  lose_disk(0);
  ASSERT_TRUE(start(0, {"--join", admin(1)}));
  EXPECT_TRUE(says(cluster().process(0), "node 1 has joined the cluster and has a vote"));
}

TEST_F(KeelkvMachines, LearnerIsReplacedByALearnerAndItsAddressStaysTaken) {
  ASSERT_NO_FATAL_FAILURE(grow_to_three());
  std::vector<std::string> demote{KEEL_APP_KEELCTL, "demote", "3", "--admin", admin(0)};
  for (const SteadyTime deadline = in(patience);
       !run({KEEL_APP_KEELCTL, "members", "--admin", admin(0)}).out.contains("learner");) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    run(demote);
  }
  lose_disk(2);
  std::vector<std::string> other_id = cluster().command(3);
  other_id[4] = "4=" + cluster().peer_address(2);
  other_id.insert(other_id.end(), {"--join", admin(0)});
  const Ended refused = run(other_id);
  EXPECT_EQ(refused.status, 1);
  EXPECT_THAT(refused.err, HasSubstr("member 3 has the address " + cluster().peer_address(2)));

  ASSERT_TRUE(start(2, {"--join", admin(0)}));
  EXPECT_TRUE(says(cluster().process(2), "node 3 has joined the cluster as a learner"));
}

TEST_F(KeelkvMachines, MembersThatJoinedFindEachOtherAtNewAddresses) {
  ASSERT_NO_FATAL_FAILURE(grow_to_three());
  for (const std::size_t node : {0, 1, 2}) {
    ASSERT_EQ(cluster().stop(node), 0);
    cluster().move(node);
  }
  cluster().found_with(3);
  for (const std::size_t node : {1, 2})
    ASSERT_TRUE(start(node, {"--start", "existing"}));
  EXPECT_TRUE(cluster().await_leader());
}

}  // namespace
}  // namespace keel::test
