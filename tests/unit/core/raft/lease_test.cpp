// Leases: promises of the voters, and the reads that a leader may answer because of them.
#include <gtest/gtest.h>

#include "group.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

constexpr Duration lease = 500ms;  // half of the election timeout

Genesis with_leases(std::uint64_t size) {
  Genesis genesis = make_genesis("test", {});
  for (std::uint64_t id = 1; id <= size; ++id)
    genesis.configuration.members.push_back({.id = NodeId(id)});
  genesis.min_election_voters = static_cast<std::uint32_t>(size / 2 + 1);
  genesis.configuration.settings.lease = lease;
  return genesis;
}

class Leases : public testing::Test {
 protected:
  bool has_lease(std::uint64_t id) { return group_.raft(id).lease_index(group_.now).has_value(); }
  // Sends one round of heartbeats, whose replies may be lost.
  void beat(const Group::Lost& lost = {}) {
    group_.fire(1, Timer::heartbeat);
    group_.settle(lost);
  }

  Group group_{with_leases(3)};
};

Group::Lost all_from(std::uint64_t id) {
  return [id](const Message& message) { return message.from == NodeId(id); };
}

TEST_F(Leases, BeginWithTheHeartbeatAndEndBeforeThePromise) {
  group_.elect(1);
  beat();
  EXPECT_EQ(group_.raft(1).lease_index(group_.now), group_.raft(1).commit());
  group_.now += lease * 9 / 10 - 1ms;
  EXPECT_TRUE(has_lease(1));
  group_.now += 1ms;
  EXPECT_FALSE(has_lease(1));
  EXPECT_FALSE(has_lease(2)) << "only the leader has one";
}

// Its own promise and one more are a majority of three; none more are not.
TEST_F(Leases, NeedAMajority) {
  group_.elect(1);
  group_.advance(lease);
  beat([](const Message& message) { return message.from != NodeId(1); });
  EXPECT_FALSE(has_lease(1));
  beat(all_from(3));
  EXPECT_TRUE(has_lease(1));
}

// hazard: H37  The replies to a heartbeat take long. The lease does not begin when they arrive.
TEST_F(Leases, BeginWhenTheHeartbeatWasSent) {
  group_.elect(1);
  group_.fire(1, Timer::heartbeat);
  group_.now += lease / 2;
  group_.advance_one(NodeId(1));
  group_.settle();
  EXPECT_TRUE(has_lease(1));
  group_.now += lease / 2 - 60ms;
  EXPECT_TRUE(has_lease(1));
  group_.now += 10ms;
  EXPECT_FALSE(has_lease(1));
}

// hazard: H39
TEST_F(Leases, ARestartedVoterKeepsItsPromise) {
  group_.elect(1);
  beat();
  group_.crash(2);
  group_.restart(2);
  group_.fall_silent_to(3);
  group_.fire(3, Timer::election);
  group_.settle(all_from(1));
  EXPECT_EQ(group_.raft(2).hard_state().vote, NodeId(1));
  EXPECT_NE(group_.raft(3).role(), RoleName::leader);

  group_.run(lease, all_from(1));
  group_.fire(3, Timer::election);
  group_.settle(all_from(1));
  EXPECT_EQ(group_.raft(3).role(), RoleName::leader);
}

// hazard: H39  The entry that switched leases on is damaged, so the voter no longer knows of any.
TEST_F(Leases, AVoterKeepsAPromiseWhoseSettingItHasLost) {
  Group group(3);
  group.elect(1);
  const Index setting = group.raft(1).log().last().index.next();
  ASSERT_TRUE(group.raft(1).change_members({}, {}, {.settings = ClusterSettings{.lease = lease}}));
  group.pump(NodeId(1));
  group.settle();
  group.fire(1, Timer::heartbeat);
  group.settle();
  ASSERT_TRUE(group.raft(1).lease_index(group.now));
  group.crash(2);
  while (group.node(2).disk.last() >= setting)
    group.node(2).disk.lose_last();
  group.restart(2);
  ASSERT_EQ(group.raft(2).options().lease, Duration());
  group.fall_silent_to(3);
  group.fire(3, Timer::election);
  group.settle(all_from(1));
  EXPECT_NE(group.raft(3).role(), RoleName::leader);
}

// hazard: H36  The successor is elected in spite of the promises, so the old leader must not rely on them any more.
TEST_F(Leases, EndBeforeASuccessorIsAskedToCampaign) {
  group_.elect(1);
  beat();
  ASSERT_TRUE(has_lease(1));
  ASSERT_TRUE(group_.raft(1).transfer_leadership(NodeId(2)));
  group_.pump(NodeId(1));
  EXPECT_FALSE(has_lease(1));
  const auto request = [](const Message& message) { return std::holds_alternative<TimeoutNow>(message.body); };
  group_.lose(request);
  group_.fire(1, Timer::transfer);
  beat();
  EXPECT_FALSE(has_lease(1)) << "the request may still arrive";
}

TEST_F(Leases, ASuccessorThatTheLeaderChoseNeedNotWait) {
  group_.elect(1);
  beat();
  ASSERT_TRUE(group_.raft(1).transfer_leadership(NodeId(2)));
  group_.pump(NodeId(1));
  group_.settle();
  EXPECT_EQ(group_.raft(2).role(), RoleName::leader);
}

// The setting is in the log. Before it is durable, a restarted voter would not know that it must wait.
TEST_F(Leases, NothingIsPromisedBeforeTheSettingIsDurable) {
  group_.elect(1);
  group_.node(2).instant_disk = group_.node(3).instant_disk = false;
  ASSERT_TRUE(group_.raft(1).change_members({}, {}, {.settings = ClusterSettings{.lease = 2 * lease}}));
  group_.pump(NodeId(1));
  group_.settle();
  beat();
  EXPECT_FALSE(has_lease(1));
  for (int step = 0; step < 2; ++step) {  // a change of settings has two
    group_.finish_writes(2);
    group_.settle();
  }
  beat();
  EXPECT_TRUE(has_lease(1));
}

TEST_F(Leases, DoNotExistUnlessTheClusterHasTheSetting) {
  Group group(3, [](RaftOptions& options) { options.lease = lease; });
  group.elect(1);
  group.fire(1, Timer::heartbeat);
  group.settle();
  EXPECT_FALSE(group.raft(1).lease_index(group.now));
}

// hazard: H38
TEST_F(Leases, AVoterDoesNotCampaignDuringItsPromise) {
  group_.elect(1);
  beat();
  group_.fire(2, Timer::election);
  EXPECT_EQ(group_.raft(2).role(), RoleName::follower);
  EXPECT_EQ(group_.under_way(of<VoteRequest>()), 0u);
}

}  // namespace
}  // namespace keel::test
