// A follower whose disk lost entries that it had acknowledged. Raft assumes that this never happens, but disks get
// damaged.
#include <gtest/gtest.h>

#include "group.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

bool is_beat(const Message& message) { return std::holds_alternative<Heartbeat>(message.body); }

// Three nodes. Node 1 leads; node 2 has acknowledged three commands and restarts without the last one.
class ALostEnd : public testing::Test {
 protected:
  ALostEnd() {
    group.elect(1);
    for (const char* text : {"a", "b", "c"})
      group.propose(1, text).value();
    group.settle();
    last = group.raft(1).log().last().index;
    group.crash_without_the_last_entry(2);
    group.node(2).disk.acknowledged = {};  // only the leader knows
    group.restart(2);
  }
  [[nodiscard]] const Progress& progress() {
    return *std::ranges::find(std::get<Leader>(group.raft(1).role_state()).peers, NodeId(2), &Progress::id);
  }

  Group group{3};
  Index last;
};

TEST_F(ALostEnd, IsSentAgainBySameLeader) {
  group.run(500ms);
  EXPECT_EQ(group.raft(1).role(), RoleName::leader);
  EXPECT_EQ(group.raft(2).log().last().index, last);
  EXPECT_EQ(progress().match, last);
  group.propose(1, "d").value();
  group.settle([](const Message& message) { return message.from == NodeId(3) || message.to == NodeId(3); });
  EXPECT_EQ(group.raft(1).commit(), last.next()) << "two of three are enough";
}

TEST_F(ALostEnd, DoesNotCountUntilRestored) {
  group.fire(1, Timer::heartbeat);
  group.deliver_first([](const Message& m) { return is_beat(m) && m.to == NodeId(2); });
  group.deliver_first(
      [](const Message& m) { return m.from == NodeId(2) && std::holds_alternative<AppendReply>(m.body); });
  EXPECT_LT(progress().match, last);
}

TEST_F(ALostEnd, PreventsVotingUntilRestored) {
  group.fire(1, Timer::heartbeat);
  group.deliver_first([](const Message& m) { return is_beat(m) && m.to == NodeId(2); });
  group.lose();
  group.fall_silent_to(2);
  group.fire(2, Timer::election);
  EXPECT_EQ(group.raft(2).role(), RoleName::follower) << "nor does it campaign";
  group.settle();
  EXPECT_EQ(group.raft(2).role(), RoleName::follower);
}

// A late duplicate of the follower's report lowers the match index again; the next reply raises it.
TEST_F(ALostEnd, LowersMatchIndexOnlyOnce) {
  group.fire(1, Timer::heartbeat);
  group.deliver_first([](const Message& m) { return is_beat(m) && m.to == NodeId(2); });
  const auto is_loss = [](const Message& m) {
    const auto* reply = std::get_if<AppendReply>(&m.body);
    return reply != nullptr && reply->lost;
  };
  group.deliver_copy_of_first(is_loss);
  group.settle([&](const Message& m) { return is_loss(m); });
  EXPECT_EQ(progress().match, last);
  group.run(500ms);
  EXPECT_EQ(progress().match, last);
}

// The lost record may be one that replaced other entries. These reappear, and must not be committed.
TEST(LostEnd, DoesNotCommitReappearedOldEntries) {
  Lone node({3, 3}, {Term(5), nobody});
  const auto said = node.receive(2, 5, Heartbeat{.commit = Index(3), .round = 1, .match = Lone::at(3, 5)});
  EXPECT_EQ(node.raft->commit(), Index(0));
  EXPECT_EQ(node.count<EntriesLost>(), 1u);
  EXPECT_TRUE(std::ranges::any_of(said, [](const Message& message) {
    const auto* reply = std::get_if<AppendReply>(&message.body);
    return reply != nullptr && reply->lost && reply->hint == Lone::at(3, 3);
  }));
}

// The leader no longer knows the term of an entry that it has compacted, and sends only how far the follower may commit.
TEST(LostEnd, IsNoticedThoughTheLeaderHasCompactedIt) {
  Lone node({3, 3}, {Term(5), nobody});
  const auto said = node.receive(2, 5, Heartbeat{.commit = Index(9), .round = 1});
  EXPECT_EQ(node.raft->commit(), Index(0));
  EXPECT_EQ(node.count<EntriesLost>(), 1u);
  EXPECT_TRUE(std::ranges::any_of(said, [](const Message& message) {
    const auto* reply = std::get_if<AppendReply>(&message.body);
    return reply != nullptr && reply->lost && reply->index == Index(9);
  }));
}

// Log positions in messages are stored and used. They must not contradict each other.
TEST(LostEnd, RejectsImpossiblePositions) {
  constexpr std::uint64_t huge = std::uint64_t{1} << 60;
  const auto beat = [](std::uint64_t commit, LogPosition match) {
    return Heartbeat{.commit = Index(commit), .round = 1, .match = match};
  };
  const std::vector<MessageBody> impossible{beat(0, Lone::at(huge, 5)),  // no log grows this fast
                                            beat(huge, {}),
                                            beat(0, Lone::at(9, 6)),  // its sender has not reached this term yet
                                            beat(0, Lone::at(9, 0)),
                                            beat(0, Lone::at(0, 5)),
                                            beat(9, Lone::at(8, 5)),  // the commit index exceeds the match index
                                            AppendRequest{Lone::at(0, 5), {}, {}},
                                            AppendRequest{Lone::at(1, 0), {}, {}},
                                            AppendRequest{Lone::at(2, 6), {}, {}},
                                            AppendReply{.index = Index(2), .hint = Lone::at(2, 6)},
                                            TimeoutNow{Lone::at(2, 6)},
                                            VoteRequest{.last = Lone::at(9, 6)},
                                            ReadIndexReply{.context = 1, .confirmed = true, .index = Index(huge)}};
  Lone node({4}, {Term(5), nobody});
  for (std::size_t i = 0; i < impossible.size(); ++i) {
    EXPECT_TRUE(node.receive(2, 5, impossible[i]).empty()) << i;
    EXPECT_EQ(node.count<MessageRejected>(), i + 1) << i;
  }
  EXPECT_EQ(node.count<EntriesLost>() + node.count<ProtocolViolation>(), 0u);
  EXPECT_TRUE(only<VoteReply>(node.receive(3, 5, VoteRequest{.last = Lone::at(9, 4)})).granted) << "it may vote";
}

// hazard: H15  A single message must not use up the cluster's terms.
TEST(Term, IgnoresImplausiblyHighTerm) {
  Lone node({4}, {Term(5), nobody});
  constexpr std::uint64_t highest = ~std::uint64_t{0};
  const std::vector<MessageBody> all{VoteRequest{.last = Lone::at(9, 5)},
                                     VoteRequest{.for_transfer = true, .last = Lone::at(9, 5)},
                                     VoteReply{},
                                     AppendRequest{Lone::at(2, 4), {}, {}},
                                     AppendReply{},
                                     Heartbeat{.commit = {}, .round = 1},
                                     HeartbeatReply{},
                                     TimeoutNow{},
                                     ReadIndexRequest{},
                                     ReadIndexReply{}};
  for (const MessageBody& body : all) {
    for (const std::uint64_t term : {highest, highest / 2, std::uint64_t{1} << 40}) {
      EXPECT_TRUE(node.receive(2, term, body).empty()) << name_of(body);
      EXPECT_EQ(node.raft->term(), Term(5)) << name_of(body);
    }
  }
  node.receive(2, 1000000, Heartbeat{.commit = {}, .round = 1});
  EXPECT_EQ(node.raft->term(), Term(1000000)) << "a long absence must not exclude a node";
}

// hazard: H15  While this node was away, the others' terms rose further than a single node can make it believe.
TEST(Term, AdoptsHighTermOfMajority) {
  constexpr std::uint64_t far = std::uint64_t{1} << 40;
  constexpr std::uint64_t absurd = std::uint64_t{1} << 61;
  Lone node({4}, {Term(5), nobody});
  const VoteReply refusal{.pre_vote = true, .refusal = Refusal::old_term};
  for (int i = 0; i < 3; ++i)
    node.receive(2, absurd, refusal);
  EXPECT_EQ(node.raft->term(), Term(5)) << "a single node is not enough, however often it repeats this";
  node.receive(3, far, refusal);
  EXPECT_EQ(node.raft->term(), Term(far));
  node.receive(2, absurd, refusal);
  EXPECT_EQ(node.raft->term(), Term(far)) << "the highest term that both have reached";
}

// hazard: H51
TEST(DamagedEntry, IsMissedIfItIsFoundWhileTheNodeRuns) {
  Group group(3);
  group.elect(1);
  group.node(2).instant_machine = false;
  ASSERT_TRUE(group.propose(1, "acknowledged"));
  group.settle();
  group.raft(2).lose_from(group.raft(2).log().last().index);
  EXPECT_TRUE(group.raft(2).lacks_entries());
}

}  // namespace
}  // namespace keel::test
