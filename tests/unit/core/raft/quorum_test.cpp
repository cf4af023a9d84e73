#include <gtest/gtest.h>

#include "group.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

std::size_t resigned(Group& group, std::uint64_t id) {
  return static_cast<std::size_t>(std::ranges::count_if(group.node(id).events, [](const RaftEvent& event) {
    const auto* down = std::get_if<SteppedDown>(&event);
    return down != nullptr && down->reason == StepDownReason::lost_quorum;
  }));
}

// mission: 1.5  scenario: P-03
TEST(CheckQuorum, IsolatedLeaderStepsDownWithinElectionTimeout) {
  Group group(5);
  group.elect(1);
  group.run(500ms);
  group.run(1s, touching(1));
  EXPECT_EQ(group.raft(1).role(), RoleName::follower);
  EXPECT_EQ(resigned(group, 1), 1u);
  EXPECT_EQ(group.raft(1).leader(), nobody);
}

// mission: 1.5  scenario: P-06  The leader can send but not receive.
TEST(CheckQuorum, LeaderThatOnlySendsStepsDown) {
  Group group(3);
  group.elect(1);
  const auto deaf = [](const Message& m) { return m.to == NodeId(1); };
  group.run(1s, deaf);
  EXPECT_EQ(group.raft(1).role(), RoleName::follower);
  group.run(5s, deaf);
  EXPECT_TRUE(group.raft(2).role() == RoleName::leader || group.raft(3).role() == RoleName::leader);
}

// mission: 1.5  scenario: P-03 P-04  Every other heartbeat round is lost, at the longest allowed interval: nothing
// changes.
TEST(CheckQuorum, ToleratesSingleLostRounds) {
  for (const Duration interval : {100ms, 333ms}) {
    Group group(3, [&](RaftOptions& o) { o.heartbeat_interval = interval; });
    group.elect(1);
    group.run(500ms);
    std::uint64_t number = 0;
    group.run(20s, [&](const Message& m) {
      if (is<Heartbeat>(m)) number = std::get<Heartbeat>(m.body).round;
      return number % 2 == 0 && (is<Heartbeat>(m) || is<HeartbeatReply>(m));  // every other round is lost completely
    });
    EXPECT_EQ(group.raft(1).role(), RoleName::leader);
    EXPECT_EQ(group.raft(1).term(), Term(2));
    for (std::uint64_t id : {2, 3})
      EXPECT_EQ(group.raft(id).leader(), NodeId(1));
  }
}

// mission: 1.5  The leader hears a different minority each time: a quorum per election timeout is enough.
TEST(CheckQuorum, AcceptsDifferentQuorumInEachWindow) {
  Group group(5);
  group.elect(1);
  Random random(3);
  for (int window = 0; window < 30; ++window) {
    const NodeId a(2 + random.below(4));
    const NodeId b(2 + random.below(4));
    group.run(400ms, [&](const Message& m) { return m.to == NodeId(1) && m.from != a && m.from != b && a != b; });
    ASSERT_EQ(group.raft(1).role(), RoleName::leader) << "window " << window;
  }
}

// mission: 4y.3
TEST(CheckQuorum, DoesNotCountLearners) {
  Group group(make_genesis("test", {{.id = NodeId(1)},
                                    {.id = NodeId(2)},
                                    {.id = NodeId(3)},
                                    {.id = NodeId(4), .role = MemberRole::learner},
                                    {.id = NodeId(5), .role = MemberRole::learner}}));
  group.elect(1);
  group.run(1s, [](const Message& m) { return m.from == NodeId(2) || m.from == NodeId(3); });
  EXPECT_EQ(group.raft(1).role(), RoleName::follower);
}

// Every kind of reply counts, even a refused append.
TEST(CheckQuorum, CountsAnyReplyOfCurrentTerm) {
  Lone node({}, {Term(1), nobody});
  node.lead();
  for (int i = 0; i < 10; ++i) {
    node.advance(600ms);
    node.receive(2, 2, AppendReply{.accepted = false, .index = Index(1), .hint = {}});
  }
  EXPECT_EQ(node.raft->role(), RoleName::leader);
  node.advance(600ms);
  node.receive(2, 1, HeartbeatReply{});  // from an earlier term
  node.receive(9, 2, HeartbeatReply{});  // from a non-member
  node.advance(400ms);
  EXPECT_EQ(node.raft->role(), RoleName::follower);
}

TEST(CheckQuorum, LeaderStaysWhenDisabled) {
  Group group(3, [](RaftOptions& o) { o.check_quorum = o.stickiness = false; });
  group.elect(1);
  group.run(10s, touching(1));
  EXPECT_EQ(group.raft(1).role(), RoleName::leader);
}

// scenario: E-16 E-17
TEST(CheckQuorum, SingleNodeIsItsOwnQuorum) {
  Group group(1);
  group.fire(1, Timer::election);
  group.run(10s);
  EXPECT_EQ(group.raft(1).role(), RoleName::leader);
  EXPECT_EQ(group.raft(1).term(), Term(2));
}

// scenario: E-16  Two nodes need both, four need three.
TEST(CheckQuorum, EvenClustersNeedMoreThanHalf) {
  for (std::uint64_t size : {2, 4}) {
    Group group(size);
    group.elect(1);
    const std::uint64_t needed = size / 2 + 1;
    for (std::uint64_t id = size; id > needed; --id)
      group.crash(id);
    ASSERT_TRUE(group.propose(1, "a"));
    group.run(2s);
    EXPECT_EQ(group.raft(1).commit(), Index(3)) << size;
    group.crash(needed);
    ASSERT_TRUE(group.propose(1, "b"));
    group.run(2s);
    EXPECT_EQ(group.raft(1).commit(), Index(3)) << size;
    EXPECT_EQ(group.raft(1).role(), RoleName::follower) << size;
  }
}

// scenario: T-02  After a pause of ten seconds, in any role, a node does not keep a role that is outdated.
TEST(CheckQuorum, PausedNodeRecoversInEveryRole) {
  for (const std::uint64_t paused : {1, 2}) {
    Group group(3);
    group.elect(1);
    std::vector<Message> piled;
    for (int i = 0; i < 1000; ++i) {
      group.now += 10ms;
      for (std::uint64_t id : {1, 2, 3}) {
        if (id != paused) group.advance_one(NodeId(id));
      }
      group.settle([&](const Message& m) {
        if (m.to == NodeId(paused)) piled.push_back(m);
        return m.to == NodeId(paused);
      });
    }
    const Term before = group.raft(3).term();
    group.advance_one(NodeId(paused));
    for (const Message& message : piled)
      group.deliver(message);
    group.run(3s);
    std::size_t leaders = 0;
    for (std::uint64_t id : {1, 2, 3})
      leaders += group.raft(id).role() == RoleName::leader ? 1 : 0;
    EXPECT_EQ(leaders, 1u);
    EXPECT_EQ(group.raft(paused).term(), before) << "and does not disturb the others";
  }
}

// An idle follower only wakes for its deadline; there is no periodic tick.
TEST(CheckQuorum, NothingHappensBeforeNextDeadline) {
  for (const bool leads : {false, true}) {
    Lone node({}, {Term(1), nobody});
    if (leads) node.lead();
    const Instant due = *node.raft->next_deadline();
    EXPECT_GT(due, node.now);
    node.raft->advance(due - 1ns);
    EXPECT_FALSE(node.raft->has_output());
    node.raft->advance(due);
    EXPECT_TRUE(node.raft->has_output());
    node.turn();
    EXPECT_GT(*node.raft->next_deadline(), due);
  }
}

}  // namespace
}  // namespace keel::test
