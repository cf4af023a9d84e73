#include <gtest/gtest.h>

#include "group.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

constexpr MemberRole learner = MemberRole::learner;
constexpr MemberRole voter = MemberRole::voter;
constexpr MemberRole gone = MemberRole::none;

std::vector<std::uint64_t> voters(Group& group, std::uint64_t id) {
  std::vector<std::uint64_t> ids;
  for (const NodeId each : group.raft(id).cluster().incoming())
    ids.push_back(each.value());
  return ids;
}
bool is_joint(Group& group, std::uint64_t id) { return group.raft(id).cluster().joint(); }

// Time passes until learners have caught up and peers that left are forgotten.
void run_on(Group& group) {
  group.settle();
  group.run(3s);
}

ErrorCode refused(Group& group, std::uint64_t id, const std::vector<MemberChange>& changes,
                  std::optional<Index> expected = std::nullopt) {
  const Index last = group.raft(id).log().last().index;
  const auto changed = group.change(id, changes, expected);
  EXPECT_FALSE(changed);
  EXPECT_EQ(group.raft(id).log().last().index, last) << "a refused change leaves nothing in the log";
  return changed ? ErrorCode::exists : changed.error().code;
}

// scenario: M-01
TEST(Membership, OneNodeGrowsToThreeAndShrinksBack) {
  Group group(1);
  group.elect(1);
  for (int i = 0; i < 20; ++i)
    ASSERT_TRUE(group.propose(1, "x"));
  group.join(2);
  group.join(3);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(2), .role = learner}, {.id = NodeId(3), .role = learner}}));
  run_on(group);
  EXPECT_EQ(group.raft(2).commit(), group.raft(1).commit()) << "learners get the log";
  EXPECT_EQ(voters(group, 1), (std::vector<std::uint64_t>{1}));

  ASSERT_TRUE(group.change(1, {{.id = NodeId(2), .role = voter}, {.id = NodeId(3), .role = voter}}));
  run_on(group);
  for (const std::uint64_t id : {1, 2, 3}) {
    EXPECT_EQ(voters(group, id), (std::vector<std::uint64_t>{1, 2, 3})) << id;
    EXPECT_FALSE(is_joint(group, id));
  }
  group.crash(1);
  group.elect(2);
  EXPECT_EQ(group.raft(2).role(), RoleName::leader) << "the new voters can elect a leader without the first node";

  group.restart(1);
  group.settle();
  ASSERT_TRUE(group.change(2, {{.id = NodeId(1), .role = gone}, {.id = NodeId(3), .role = gone}}));
  run_on(group);
  EXPECT_EQ(voters(group, 2), (std::vector<std::uint64_t>{2}));
  EXPECT_TRUE(group.propose(2, "alone"));
  EXPECT_EQ(group.raft(2).commit(), group.raft(2).log().last().index);
}

// scenario: M-09  hazard: H20 H21 H32
TEST(Membership, RefusesChangesByName) {
  Group group(3);
  group.elect(1);
  EXPECT_EQ(refused(group, 2, {{.id = NodeId(3), .role = gone}}), ErrorCode::not_leader);
  EXPECT_EQ(refused(group, 1, {}), ErrorCode::invalid) << "nothing changes";
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(3), .role = voter}}), ErrorCode::invalid) << "nothing changes";
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(9), .role = gone}}), ErrorCode::invalid) << "unknown";
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(9), .address = "a:1"}}), ErrorCode::invalid) << "unknown";
  EXPECT_EQ(refused(group, 1, {{.id = nobody, .role = learner}}), ErrorCode::invalid);
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(3), .role = gone}, {.id = NodeId(3), .role = learner}}),
            ErrorCode::invalid)
      << "twice";
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(2), .role = gone}, {.id = NodeId(3), .role = gone}}), ErrorCode::invalid)
      << "below min_election_voters";
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(4), .role = voter}}), ErrorCode::no_quorum) << "not caught up";
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(3), .role = learner}}, Index(7)), ErrorCode::conflict)
      << "the caller has not seen the configuration in force";

  const std::vector<MemberChange> move = {{.id = NodeId(3), .address = "b:1"}};
  ASSERT_TRUE(group.change(1, move, Index(1)));
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(3), .address = "c:1"}}), ErrorCode::conflict) << "one at a time";
  group.settle();
  EXPECT_EQ(group.raft(2).configurations().current()->find(NodeId(3))->address, "b:1");
  ASSERT_TRUE(group.raft(1).transfer_leadership(NodeId(2)));
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(3), .address = "c:1"}}), ErrorCode::no_leader) << "it is handing over";
}

// hazard: H21  Two leaders that each changed the members before they had committed anything could disagree for good.
TEST(Membership, WaitsForFirstCommitOfTheTerm) {
  Group group(3);
  group.run(group.node(1).options.election_timeout, [](const Message&) { return true; });
  group.network.clear();
  group.fire(1, Timer::election);
  group.settle(of<AppendRequest>());
  ASSERT_EQ(group.raft(1).role(), RoleName::leader);
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(3), .role = learner}}), ErrorCode::no_leader);
  group.run(500ms);
  EXPECT_TRUE(group.change(1, {{.id = NodeId(3), .role = learner}}));
}

// hazard: H20  The joint configuration is committed and left, but leaving it is not committed yet.
TEST(Membership, IsInProgressUntilItsLastEntryIsCommitted) {
  Group group(3);
  group.elect(1);
  const auto changed = group.change(1, {{.id = NodeId(3), .address = "b:1"}});
  ASSERT_TRUE(changed);
  group.settle([&](const Message& message) {
    const auto* reply = std::get_if<AppendReply>(&message.body);
    return reply != nullptr && reply->index > changed->index;
  });
  ASSERT_FALSE(is_joint(group, 1));
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(3), .address = "c:1"}}), ErrorCode::conflict);
  group.run(500ms);
  EXPECT_TRUE(group.change(1, {{.id = NodeId(3), .address = "c:1"}}));
}

// scenario: M-15  With one of two nodes dead nothing can be committed, not even the removal of the dead one.
TEST(Membership, ClusterOfTwoCannotShrinkWithoutTheOther) {
  Group group(make_genesis("test", {{.id = NodeId(1)}, {.id = NodeId(2)}}));
  group.elect(1);
  group.crash(2);
  group.run(group.node(1).options.election_timeout / 2);
  const auto changed = group.change(1, {{.id = NodeId(2), .role = gone}});
  EXPECT_FALSE(changed);
  group.run(2s);
  EXPECT_NE(group.raft(1).role(), RoleName::leader);
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(2), .role = gone}}), ErrorCode::no_leader);
}

// A dead member is replaced in one change, although removing it first and adding the new one later would need fewer
// live voters.
TEST(Membership, RefusesVotersOfWhomNoMajorityIsAlive) {
  Group group(4);
  group.join(5);
  group.elect(1);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(5), .role = learner}}));
  run_on(group);
  group.crash(4);
  group.crash(5);
  group.run(500ms);
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(2), .role = gone}, {.id = NodeId(3), .role = learner}}),
            ErrorCode::invalid);
  group.run(1s);
  EXPECT_EQ(refused(group, 1, {{.id = NodeId(3), .role = learner}, {.id = NodeId(5), .role = voter}}),
            ErrorCode::no_quorum);
  EXPECT_TRUE(group.change(1, {{.id = NodeId(4), .role = gone}})) << "the dead one can leave";
}

// scenario: M-03 M-10  hazard: H26
TEST(Membership, RemovedFollowerLearnsOfItAndDisturbsNobody) {
  Group group(4);
  group.elect(1);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = gone}}));
  group.settle();
  EXPECT_FALSE(group.raft(4).cluster().is_member(NodeId(4)));
  EXPECT_EQ(group.raft(4).commit(), group.raft(1).commit()) << "it knows that its removal is committed";
  run_on(group);
  EXPECT_EQ(group.raft(1).status().peers.size(), 2u) << "and is forgotten after a while";
  const Term term = group.raft(1).term();
  group.run(10s);
  group.fire(4, Timer::election);
  group.settle();
  EXPECT_EQ(group.raft(4).role(), RoleName::follower);
  EXPECT_EQ(group.raft(1).term(), term);
  EXPECT_EQ(group.raft(1).role(), RoleName::leader);
}

// hazard: H26  It was down, so it does not know. It may even believe that it can lead.
TEST(Membership, RemovedFollowerThatWasDownDisturbsNobody) {
  for (const bool pre_vote : {true, false}) {
    Group group(4, [&](RaftOptions& options) { options.pre_vote = pre_vote; });
    group.elect(1);
    group.crash(4);
    ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = gone}}));
    run_on(group);
    group.restart(4);
    const Term term = group.raft(1).term();
    group.run(5s);
    EXPECT_EQ(group.raft(1).role(), RoleName::leader);
    EXPECT_EQ(group.raft(1).term(), term);
    EXPECT_TRUE(group.propose(1, "x"));
    group.settle();
    EXPECT_EQ(group.raft(1).commit(), group.raft(1).log().last().index);
    EXPECT_FALSE(group.raft(4).is_member()) << "it was told";
  }
}

// hazard: H26  Whoever it reaches tells it, whether it could vote or not. Then it asks no more.
TEST(Membership, RemovedNodeThatWasDownIsToldByAnyMember) {
  for (const MemberRole role : {voter, learner}) {
    Group group(make_genesis(
        "test", {{.id = NodeId(1)}, {.id = NodeId(2)}, {.id = NodeId(3)}, {.id = NodeId(4), .role = role}}));
    group.elect(1);
    group.crash(4);
    ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = gone}}));
    run_on(group);
    group.restart(4);
    ASSERT_TRUE(group.raft(4).is_member()) << "it does not know yet";
    group.fire(4, Timer::election);
    group.settle([](const Message& message) { return message.from == NodeId(4) && message.to != NodeId(3); });
    EXPECT_FALSE(group.raft(4).is_member());
    EXPECT_EQ(group.raft(4).role(), RoleName::follower);
    group.fire(4, Timer::election);
    EXPECT_TRUE(group.network.empty()) << "it asks no more";
  }
}

// scenario: M-05  hazard: H26  A late refusal from the time when it was no member does not silence a member.
TEST(Membership, NodeThatIsBackDoesNotBelieveOldNews) {
  Group group(4);
  group.elect(1);
  group.crash(4);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = gone}}));
  run_on(group);
  group.restart(4);
  group.fire(4, Timer::election);
  group.settle([](const Message& message) { return message.to == NodeId(4); });
  group.fire(4, Timer::election);
  std::optional<Message> late;
  group.settle([&](const Message& message) {
    const auto* reply = std::get_if<VoteReply>(&message.body);
    if (reply != nullptr && message.to == NodeId(4)) late = message;
    return false;
  });
  ASSERT_TRUE(late);
  ASSERT_FALSE(group.raft(4).is_member());

  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = learner}}));
  run_on(group);
  EXPECT_TRUE(group.raft(4).is_member()) << "it has the entry that added it again";
  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = voter}}));
  run_on(group);
  group.deliver(*late);
  EXPECT_TRUE(group.raft(4).is_member());
  group.crash(1);
  group.elect(4);
  EXPECT_EQ(group.raft(4).role(), RoleName::leader);
}

// scenario: M-03  hazard: H25
TEST(Membership, LeaderThatLeavesHandsOverFirst) {
  Group group(4);
  group.elect(1);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(1), .role = gone}}));
  group.settle();
  const auto leaders = std::ranges::count_if(
      std::vector<std::uint64_t>{2, 3, 4}, [&](std::uint64_t id) { return group.raft(id).role() == RoleName::leader; });
  EXPECT_EQ(leaders, 1) << "at once, without an election timeout";
  EXPECT_EQ(group.raft(1).role(), RoleName::follower);
  group.run(1s);
  for (const std::uint64_t id : {1, 2, 3, 4})
    EXPECT_EQ(voters(group, id), (std::vector<std::uint64_t>{2, 3, 4})) << id;
}

// hazard: H25  Nobody hears its request to take over. It completes the change without counting itself, and steps down.
TEST(Membership, LeaderThatCannotHandOverCompletesItsRemoval) {
  Group group(4);
  group.elect(1);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(1), .role = gone}}));
  group.run(1500ms, of<TimeoutNow>());
  EXPECT_EQ(group.raft(1).role(), RoleName::follower);
  for (const std::uint64_t id : {2, 3, 4})
    EXPECT_EQ(voters(group, id), (std::vector<std::uint64_t>{2, 3, 4})) << id;
  group.run(3s);
  EXPECT_TRUE(std::ranges::any_of(std::vector<std::uint64_t>{2, 3, 4},
                                  [&](std::uint64_t id) { return group.raft(id).role() == RoleName::leader; }));
}

// A witness waits longer than others before it campaigns. If it then finds that its term is old, it tries again soon: the node
// with the higher term may lack entries, and raise its term again and again.
TEST(Membership, WitnessWithAnOldTermCampaignsAgainSoon) {
  const auto witness = MemberRole::witness;
  Group group(
      make_genesis("test", {{.id = NodeId(1)}, {.id = NodeId(2), .role = witness}, {.id = NodeId(3), .role = witness}}),
      [](RaftOptions& options) { options.pre_vote = false; });
  const Group::Lost all = [](const Message&) { return true; };
  for (int i = 0; i < 5; ++i) {
    group.fire(3, Timer::election);
    group.settle(all);
  }
  group.fire(2, Timer::election);
  group.settle();
  EXPECT_EQ(group.raft(2).role(), RoleName::follower);
  EXPECT_EQ(group.raft(2).term(), group.raft(3).term());
  EXPECT_LE(*group.raft(2).next_deadline(), group.now + group.raft(2).options().election_timeout);
}

// hazard: H23  Nodes 2, 3 and 4 are voters no more and have the entry that says so. Node 1, the only voter, lacks it, and is
// refused by them. So one of them must lead until the entry is committed.
TEST(Membership, RemovedNodeLeadsIfOnlyRemovedNodesHaveItsRemoval) {
  Group group(make_genesis("test", {{.id = NodeId(1)}}));
  for (const std::uint64_t id : {2, 3, 4})
    group.join(id);
  group.elect(1);
  ASSERT_TRUE(group.change(
      1, {{.id = NodeId(2), .role = learner}, {.id = NodeId(3), .role = learner}, {.id = NodeId(4), .role = learner}}));
  run_on(group);
  ASSERT_TRUE(group.change(
      1, {{.id = NodeId(2), .role = voter}, {.id = NodeId(3), .role = voter}, {.id = NodeId(4), .role = voter}}));
  run_on(group);
  group.elect(2);
  ASSERT_TRUE(group.change(
      2, {{.id = NodeId(2), .role = learner}, {.id = NodeId(3), .role = gone}, {.id = NodeId(4), .role = gone}}));
  // Node 1 gets the joint configuration, but not the last one.
  const auto is_last = [&](const Message& message) {
    const auto* append = std::get_if<AppendRequest>(&message.body);
    if (message.to != NodeId(1) || append == nullptr) return false;
    return std::ranges::any_of(append->entries, [](const Entry& entry) {
      return entry.kind == EntryKind::configuration && !decode_configuration(entry.payload.bytes())->joint;
    });
  };
  group.settle([&](const Message& message) { return is<TimeoutNow>(message) || is_last(message); });
  group.run(600ms, [&](const Message& message) { return is<TimeoutNow>(message) || is_last(message); });
  group.run(400ms, [&](const Message& message) { return is<TimeoutNow>(message) || is_last(message); });
  ASSERT_TRUE(is_joint(group, 1));
  ASSERT_FALSE(is_joint(group, 3));
  group.crash(2);
  group.run(10s);
  EXPECT_EQ(group.raft(1).role(), RoleName::leader);
  EXPECT_EQ(voters(group, 1), (std::vector<std::uint64_t>{1}));
}

TEST(Membership, OnlyALaggingFollowerSleepsInAJointConfiguration) {
  Group group(4);
  group.elect(1);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = learner}}));
  group.settle([](const Message& message) { return is<AppendReply>(message); });
  for (const std::uint64_t id : {1, 2}) {
    ASSERT_TRUE(is_joint(group, id));
    group.raft(id).sleep();
    EXPECT_FALSE(group.raft(id).is_asleep());
    group.raft(id).sleep_while_lagging();
    EXPECT_EQ(group.raft(id).is_asleep(), id == 2);
  }
}

// scenario: M-07  hazard: H24
TEST(Membership, NewLeaderCompletesChange) {
  Group group(4);
  group.elect(1);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = learner}}));
  // Everybody has the joint configuration, but the leader dies before it hears of that.
  group.settle([](const Message& message) { return is<AppendReply>(message); });
  ASSERT_TRUE(is_joint(group, 2));
  group.crash(1);
  group.elect(2);
  group.run(500ms);
  ASSERT_EQ(group.raft(2).role(), RoleName::leader);
  EXPECT_FALSE(is_joint(group, 2));
  EXPECT_EQ(voters(group, 3), (std::vector<std::uint64_t>{1, 2, 3}));
}

// scenario: M-07 M-08  hazard: H27  Only the leader has the change, and it dies. It finds the old members again.
TEST(Membership, ChangeThatOnlyTheLeaderHasIsUndone) {
  Group group(4);
  group.elect(1);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = gone}}));
  group.lose();
  ASSERT_TRUE(is_joint(group, 1));
  group.crash(1);
  group.elect(2);
  ASSERT_TRUE(group.propose(2, "x"));
  group.settle();
  group.restart(1);
  EXPECT_TRUE(is_joint(group, 1)) << "its log still has the change";
  group.run(1s);
  EXPECT_FALSE(is_joint(group, 1));
  EXPECT_EQ(voters(group, 1), (std::vector<std::uint64_t>{1, 2, 3, 4}));
}

// hazard: H28  Only the old leader has the change. A snapshot of what was committed instead shows the members without it.
TEST(Membership, SnapshotUndoesAnUncommittedChange) {
  Group group(4);
  group.elect(1);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = gone}}));
  group.lose();
  group.crash(1);
  group.elect(2);
  for (int i = 0; i < 5; ++i)
    ASSERT_TRUE(group.propose(2, "x"));
  group.settle();
  group.compact(2, group.raft(2).status().applied);
  group.restart(1);
  ASSERT_TRUE(is_joint(group, 1));
  group.fire(2, Timer::heartbeat);
  group.settle(of<AppendRequest>());  // it learns the term, but gets no entries
  group.install(1, group.node(2).disk.base);
  EXPECT_FALSE(is_joint(group, 1));
  EXPECT_EQ(voters(group, 1), (std::vector<std::uint64_t>{1, 2, 3, 4}));
}

// hazard: H29  A node that refused such a snapshot could never catch up, and would not hear that it has another role.
TEST(Membership, SnapshotMayDemoteOrRemoveItsReceiver) {
  for (const MemberRole role : {learner, gone}) {
    Group group(4);
    group.elect(1);
    group.crash(4);
    ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = role}}));
    run_on(group);
    group.compact(1, group.raft(1).status().applied);
    group.restart(4);
    ASSERT_TRUE(group.raft(4).cluster().is_voter(NodeId(4)));
    group.install(4, group.node(1).disk.base);
    EXPECT_FALSE(group.raft(4).cluster().is_voter(NodeId(4)));
    EXPECT_EQ(group.raft(4).is_member(), role == learner);
  }
}

// hazard: H24  Three old voters are replaced by three new ones: neither half alone can commit or elect.
TEST(Membership, JointConfigurationNeedsBothMajorities) {
  Group group(make_genesis("test", {{.id = NodeId(1)},
                                    {.id = NodeId(2)},
                                    {.id = NodeId(3)},
                                    {.id = NodeId(4), .role = learner},
                                    {.id = NodeId(5), .role = learner},
                                    {.id = NodeId(6), .role = learner}}));
  group.elect(1);
  run_on(group);
  const auto is_old = [](NodeId id) { return id <= NodeId(3); };
  const auto across = [&](const Message& message) { return is_old(message.from) != is_old(message.to); };
  ASSERT_TRUE(group.change(1, {{.id = NodeId(2), .role = gone},
                               {.id = NodeId(3), .role = gone},
                               {.id = NodeId(4), .role = voter},
                               {.id = NodeId(5), .role = voter},
                               {.id = NodeId(6), .role = voter}}));
  const Index change = group.raft(1).log().last().index;
  group.settle(across);
  EXPECT_LT(group.raft(1).commit(), change) << "a majority of the old half only";
  group.run(300ms);
  EXPECT_GT(group.raft(1).commit(), change);
  group.run(3s);
  EXPECT_EQ(voters(group, 1), (std::vector<std::uint64_t>{1, 4, 5, 6}));
}

// scenario: M-11
TEST(Membership, PromotedLearnerThatDoesNotKnowVotes) {
  Group group(3);
  group.join(4);
  group.elect(1);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = learner}}));
  run_on(group);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(4), .role = voter}}));
  group.settle(touching(4));
  group.settle(touching(4));
  ASSERT_FALSE(group.raft(4).cluster().is_voter(NodeId(4)));
  ASSERT_FALSE(is_joint(group, 2));
  group.crash(1);
  group.crash(3);
  group.restart(3);
  group.crash(3);
  group.elect(2);
  EXPECT_NE(group.raft(2).role(), RoleName::leader) << "two of four are no majority";
  group.restart(3);
  group.elect(2);
  EXPECT_EQ(group.raft(2).role(), RoleName::leader);
}

// scenario: M-05  hazard: H30
// Seven nodes; three of them are removed and come back with empty disks. A node that missed all this counts them as voters.
// If they voted like the nodes they replace, they would elect it beside the real leader.
TEST(Membership, EmptyDiskUnderOldIdDoesNotVoteForTheUninformed) {
  Group group(make_genesis("test", {{.id = NodeId(1)},
                                    {.id = NodeId(2)},
                                    {.id = NodeId(3)},
                                    {.id = NodeId(4)},
                                    {.id = NodeId(5)},
                                    {.id = NodeId(6)},
                                    {.id = NodeId(7)}}));
  group.elect(1);
  ASSERT_TRUE(group.change(
      1, {{.id = NodeId(5), .role = gone}, {.id = NodeId(6), .role = gone}, {.id = NodeId(7), .role = gone}}));
  for (int i = 0; i < 100; ++i) {
    group.settle(touching(4));
    group.advance(10ms);
  }
  ASSERT_EQ(voters(group, 2), (std::vector<std::uint64_t>{1, 2, 3, 4}));
  ASSERT_EQ(group.raft(4).cluster().incoming().size(), 7u) << "it has missed everything";
  for (const std::uint64_t id : {5, 6, 7}) {
    group.crash(id);
    group.join(id);
  }
  const auto outside = [](const Message& message) { return message.from < NodeId(4) || message.to < NodeId(4); };
  group.run(10s, outside);
  group.fire(4, Timer::election);
  group.settle(outside);
  EXPECT_NE(group.raft(4).role(), RoleName::leader);
  for (const std::uint64_t id : {5, 6, 7})
    EXPECT_EQ(group.raft(id).hard_state().vote, nobody) << id;
  // Once they are members again and have caught up, they count.
  group.run(3s);
  const std::uint64_t leader = group.raft(2).leader().value();
  ASSERT_NE(leader, 0u);
  ASSERT_TRUE(group.change(leader, {{.id = NodeId(5), .role = learner}}));
  run_on(group);
  EXPECT_FALSE(group.raft(5).lacks_entries());
  EXPECT_TRUE(group.change(leader, {{.id = NodeId(5), .role = voter}}));
}

// The joiner's directory may have had an earlier life, so it remembers over a restart up to where it must catch up.
TEST(Membership, JoinerAsksForTheEndOfTheLogBeforeItVotes) {
  Group group(1);
  group.elect(1);
  for (int i = 0; i < 5; ++i)
    ASSERT_TRUE(group.propose(1, "x"));
  group.join(2);
  EXPECT_TRUE(group.raft(2).lacks_entries());
  ASSERT_TRUE(group.change(1, {{.id = NodeId(2), .role = learner}}));
  const LogPosition end = group.raft(1).log().last();
  group.deliver_first(of<AppendRequest>(1, 2));
  const auto joined = std::ranges::find_if(
      group.node(2).events, [](const RaftEvent& event) { return std::holds_alternative<JoinedLog>(event); });
  ASSERT_NE(joined, group.node(2).events.end());
  EXPECT_GE(std::get<JoinedLog>(*joined).until.index, end.index.previous());
  group.settle();
  EXPECT_FALSE(group.raft(2).lacks_entries());
}

}  // namespace
}  // namespace keel::test
