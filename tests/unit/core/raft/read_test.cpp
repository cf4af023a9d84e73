#include <gtest/gtest.h>

#include "group.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

HeartbeatReply round(std::uint64_t number) { return {.round = number}; }

// A leader of three nodes whose term-start entry, index 2, is committed.
Lone ready_leader(const std::function<void(RaftOptions&)>& adjust = {}, std::uint64_t voters = 3) {
  Lone node({}, {Term(1), nobody}, adjust, voters);
  node.fire(Timer::election);
  for (std::uint64_t id = 2; id <= voters; ++id)
    node.receive(id, 2, VoteReply{.pre_vote = true, .granted = true});
  for (std::uint64_t id = 2; id <= voters; ++id)
    node.receive(id, 2, VoteReply{.granted = true});
  for (std::uint64_t id = 2; id <= voters; ++id)
    node.receive(id, 2, holds(2));
  return node;
}
std::uint64_t ask(Lone& node, std::uint64_t id) {
  EXPECT_TRUE(node.raft->read(ReadId(id)));
  return all<Heartbeat>(node.turn()).front().round;
}

// scenario: R-01
TEST(Read, LeaderReadTakesOneRoundAndNoEntry) {
  Group group(3);
  group.elect(1);
  ASSERT_TRUE(group.propose(1, "a"));
  group.settle();
  const Index last = group.raft(1).log().last().index;
  ASSERT_TRUE(group.raft(1).read(ReadId(1)));
  group.pump(NodeId(1));
  EXPECT_TRUE(group.node(1).reads.empty());
  group.settle();
  ASSERT_EQ(group.node(1).reads.size(), 1u);
  EXPECT_EQ(group.node(1).reads[0].index, last);
  EXPECT_EQ(group.raft(1).log().last().index, last);
}

// scenario: R-01  The same on a follower and on a learner.
TEST(Read, FollowerReadAsksLeader) {
  Genesis genesis = make_genesis(
      "test",
      {{.id = NodeId(1)}, {.id = NodeId(2)}, {.id = NodeId(3)}, {.id = NodeId(4), .role = MemberRole::learner}});
  Group group(genesis);
  group.elect(1);
  ASSERT_TRUE(group.propose(1, "a"));
  group.settle();
  for (std::uint64_t id : {3, 4}) {
    ASSERT_TRUE(group.raft(id).read(ReadId(id)));
    group.pump(NodeId(id));
    group.settle();
    ASSERT_EQ(group.node(id).reads.size(), 1u) << id;
    EXPECT_EQ(group.node(id).reads[0].index, group.raft(1).commit()) << id;
  }
}

// hazard: H33  scenario: R-03
TEST(Read, WaitsForFirstCommitOfTerm) {
  Lone node({1}, {Term(1), nobody});
  node.lead();
  ASSERT_TRUE(node.raft->read(ReadId(1)));
  EXPECT_TRUE(node.turn().empty());
  node.receive(2, 2, round(0));
  EXPECT_TRUE(node.reads.empty());
  const auto left = node.receive(2, 2, holds(3));
  ASSERT_EQ(all<Heartbeat>(left).size(), 2u) << "one round to each peer, which also announces the commit";
  node.receive(2, 2, round(1));
  ASSERT_EQ(node.reads.size(), 1u);
  EXPECT_EQ(node.reads[0].index, Index(3));
}

// hazard: H34  Only a round that started after the read was requested confirms it, however many replies to earlier
// rounds arrive.
TEST(Read, EarlierRoundDoesNotConfirm) {
  Lone node = ready_leader();
  const std::uint64_t first = ask(node, 1);
  const std::uint64_t second = ask(node, 2);
  ASSERT_GT(second, first);
  for (int i = 0; i < 3; ++i)
    node.receive(2, 2, round(first));
  ASSERT_EQ(node.reads.size(), 1u);
  EXPECT_EQ(node.reads[0].id, ReadId(1));
  node.receive(3, 2, round(second));
  ASSERT_EQ(node.reads.size(), 2u);
  EXPECT_EQ(node.reads[1].id, ReadId(2));
}

// hazard: H34  Replies to rounds that were never started are rejected.
TEST(Read, RejectsReplyToRoundNotStarted) {
  Lone node = ready_leader();
  const std::uint64_t now = ask(node, 1);
  node.receive(2, 2, round(now + 1));
  EXPECT_TRUE(node.reads.empty());
  ask(node, 2);
  EXPECT_TRUE(node.reads.empty()) << "and has no later effect";
}

// The read's index is the commit index when its round started, not when the read was requested or answered.
TEST(Read, UsesCommitIndexAtStartOfRound) {
  Lone node = ready_leader();
  const std::uint64_t now = ask(node, 1);
  ASSERT_TRUE(node.propose("later"));
  node.turn();
  node.receive(2, 2, holds(3));
  ASSERT_EQ(node.raft->commit(), Index(3));
  node.receive(2, 2, round(now));
  EXPECT_EQ(node.reads[0].index, Index(2));
}

// hazard: H35
TEST(Read, NeedsMajorityOfDistinctVoters) {
  Lone node = ready_leader({}, 5);
  const std::uint64_t now = ask(node, 1);
  node.receive(2, 2, round(now));
  node.receive(2, 2, round(now));
  EXPECT_TRUE(node.reads.empty()) << "two of five, one of them twice";
  node.receive(3, 2, round(now));
  EXPECT_EQ(node.reads.size(), 1u);
}

// hazard: H35
TEST(Read, LearnersDoNotConfirm) {
  Group group(make_genesis("test", {{.id = NodeId(1)},
                                    {.id = NodeId(2)},
                                    {.id = NodeId(3)},
                                    {.id = NodeId(4), .role = MemberRole::learner},
                                    {.id = NodeId(5), .role = MemberRole::learner}}));
  group.elect(1);
  ASSERT_TRUE(group.raft(1).read(ReadId(1)));
  group.pump(NodeId(1));
  group.settle([](const Message& m) { return m.from == NodeId(2) || m.from == NodeId(3); });
  EXPECT_TRUE(group.node(1).reads.empty());
}

TEST(Read, OneRoundConfirmsAllWaitingReads) {
  Lone node = ready_leader();
  for (std::uint64_t id = 1; id <= 100; ++id)
    ASSERT_TRUE(node.raft->read(ReadId(id)));
  const auto left = all<Heartbeat>(node.turn());
  EXPECT_EQ(left.size(), 2u);
  node.receive(2, 2, round(left[0].round));
  ASSERT_EQ(node.reads.size(), 100u);
  for (std::uint64_t id = 1; id <= 100; ++id)
    EXPECT_EQ(node.reads[id - 1].id, ReadId(id)) << "in their order";
}

// scenario: R-02
TEST(Read, IsolatedLeaderServesNoReads) {
  for (const bool check_quorum : {true, false}) {
    Group group(3, [&](RaftOptions& o) { o.check_quorum = o.stickiness = check_quorum; });
    group.elect(1);
    ASSERT_TRUE(group.raft(1).read(ReadId(1)));
    group.pump(NodeId(1));
    group.run(10s, touching(1));
    for (const ReadReady& read : group.node(1).reads)
      EXPECT_FALSE(read.index);
    EXPECT_EQ(group.node(1).reads.size(), check_quorum ? 1u : 0u) << "fails when the leader steps down";
    group.run(3s);
    ASSERT_EQ(group.node(1).reads.size(), 1u) << "or when another leads";
    EXPECT_FALSE(group.node(1).reads[0].index);
  }
}

TEST(Read, NeedsLeader) {
  Lone node({}, {Term(1), nobody});
  EXPECT_EQ(node.raft->read(ReadId(1)).error().code, ErrorCode::no_leader);
  node.fire(Timer::election);
  EXPECT_EQ(node.raft->read(ReadId(2)).error().code, ErrorCode::no_leader);
}

// hazard: H40 H52
TEST(Read, PendingReadsAreLimited) {
  const auto few = [](RaftOptions& o) { o.max_pending_reads = 3; };
  Lone leader = ready_leader(few);
  Lone follower({}, {Term(1), nobody}, few);
  follower.receive(2, 2, Heartbeat{.commit = {}, .round = 1});
  for (Lone* node : {&leader, &follower}) {
    for (std::uint64_t id = 1; id <= 3; ++id)
      ASSERT_TRUE(node->raft->read(ReadId(id)));
    EXPECT_EQ(node->raft->read(ReadId(4)).error().code, ErrorCode::overloaded);
  }
  leader.turn();
  const auto answer = only<ReadIndexReply>(leader.receive(3, 2, ReadIndexRequest{9}));
  EXPECT_FALSE(answer.confirmed) << "a follower's request counts as one read";
  EXPECT_EQ(answer.context, 9u);
}

// hazard: H40 H57
TEST(Read, FailsPendingReadsOnRoleChange) {
  Lone leader = ready_leader();
  ask(leader, 1);
  leader.receive(2, 3, Heartbeat{.commit = {}, .round = 1});
  ASSERT_EQ(leader.reads.size(), 1u);
  EXPECT_FALSE(leader.reads[0].index);
  Lone follower({}, {Term(1), nobody});
  follower.receive(2, 2, Heartbeat{.commit = {}, .round = 1});
  ASSERT_TRUE(follower.raft->read(ReadId(1)));
  follower.turn();
  follower.receive(3, 3, Heartbeat{.commit = {}, .round = 1});
  ASSERT_EQ(follower.reads.size(), 1u);
  EXPECT_FALSE(follower.reads[0].index);
  ASSERT_TRUE(follower.raft->read(ReadId(2)));
  follower.fire(Timer::election);
  EXPECT_EQ(follower.reads.size(), 2u) << "or when one campaigns";
}

class AtAFollower : public testing::Test {
 protected:
  AtAFollower() : node({}, {Term(2), nobody}) { beat(); }
  std::vector<Message> beat() { return node.receive(2, 2, Heartbeat{.commit = {}, .round = 1}); }
  std::uint64_t ask(std::uint64_t id) {
    EXPECT_TRUE(node.raft->read(ReadId(id)));
    return only<ReadIndexRequest>(node.turn()).context;
  }
  void answer(std::uint64_t context, std::uint64_t index) {
    node.receive(2, 2, ReadIndexReply{.context = context, .confirmed = true, .index = Index(index)});
  }
  Lone node;
};

TEST_F(AtAFollower, RepeatsRequestWithoutAnswer) {
  const std::uint64_t context = ask(1);
  EXPECT_TRUE(all<ReadIndexRequest>(beat()).empty());
  node.advance(200ms);
  const auto again = all<ReadIndexRequest>(beat());
  ASSERT_EQ(again.size(), 1u);
  EXPECT_NE(again[0].context, context);
  EXPECT_TRUE(all<ReadIndexRequest>(beat()).empty()) << "once";
  answer(again[0].context, 5);
  ASSERT_EQ(node.reads.size(), 1u);
  EXPECT_EQ(node.reads[0].index, Index(5));
}

// In a cluster whose round trip exceeds the retry interval, the answer to the first request still counts.
TEST_F(AtAFollower, AcceptsLateAnswerToEarlierRequest) {
  const std::uint64_t context = ask(1);
  for (int i = 0; i < 5; ++i) {
    node.advance(200ms);
    beat();
  }
  answer(context, 5);
  EXPECT_EQ(node.reads.size(), 1u);
}

// hazard: H34  An answer covers reads requested before it, and none after it. A repeated answer covers none.
TEST_F(AtAFollower, AnswerCoversOnlyEarlierReads) {
  const std::uint64_t first = ask(1);
  const std::uint64_t second = ask(2);
  answer(first, 5);
  answer(first, 5);
  ASSERT_EQ(node.reads.size(), 1u);
  EXPECT_EQ(node.reads[0].id, ReadId(1));
  answer(second + 1, 4);
  EXPECT_EQ(node.reads.size(), 1u) << "a request that was never sent";
  answer(second, 6);
  ASSERT_EQ(node.reads.size(), 2u);
  EXPECT_EQ(node.reads[1].index, Index(6));
}

// hazard: H34  The answer to a request from before a restart, whose number would fit a current one.
TEST_F(AtAFollower, IgnoresAnswerToRequestBeforeRestart) {
  const std::uint64_t old = ask(1);
  node.start();
  beat();
  const std::uint64_t mine = ask(1);
  EXPECT_NE(mine, old);
  answer(old, 3);
  EXPECT_TRUE(node.reads.empty());
  answer(mine, 5);
  EXPECT_EQ(node.reads.size(), 1u);
}

TEST_F(AtAFollower, IgnoresAnswersFromOtherNodesThanLeader) {
  const std::uint64_t context = ask(1);
  node.receive(3, 2, ReadIndexReply{.context = context, .confirmed = true, .index = Index(9)});
  node.receive(2, 1, ReadIndexReply{.context = context, .confirmed = true, .index = Index(9)});
  EXPECT_TRUE(node.reads.empty());
}

TEST_F(AtAFollower, FailsReadThatLeaderCannotConfirm) {
  const std::uint64_t context = ask(1);
  node.receive(2, 2, ReadIndexReply{.context = context, .index = {}});
  ASSERT_EQ(node.reads.size(), 1u);
  EXPECT_FALSE(node.reads[0].index);
}

// scenario: R-05
TEST(Read, IsAnsweredDuringTransferAndLeaderChange) {
  Group group(3);
  group.elect(1);
  ASSERT_TRUE(group.raft(1).transfer_leadership(NodeId(2)));
  ASSERT_TRUE(group.raft(1).read(ReadId(1)));
  ASSERT_TRUE(group.raft(3).read(ReadId(1)));
  group.pump(NodeId(1));
  group.pump(NodeId(3));
  group.settle();
  ASSERT_EQ(group.raft(2).role(), RoleName::leader);
  for (std::uint64_t id : {1, 3})
    EXPECT_EQ(group.node(id).reads.size(), 1u) << "confirmed or failed";
  ASSERT_TRUE(group.raft(3).read(ReadId(2)));
  group.pump(NodeId(3));
  group.settle();
  ASSERT_EQ(group.node(3).reads.size(), 2u);
  EXPECT_EQ(group.node(3).reads[1].index, group.raft(2).commit());
}

// Reads on all nodes at once come to an end: an answer never causes another request.
TEST(Read, RequestsCauseNoFurtherRequests) {
  Group group(5);
  group.elect(1);
  for (std::uint64_t id : {2, 3, 4, 5}) {
    ASSERT_TRUE(group.raft(id).read(ReadId(1)));
    group.pump(NodeId(id));
    group.fire(1, Timer::heartbeat);
  }
  group.settle();
  for (std::uint64_t id : {2, 3, 4, 5})
    EXPECT_EQ(group.node(id).reads.size(), 1u) << id;
}

}  // namespace
}  // namespace keel::test
