#include "job_test.hpp"

namespace keel::test {
namespace {

class InboxTest : public JobTest {
 protected:
  void SetUp() override {
    for (const std::uint64_t id : {2, 3})
      notes.peers[NodeId(id)] = {Incarnation(10 * id), {1, 1}, {}};
    start({.last = 6, .has_gate = true});
  }
  void receive(PeerMessage message) {
    jobs().inbox.receive(std::move(message), {});
    settle();
  }
};

TEST_F(InboxTest, LearnsTheFoundingOnlyFromALeaderThatItAdmits) {
  commit(1);
  PeerMessage follower = from(3);
  PeerMessage stranger = from(2);
  follower.sender.founding = stranger.sender.founding = 5;
  stranger.sender.cluster = ClusterId(1);
  receive(follower);
  receive(stranger);
  EXPECT_EQ(jobs().metadata.notes().founding, 0u);
}

TEST_F(InboxTest, ADeposedLeaderSetsNoGoal) {
  const PeerMessage old = protocol(2, AppendRequest{});
  follow(3, 3);
  receive(old);
  jobs().catch_up.update(raft());
  EXPECT_FALSE(jobs().catch_up.is_caught_up());
}

TEST_F(InboxTest, ARequestForAnEntryDoesNotReachTheGate) {
  receive(from(2, DataRequest{.offset = 3, .name = {}}));
  EXPECT_TRUE(user_gate.reads.empty());
}

TEST_F(InboxTest, WhileAnUncommittedEntryIsDamagedOnlyAppendsAreDropped) {
  jobs().repair.entry_unreadable(Index(5), error_of(ErrorCode::corrupt));
  receive(protocol(2, AppendRequest{raft().log().last(), {}, {entry(7)}}));
  receive(protocol(2, Heartbeat{.commit = Index(3)}));
  EXPECT_EQ(last(), 6u);
  EXPECT_EQ(raft().commit().value(), 3u);
}

TEST_F(InboxTest, AFullFollowerDoesNotAnswerTheRequestThatItDrops) {
  log.space.free_bytes = 0;
  receive(protocol(2, AppendRequest{raft().log().last(), {}, {entry(7)}}));
  EXPECT_TRUE(sent<Message>().empty());
}

TEST_F(InboxTest, KeepsNoReportsOfNonMembers) {
  receive(protocol(9, HeartbeatReply{}));
  EXPECT_TRUE(jobs().hand_over.peer_fitness().empty());
}

TEST_F(InboxTest, ANodeThatHasFailedCountsNoMessage) {
  fail_node();
  PeerMessage message = from(2);
  message.to = NodeId(9);
  receive(message);
  EXPECT_EQ(rejected(RejectReason::not_for_us), 0u);
}

TEST_F(InboxTest, AnIntroductionThatAsksForNothingCausesNoTurn) {
  node->take_wake();
  receive(from(2));
  EXPECT_FALSE(node->take_wake());
}

TEST_F(InboxTest, OnlyTheIntroductionOfAMemberWakesALeader) {
  lead();
  raft().sleep();
  ASSERT_TRUE(raft().is_asleep());
  receive(from(9, Introduction{.wants_answer = true}));
  EXPECT_TRUE(raft().is_asleep());
  EXPECT_EQ(receivers_of<Introduction>(), Numbers{9});
  receive(from(3, Introduction{.wants_answer = true}));
  EXPECT_FALSE(raft().is_asleep());
}

TEST_F(InboxTest, WithoutLeasesRaftsTimeStandsStillWithinATurn) {
  const Instant before = now();
  executor.advance(10ms);
  receive(protocol(2, Heartbeat{}));
  EXPECT_TRUE(raft().now() == before);
}

TEST_F(InboxTest, AppendsWithoutAReplyPathShareOneWrite) {
  for (const std::uint64_t index : {7, 8})
    jobs().inbox.receive(protocol(2, AppendRequest{raft().log().last(), {}, {entry(index)}}), {});
  settle();
  EXPECT_EQ(log.writes.back().batch.entries.size(), 2u);
}

}  // namespace
}  // namespace keel::test
