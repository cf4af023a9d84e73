// Elections that do not wait for the timeout: the leader's process has ended, or seems to have.
#include <gtest/gtest.h>

#include "group.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

// Node 1 leads. The election timeout is 1 s.
class FastFailover : public testing::Test {
 protected:
  void begin(Genesis genesis, const std::function<void(RaftOptions&)>& adjust = {}) {
    group_.emplace(std::move(genesis), adjust);
    group_->elect(1);
    group_->fire(1, Timer::heartbeat);
    group_->settle();
    term_ = group_->raft(1).term();
  }
  static Genesis three(Member second = {.id = NodeId(2)}) {
    return make_genesis("test", {{.id = NodeId(1)}, std::move(second), {.id = NodeId(3)}});
  }
  void alarm(std::uint64_t id) {
    group_->raft(id).peer_stopped(NodeId(1));
    group_->pump(NodeId(id));
  }
  void kill_leader() {
    group_->crash(1);
    alarm(2);
    alarm(3);
  }
  // The leader of a later term after this time; 0 if there is none.
  std::uint64_t new_leader_after(Duration time, const Group::Lost& lost = {}) {
    for (; time > Duration(); time -= 1ms) {
      group_->advance(1ms);
      group_->settle(lost);
    }
    return group_->raft(3).term() > term_ ? group_->raft(3).leader().value() : 0;
  }

  std::optional<Group> group_;
  Term term_;
};

TEST_F(FastFailover, ADeadLeaderIsReplacedInOneTerm) {
  begin(three());
  kill_leader();
  EXPECT_EQ(new_leader_after(15ms), 2u);
  EXPECT_EQ(group_->raft(3).term(), term_.next());
}

TEST_F(FastFailover, AHigherPriorityComesFirst) {
  begin(three({.id = NodeId(2), .priority = 1}));
  kill_leader();
  EXPECT_EQ(new_leader_after(15ms), 3u);
}

TEST_F(FastFailover, AWitnessOnlyVotes) {
  begin(three({.id = NodeId(2), .role = MemberRole::witness}));
  kill_leader();
  EXPECT_EQ(new_leader_after(15ms), 3u);
}

TEST_F(FastFailover, AMemberThatDelaysItsCampaignsOnlyVotes) {
  begin(three());
  group_->raft(2).delay_campaign(group_->now + 3s);
  kill_leader();
  EXPECT_EQ(new_leader_after(40ms), 3u);
}

TEST_F(FastFailover, TheOnlyOneThatCanWinTriesAgainIfTheOtherNoticesLate) {
  begin(three());
  ASSERT_TRUE(group_->raft(1).propose(EntryKind::command, Payload::with_size(1)));
  group_->pump(NodeId(1));
  group_->settle([](const Message& message) { return message.to == NodeId(3); });
  group_->crash(1);
  alarm(2);
  ASSERT_EQ(new_leader_after(30ms), 0u);
  alarm(3);
  EXPECT_EQ(new_leader_after(70ms), 2u);
}

TEST_F(FastFailover, AFalseAlarmDeposesNoLeaderThatOthersHearEvenWithoutPreVote) {
  begin(three(), [](RaftOptions& options) { options.pre_vote = options.check_quorum = options.stickiness = false; });
  alarm(2);
  const auto from_leader = [](const Message& message) { return message.from == NodeId(1) && message.to == NodeId(2); };
  EXPECT_EQ(new_leader_after(900ms, from_leader), 0u);
  EXPECT_EQ(group_->raft(2).term(), term_);
  EXPECT_EQ(new_leader_after(200ms), 0u);
  EXPECT_EQ(group_->raft(2).leader(), NodeId(1));
}

TEST_F(FastFailover, AnAlarmAboutAnotherFollowerChangesNothing) {
  begin(three());
  const Raft before = group_->raft(2);
  group_->raft(2).peer_stopped(NodeId(3));
  EXPECT_TRUE(group_->raft(2) == before);
}

// hazard: H37  A proxy closes all connections of a leader that runs, and still answers reads.
TEST_F(FastFailover, NeverShortensALease) {
  Genesis genesis = three();
  genesis.configuration.settings.lease = 500ms;
  begin(std::move(genesis));
  ASSERT_TRUE(group_->raft(1).lease_index(group_->now));
  alarm(2);
  alarm(3);
  const auto of_leader = [](const Message& message) { return message.from == NodeId(1) || message.to == NodeId(1); };
  EXPECT_EQ(new_leader_after(500ms, of_leader), 0u);
  EXPECT_FALSE(group_->raft(1).lease_index(group_->now));
  EXPECT_EQ(new_leader_after(15ms, of_leader), 2u);
}

TEST_F(FastFailover, ASoleVoterWaitsOnlyForItsPromise) {
  Genesis genesis = make_genesis("test", {{.id = NodeId(1)}});
  genesis.configuration.settings.lease = 200ms;
  begin(std::move(genesis));
  group_->crash(1);
  group_->restart(1);
  group_->fire(1, Timer::election);
  group_->advance(199ms);
  EXPECT_EQ(group_->raft(1).role(), RoleName::follower);
  group_->advance(1ms);
  EXPECT_EQ(group_->raft(1).role(), RoleName::leader);
}

}  // namespace
}  // namespace keel::test
