#include <gtest/gtest.h>

#include "group.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

Result<LogPosition> set(Group& group, std::uint64_t leader, const ClusterSettings& settings) {
  return group.change(leader, {}, std::nullopt, {.settings = settings});
}
Duration timeout_of(Group& group, std::uint64_t id) { return group.raft(id).options().election_timeout; }
std::size_t campaigns_begun(Group& group) {
  std::size_t count = 0;
  for (const auto& [id, node] : group.nodes) {
    for (const RaftEvent& event : node.events)
      count += std::holds_alternative<CampaignStarted>(event) ? 1 : 0;
  }
  return count;
}

TEST(Settings, ReplaceEachNodesOwnOptions) {
  Group group(3, [](RaftOptions& options) { options.election_timeout = options.id.value() * 1000ms; });
  group.elect(1);
  ASSERT_TRUE(set(group, 1, {.election_timeout = 700ms, .pre_vote = false}));
  EXPECT_EQ(timeout_of(group, 1), 700ms) << "in force on the leader as soon as it is appended";
  EXPECT_EQ(timeout_of(group, 2), 2000ms) << "and on the others when their log has it";
  group.run(1s);
  for (const std::uint64_t id : {1, 2, 3}) {
    EXPECT_EQ(timeout_of(group, id), 700ms);
    EXPECT_FALSE(group.raft(id).options().pre_vote);
    EXPECT_TRUE(group.raft(id).options().eager_commit) << "what is not set stays each node's own";
  }
  group.crash(3);
  group.restart(3);
  EXPECT_EQ(timeout_of(group, 3), 700ms) << "they are in the log";

  ASSERT_TRUE(set(group, 1, {}));
  group.run(1s);
  EXPECT_EQ(timeout_of(group, 3), 3000ms) << "the node's own option is back";
}

TEST(Settings, EndWithTheEntryThatIsDiscarded) {
  Group group(3);
  group.elect(1);
  group.run(1s);
  ASSERT_TRUE(set(group, 1, {.election_timeout = 5s}));
  EXPECT_EQ(timeout_of(group, 1), 5s);
  group.lose();
  group.crash(1);  // its disk has the entry, the others do not
  group.elect(2);
  ASSERT_TRUE(group.propose(2, "x"));
  group.restart(1);
  EXPECT_EQ(timeout_of(group, 1), 5s);
  group.run(2s);
  EXPECT_EQ(timeout_of(group, 1), 1s);
}

// A leader must not take its peers for dead after a shorter timeout, nor a follower its leader after a longer interval.
TEST(Settings, ChangeTimeoutsWithoutAnElection) {
  Group group(3);
  group.elect(1);
  group.run(1s);
  const std::size_t before = campaigns_begun(group);
  const std::vector<ClusterSettings> steps = {{.election_timeout = 20s, .heartbeat_interval = 5s},
                                              {.election_timeout = 60ms, .heartbeat_interval = 20ms},
                                              {.election_timeout = 30s, .heartbeat_interval = 10s},
                                              {}};
  for (const ClusterSettings& step : steps) {
    ASSERT_TRUE(set(group, 1, step));
    group.run(37s);
    EXPECT_EQ(group.raft(1).role(), RoleName::leader);
    EXPECT_EQ(campaigns_begun(group), before);
  }
}

TEST(Settings, AreCheckedBeforeTheyAreAppended) {
  Group group(3);
  group.elect(1);
  group.run(1s);
  const auto refusal = [&](const ClusterSettings& settings) {
    const auto changed = set(group, 1, settings);
    return changed ? "accepted" : changed.error().message;
  };
  EXPECT_NE(refusal({.election_timeout = 0s}).find("`election_timeout` is 0"), std::string::npos);
  EXPECT_NE(refusal({.election_timeout = 300ms, .heartbeat_interval = 200ms}).find("at most a third"),
            std::string::npos);
  EXPECT_NE(refusal({.max_uncommitted_bytes = 0}).find("max_uncommitted_bytes"), std::string::npos);
  EXPECT_NE(refusal({}).find("changes nothing"), std::string::npos);
  EXPECT_EQ(set(group, 2, {.election_timeout = 2s}).error().code, ErrorCode::not_leader);
}

TEST(Settings, ShortenAnIntervalThatNoLongerFits) {
  const RaftOptions own{.seed = 0, .election_timeout = 3s, .heartbeat_interval = 1s};
  const RaftOptions shared = with_settings(own, {.election_timeout = 300ms});
  EXPECT_EQ(shared.heartbeat_interval, 100ms);
  EXPECT_EQ(with_settings(own, {}).heartbeat_interval, 1s);
}

// scenario: E-13
TEST(Priority, TheHighestThatIsReadyLeads) {
  Group group(3);
  group.elect(1);
  group.run(1s);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(2), .priority = 150}, {.id = NodeId(3), .priority = 200}}));
  group.settle();
  group.crash(3);
  group.run(25s);
  EXPECT_EQ(group.raft(2).role(), RoleName::leader) << "the dead one delays nobody";
  group.restart(3);
  group.run(25s);
  EXPECT_EQ(group.raft(3).role(), RoleName::leader);
}

TEST(Priority, ANodeThatCouldNotServeIsNotPreferred) {
  Group group(3);
  group.elect(1);
  group.run(1s);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(3), .priority = 200}}));
  for (int step = 0; step < 2500; ++step) {
    group.advance(10ms);
    while (!group.network.empty()) {
      for (Message& message : group.network) {
        auto* reply = std::get_if<HeartbeatReply>(&message.body);
        if (reply != nullptr && message.from == NodeId(3)) reply->fitness = Fitness::full;
      }
      group.deliver_first([](const Message&) { return true; });
    }
  }
  EXPECT_EQ(group.raft(1).role(), RoleName::leader);
  group.run(25s);
  EXPECT_EQ(group.raft(3).role(), RoleName::leader) << "its disk has room again";
}

TEST(Priority, ALowOneNeverDelaysAnElection) {
  Group group(3);
  group.elect(1);
  group.run(1s);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(2), .priority = 0}, {.id = NodeId(3), .priority = 1}}));
  group.run(1s);
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(group.propose(1, "x"));
    group.settle(touching(3));  // only node 2 gets it
  }
  group.crash(1);
  group.run(4s);
  EXPECT_EQ(group.raft(2).role(), RoleName::leader) << "only it can win";
}

// Node 3 has missed a change of the settings: it campaigns ten times as often as the others, and without PreVote. Its
// requests reach only node 2. Node 1 needs the vote of node 2, whose term is always newer by the time it asks.
TEST(Settings, ALaggingNodeWithAShorterTimeoutDoesNotPreventElections) {
  for (const bool pre_vote : {true, false}) {
    Group group(3, [](RaftOptions& options) { options.pre_vote = false; });
    group.elect(1);
    ASSERT_TRUE(set(group, 1, {.election_timeout = 10s, .pre_vote = pre_vote}));
    group.settle(touching(3));
    group.crash(1);
    group.restart(1);
    group.crash(2);
    group.restart(2);
    const auto lost = [](const Message& message) {
      return is<VoteRequest>(message) && (message.from == NodeId(2) || message.to == NodeId(1));
    };
    group.run(60s, lost);
    EXPECT_EQ(group.raft(3).leader(), NodeId(1)) << "pre_vote " << pre_vote;
  }
}

}  // namespace
}  // namespace keel::test
