#include <gtest/gtest.h>

#include "group.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

VoteReply chose(std::uint64_t whom) { return {.refusal = Refusal::voted_for_another, .voted_for = NodeId(whom)}; }
// Node 1 of `voters`, a candidate of term 2 that only has its own vote.
Lone candidate(std::uint64_t voters, bool detection = true) {
  Lone node(
      {}, {Term(1), nobody},
      [&](RaftOptions& o) {
        o.pre_vote = false;
        o.split_vote_detection = detection;
      },
      voters);
  node.fire(Timer::election);
  return node;
}

// mission: 1.9  scenario: E-05  Three voters, three candidates: nobody can win, so the next round starts early.
TEST(SplitVote, IsDetectedAndRetriedEarly) {
  Lone node = candidate(3);
  const Instant due = *node.raft->next_deadline();
  node.receive(2, 2, chose(2));
  EXPECT_EQ(node.count<SplitVote>(), 0u) << "node 3 may still vote for either";
  EXPECT_EQ(node.raft->next_deadline(), due);
  node.receive(3, 2, chose(3));
  EXPECT_EQ(node.count<SplitVote>(), 1u);
  EXPECT_LT(*node.raft->next_deadline(), node.now + 500ms);
  EXPECT_LT(*node.raft->next_deadline(), due);
}

// mission: 1.9  Another candidate has a majority: there is no reason to retry early, its heartbeat will arrive.
TEST(SplitVote, LostElectionIsNotSplitVote) {
  Lone node = candidate(3);
  const Instant due = *node.raft->next_deadline();
  node.receive(2, 2, chose(2));
  node.receive(3, 2, chose(2));
  EXPECT_EQ(node.count<SplitVote>(), 0u);
  EXPECT_EQ(node.raft->next_deadline(), due);
}

// mission: 1.9  A voter that refuses without naming a choice may still vote for another candidate.
TEST(SplitVote, RefusalWithoutChoiceLeavesElectionOpen) {
  Lone node = candidate(3);
  node.receive(2, 2, VoteReply{.refusal = Refusal::log_behind});
  node.receive(3, 2, chose(3));
  EXPECT_EQ(node.count<SplitVote>(), 0u) << "node 2 may still vote for node 3";
}

// mission: 1.9  Five voters, with two, two and one vote: reported once, whatever arrives afterwards.
TEST(SplitVote, IsReportedOnce) {
  Lone node = candidate(5);
  node.receive(2, 2, VoteReply{.granted = true});
  node.receive(3, 2, chose(3));
  node.receive(4, 2, chose(3));
  EXPECT_EQ(node.count<SplitVote>(), 0u) << "only node 5 can still make node 3 the winner";
  node.receive(5, 2, chose(5));
  node.receive(5, 2, chose(5));
  EXPECT_EQ(node.count<SplitVote>(), 1u);
}

TEST(SplitVote, CanBeDisabled) {
  Lone node = candidate(3, false);
  const Instant due = *node.raft->next_deadline();
  node.receive(2, 2, chose(2));
  node.receive(3, 2, chose(3));
  EXPECT_EQ(node.count<SplitVote>(), 0u);
  EXPECT_EQ(node.raft->next_deadline(), due);
}

// scenario: E-05  All nodes campaign at once, again and again: with detection a leader is elected sooner.
TEST(SplitVote, DetectionElectsLeaderSooner) {
  std::array<Duration, 2> taken{};
  for (const bool detection : {false, true}) {
    for (std::uint64_t seed = 0; seed < 40; ++seed) {
      Group group(5, [&](RaftOptions& o) {
        o.pre_vote = false;
        o.split_vote_detection = detection;
        o.seed = seed * 100 + o.id.value();
      });
      for (std::uint64_t id : {1, 2, 3, 4, 5})
        group.fire(id, Timer::election);
      const Instant begun = group.now;
      const auto led = [&] {
        return std::ranges::any_of(group.nodes,
                                   [](const auto& n) { return n.second.raft->role() == RoleName::leader; });
      };
      group.settle();
      while (!led())
        group.run(10ms);
      taken[detection ? 1 : 0] += group.now - begun;
    }
  }
  EXPECT_LT(2 * taken[1], taken[0]) << taken[1].count() << " ns with, " << taken[0].count() << " ns without";
}

}  // namespace
}  // namespace keel::test
