// A leader that spaces its heartbeats, with the timeouts of a host's groups.
#include <gtest/gtest.h>

#include "keel/raft/random.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

class SpacedHeartbeats : public testing::Test {
 protected:
  void begin(Duration lease = {}, Duration timeout = 1s) {
    node_.emplace(std::vector<std::uint64_t>(), HardState{Term(1), nobody}, [timeout](RaftOptions& options) {
      options.election_timeout = timeout;
      options.heartbeat_interval = timeout / 4;
    });
    answer(node_->lead());
    if (lease > Duration()) {
      ASSERT_TRUE(raft().change_members({}, std::nullopt, {.settings = ClusterSettings{.lease = lease}}));
      answer(node_->turn());
    }
    raft().space_heartbeats();
    raft().defer_commit_notices(true);
    pass(timeout / 4);
    heartbeats_ = 0;
    longest_silence_ = {};
  }
  void write() {
    ASSERT_TRUE(node_->propose("a"));
    answer(node_->turn());
  }
  void pass(Duration time) {
    for (const Instant end = node_->now + time; node_->now < end;) {
      answer(node_->advance(10ms));
      longest_silence_ = std::max(longest_silence_, node_->now - told_at_);
      const Index applied = std::get<Leader>(raft().role_state()).peers.front().commit_sent;
      if (applied == raft().commit()) knew_all_at_ = node_->now;
    }
  }
  // Nodes 2 and 3 answer at once, unless they are silent.
  void answer(const std::vector<Message>& messages) {
    for (const Message& message : messages) {
      const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
      const auto* append = std::get_if<AppendRequest>(&message.body);
      if (message.to == NodeId(2)) {
        told_at_ = node_->now;
        heartbeats_ += heartbeat != nullptr ? 1 : 0;
        if (append != nullptr && append->commit == raft().commit()) knew_all_at_ = node_->now;
      }
      if (message.to.value() > last_to_answer_) continue;
      const auto reply = [&](MessageBody body) {
        answer(node_->receive(message.to.value(), message.term.value(), std::move(body)));
      };
      if (heartbeat != nullptr && heartbeat->round != 0) reply(HeartbeatReply{.round = heartbeat->round});
      if (append != nullptr) reply(holds(append->previous.index.value() + append->entries.size()));
    }
  }
  void write_each(Duration pause, int count) {
    for (; count > 0; --count) {
      write();
      pass(pause);
    }
  }
  Raft& raft() { return node_->raft.value(); }

  std::optional<Lone> node_;
  std::uint64_t last_to_answer_ = 3;
  std::size_t heartbeats_ = 0;  // to node 2, as are the next three
  Instant told_at_;
  Instant knew_all_at_;
  Duration longest_silence_{};
};

TEST_F(SpacedHeartbeats, AreLeftToAppendsThatComeSlowerThanTheInterval) {
  begin();
  write_each(320ms, 50);
  EXPECT_GE(heartbeats_, 10u) << "their replies report clocks and fitness";
  EXPECT_LE(heartbeats_, 17u) << "the interval alone gives 64";
}

TEST_F(SpacedHeartbeats, LeaveNoCommitAndNoPeerWaitingForMoreThanOnePause) {
  begin();
  Random random(1);
  for (int count = 0; count < 2000; ++count) {
    write();
    for (auto steps = random.below(std::uint64_t{1} << random.below(std::uint64_t{8})); steps > 0; --steps) {
      pass(10ms);
      ASSERT_LT(node_->now - knew_all_at_, 400ms) << count;
    }
  }
  EXPECT_EQ(longest_silence_, 390ms);
}

TEST_F(SpacedHeartbeats, ComeAtTheUsualIntervalWhileAPeerIsSilent) {
  begin();
  last_to_answer_ = 2;
  write_each(320ms, 2);
  heartbeats_ = 0;
  write_each(320ms, 25);
  EXPECT_EQ(heartbeats_, 32u);
}

TEST_F(SpacedHeartbeats, ComeAtTheUsualIntervalWithLeases) {
  begin(500ms);
  write_each(320ms, 25);
  EXPECT_EQ(heartbeats_, 32u);
}

TEST_F(SpacedHeartbeats, ComeAtTheUsualIntervalWithoutDeferredNotices) {
  begin();
  raft().defer_commit_notices(false);
  pass(400ms);
  heartbeats_ = 0;
  pass(2s);
  EXPECT_EQ(heartbeats_, 8u);
}

TEST_F(SpacedHeartbeats, DoNotMakeALeaderWithALateTimerRefuseCommands) {
  begin();
  node_->advance(700ms);
  EXPECT_TRUE(node_->propose("a"));
}

// At the usual interval, a leader survives a stall of up to 750 ms that begins just before its heartbeat.
TEST_F(SpacedHeartbeats, LetALeaderSurviveTheUsualStall) {
  begin();
  pass(390ms);
  answer(node_->advance(750ms));
  pass(2s);
  EXPECT_EQ(raft().role(), RoleName::leader);
}

TEST_F(SpacedHeartbeats, LetNoLeaderSurviveALongerStall) {
  begin();
  pass(390ms);
  node_->advance(760ms);
  EXPECT_EQ(raft().role(), RoleName::follower);
}

// The peers may still have a timeout of 1 s, because hosts get a new one with a rolling restart.
TEST_F(SpacedHeartbeats, LeaveNoPauseLongerThanTheIntervalWithALongTimeout) {
  begin({}, 3s);
  write_each(1100ms, 10);
  EXPECT_EQ(longest_silence_, 740ms);
  heartbeats_ = 0;
  write_each(500ms, 24);
  EXPECT_LE(heartbeats_, 5u) << "the interval alone gives 16";
}

TEST_F(SpacedHeartbeats, LetALeaderThatIsCutOffNoticeItInTheUsualTime) {
  begin();
  last_to_answer_ = 0;
  pass(750ms);
  EXPECT_EQ(node_->propose("a").error().code, ErrorCode::no_leader);
  node_->advance(250ms);
  EXPECT_EQ(raft().role(), RoleName::follower);
}

}  // namespace
}  // namespace keel::test
