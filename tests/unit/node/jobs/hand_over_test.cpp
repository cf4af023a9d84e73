#include "job_test.hpp"

namespace keel::test {
namespace {

class HandOverTest : public JobTest {
 protected:
  HandOver& hand_over() { return jobs().hand_over; }
  void begin(std::uint64_t members = 3) {
    start({.last = 4, .applied = 4, .members = members});
    lead();
  }
  void tell(std::uint64_t peer, Fitness fitness) { hand_over().peer_reported(NodeId(peer), fitness); }
  std::uint64_t target() { return raft().status().transferring_to.value(); }

  Answers<void> caller;
};

TEST_F(HandOverTest, ALeaderThatStillLoadsHandsOverAtItsOwnDeadline) {
  begin();
  tell(2, Fitness::fit);
  jobs().state.lose();
  run(hand_over());
  pass(500ms);
  acknowledge(2);
  EXPECT_TRUE(works_after(hand_over(), 500ms, [&] { return target() == 2; }));
}

TEST_F(HandOverTest, AFailedHandOverIsRetriedAtItsOwnDeadline) {
  begin();
  tell(2, Fitness::fit);
  fail_machine();
  run(hand_over());
  ASSERT_EQ(target(), 2u);
  pass(1500ms);
  acknowledge(2);
  EXPECT_TRUE(works_after(hand_over(), 500ms, [&] { return target() == 2; }));
}

TEST_F(HandOverTest, ACallerWaitsForTheNewLeaderUntilItsOwnDeadline) {
  begin();
  hand_over().transfer(NodeId(2), caller.take());
  settle();
  raft().receive(
      {GroupId(), NodeId(2), NodeId(1), Term(4), VoteRequest{.for_transfer = true, .last = raft().log().last()}});
  settle();
  EXPECT_TRUE(works_after(hand_over(), 2s, [&] { return caller.failed(ErrorCode::timed_out); }));
}

TEST_F(HandOverTest, ChoosesTheFittestPeerThatIsAliveAndHasAllCommittedEntries) {
  start({.last = 4, .applied = 4, .members = 7});
  configure([](Configuration& next) { next.members[6].role = MemberRole::learner; });
  raft().expire(Timer::election);
  for (const std::uint64_t peer : {2, 3, 4})
    hear(VoteReply{.granted = true}, peer);
  acknowledge(2);
  pass(1s);
  for (const std::uint64_t peer : {3, 4, 6, 7})
    acknowledge(peer);
  hear(HeartbeatReply{}, 5);
  for (const std::uint64_t peer : {2, 5, 7})
    tell(peer, Fitness::fit);
  tell(3, Fitness::damaged);
  tell(4, Fitness::damaged);
  tell(6, Fitness::full);
  ASSERT_TRUE(raft().propose(EntryKind::command, Payload::with_size(0)));
  settle();
  acknowledge(6);
  fail_machine();
  run(hand_over());
  EXPECT_EQ(target(), 3u);
}

TEST_F(HandOverTest, ChoosesAPeerThatKeepsUpAlthoughItNeverHasAllCommittedEntries) {
  begin();
  for (int round = 0; round < 3; ++round) {
    acknowledge(3);
    pass(100ms);
  }
  ASSERT_TRUE(raft().propose(EntryKind::command, Payload::with_size(0)));
  settle();
  acknowledge(2);
  tell(2, Fitness::broken);
  tell(3, Fitness::fit);
  fail_machine();
  run(hand_over());
  EXPECT_EQ(target(), 3u);
}

TEST_F(HandOverTest, APauseOutlastsTheLeadershipAndDelaysNoOtherReason) {
  begin();
  tell(2, Fitness::fit);
  ASSERT_EQ(hand_over().request(TransferReason::balance, {}), NodeId(2));
  follow(2, 4);
  EXPECT_EQ(hand_over().request(TransferReason::drain, {}), nobody) << "it does not lead";
  lead();
  tell(2, Fitness::fit);
  node->take_wake();
  EXPECT_EQ(hand_over().request(TransferReason::balance, {}), nobody);
  EXPECT_FALSE(node->take_wake());
  EXPECT_EQ(hand_over().request(TransferReason::drain, {}), NodeId(2));
}

TEST_F(HandOverTest, TheWaitForReportsEndsWhileTheLeaderSleeps) {
  begin();
  raft().sleep();
  EXPECT_EQ(hand_over().request(TransferReason::balance, {}), nobody);
  ASSERT_TRUE(raft().is_asleep());
  executor.advance(1s);
  EXPECT_EQ(hand_over().request(TransferReason::balance, {}), NodeId(2));
}

TEST_F(HandOverTest, ADrainAsksForReportsOnce) {
  begin();
  const std::uint64_t before = std::get<Leader>(raft().role_state()).round;
  for (int tick = 0; tick < 2; ++tick) {
    EXPECT_EQ(hand_over().request(TransferReason::drain, {}), nobody);
    EXPECT_EQ(std::get<Leader>(raft().role_state()).round, before + 1);
  }
}

TEST_F(HandOverTest, DoesNotReplaceATransferInProgress) {
  begin();
  tell(2, Fitness::fit);
  hand_over().transfer(NodeId(3), caller.take());
  fail_machine();
  run(hand_over());
  EXPECT_EQ(target(), 3u);
}

TEST_F(HandOverTest, ChoosesTheBestSuccessorUnlessThatIsBroken) {
  begin();
  hand_over().transfer(nobody, caller.take());
  EXPECT_EQ(target(), 2u);
  Answers<void> second;
  tell(2, Fitness::broken);
  hand_over().transfer(nobody, second.take());
  settle();
  EXPECT_TRUE(second.failed(ErrorCode::no_quorum));
}

TEST_F(HandOverTest, ANodeWithoutALeaderRefusesATransfer) {
  start();
  hand_over().transfer(nobody, caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::no_leader));
}

TEST_F(HandOverTest, AfterAFailedWriteOnlyTheRequestToTakeOverLeaves) {
  begin();
  transport.sent.clear();
  raft().expire(Timer::heartbeat);
  hand_over().hand_over_at_once();
  ASSERT_EQ(transport.sent.size(), 1u);
  EXPECT_TRUE(std::holds_alternative<TimeoutNow>(std::get<Message>(transport.sent[0].body).body));
}

TEST_F(HandOverTest, AFollowerThatLoadsStaysAFollowerWithoutADeadline) {
  start();
  jobs().state.lose();
  run(hand_over());
  hand_over().hand_over_at_once();
  EXPECT_FALSE(hand_over().next_deadline());
}

TEST_F(HandOverTest, ALeaderThatHasHandedOverNeedsNoTurnForARetry) {
  begin();
  tell(2, Fitness::fit);
  fail_machine();
  run(hand_over());
  follow(2, 4);
  EXPECT_FALSE(hand_over().next_deadline());
}

TEST_F(HandOverTest, ABrokenLeaderThatHasReportsSendsNoEarlyHeartbeat) {
  begin();
  tell(2, Fitness::broken);
  fail_machine();
  const std::size_t before = sent<Message>().size();
  run(hand_over());
  EXPECT_EQ(sent<Message>().size(), before);
}

}  // namespace
}  // namespace keel::test
