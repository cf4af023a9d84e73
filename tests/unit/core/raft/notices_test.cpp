// A leader that defers its commit notices.
#include <gtest/gtest.h>

#include "lone.hpp"

namespace keel::test {
namespace {

class DeferredNotices : public testing::Test {
 protected:
  DeferredNotices() {
    node.lead();
    acknowledge();
    node.raft->defer_commit_notices(true);
  }

  // Node 2 has the whole log. Returns the leader's messages.
  std::vector<Message> acknowledge() {
    node.turn();
    return node.receive(2, node.raft->term().value(), holds(last().value()));
  }
  [[nodiscard]] Index last() const { return node.raft->log().last().index; }

  Lone node{{}, HardState{Term(1), nobody}};
};

TEST_F(DeferredNotices, LeaveEightCommitsToOneAppend) {
  const Index told = last();
  for (int count = 0; count < 8; ++count) {
    ASSERT_TRUE(node.propose("a"));
    EXPECT_EQ(only<AppendRequest>(node.turn()).commit, told);
    EXPECT_TRUE(all<Heartbeat>(acknowledge()).empty());
  }
  ASSERT_TRUE(node.propose("b"));
  EXPECT_EQ(only<AppendRequest>(node.turn()).commit, told + 8);
}

TEST_F(DeferredNotices, AreSentWhenTheDeferralEnds) {
  ASSERT_TRUE(node.propose("a"));
  acknowledge();
  node.raft->defer_commit_notices(false);
  EXPECT_EQ(only<Heartbeat>(node.turn()).commit, last());
}

TEST_F(DeferredNotices, DoNotDelayEntriesOfOtherKinds) {
  ASSERT_TRUE(node.raft->propose(EntryKind::split, Payload::copy_of({})));
  EXPECT_EQ(only<Heartbeat>(acknowledge()).commit, last());
}

TEST_F(DeferredNotices, DoNotDelayAHastenedCommand) {
  ASSERT_TRUE(node.propose("a"));
  node.raft->hasten_commit_notices();
  EXPECT_EQ(only<Heartbeat>(acknowledge()).commit, last());
  ASSERT_TRUE(node.propose("b"));
  EXPECT_TRUE(all<Heartbeat>(acknowledge()).empty());
}

TEST_F(DeferredNotices, DoNotDelayTheReadOfAFollowerThatLags) {
  const std::uint64_t term = node.raft->term().value();
  node.receive(3, term, holds(last().value()));
  ASSERT_TRUE(node.propose("a"));
  acknowledge();
  const std::uint64_t round = all<Heartbeat>(node.receive(3, term, ReadIndexRequest{7})).at(0).round;
  EXPECT_EQ(only<ReadIndexReply>(node.receive(3, term, HeartbeatReply{.round = round})).index, last());
  EXPECT_EQ(only<Heartbeat>(node.receive(3, term, holds(last().value()))).commit, last());
}

TEST_F(DeferredNotices, EndWithSleep) {
  node.receive(3, node.raft->term().value(), holds(last().value()));
  node.raft->sleep();
  ASSERT_TRUE(node.raft->is_asleep());
  node.raft->wake();
  node.turn();
  ASSERT_TRUE(node.propose("a"));
  EXPECT_EQ(only<Heartbeat>(acknowledge()).commit, last());
}

class SkippedHeartbeats : public DeferredNotices {
 protected:
  // Appends four commands in each of `intervals`. Returns how many rounds of heartbeats were sent meanwhile.
  std::size_t write_for(int intervals, bool third_node_answers = true) {
    std::size_t heartbeats = 0;
    for (int step = 0; step < 4 * intervals; ++step) {
      heartbeats += all<Heartbeat>(node.advance(interval / 4)).size();
      EXPECT_TRUE(node.propose("a"));
      acknowledge();
      if (third_node_answers) node.receive(3, node.raft->term().value(), holds(last().value()));
    }
    return heartbeats / 2;
  }

  const Duration interval = node.options.heartbeat_interval;
};

TEST_F(SkippedHeartbeats, AreThreeOfFour) {
  EXPECT_EQ(write_for(1), 0u);
  EXPECT_EQ(write_for(13), 4u);
}

TEST_F(SkippedHeartbeats, LeaveNoLongerSilence) {
  for (int intervals = 1; intervals <= 4; ++intervals) {
    write_for(intervals);
    EXPECT_EQ(all<Heartbeat>(node.advance(interval)).size(), 2u) << intervals;
  }
}

TEST_F(SkippedHeartbeats, LeaveTheirCommitIndexToTheNextAppend) {
  ASSERT_EQ(write_for(1), 0u);
  EXPECT_EQ(std::get<Leader>(node.raft->role_state()).peers.front().commit_sent, last().previous());
}

TEST_F(SkippedHeartbeats, AreNoneWhileAPeerIsSilent) {
  write_for(2);
  write_for(2, false);
  EXPECT_EQ(write_for(4, false), 4u);
}

TEST_F(SkippedHeartbeats, AreNoneWithoutDeferredNotices) {
  node.raft->defer_commit_notices(false);
  EXPECT_EQ(write_for(4), 4u);
}

}  // namespace
}  // namespace keel::test
