#include "job_test.hpp"

namespace keel::test {
namespace {

using HealthTest = JobTest;

TEST_F(HealthTest, ANodeLoadsUntilItsReplayHasReachedTheCommittedEntriesItStartedWith) {
  start({.last = 9, .applied = 8});
  EXPECT_TRUE(jobs().health.fitness() == Fitness::fit);
  commit(6);
  EXPECT_TRUE(jobs().health.fitness() == Fitness::loading);
  apply(9);
  append();
  commit(10);
  EXPECT_TRUE(jobs().health.fitness() == Fitness::fit);
}

TEST_F(HealthTest, ANodeLoadsWhileItLacksTheTime) {
  knows_time = false;
  start();
  EXPECT_TRUE(jobs().health.fitness() == Fitness::loading);
  lead();
  EXPECT_TRUE(jobs().health.why_not_ready());
}

TEST_F(HealthTest, ANodeLoadsWhileAnEntryThatItsReplayNeedsLacksData) {
  start({.last = 9, .applied = 8, .has_gate = true});
  apply(4);
  user_gate.lack(6, 6);
  EXPECT_FALSE(jobs().gate.may_apply(entry(6)));
  EXPECT_TRUE(jobs().health.fitness() == Fitness::loading);
}

TEST_F(HealthTest, ANodeWhoseDiskHangsIsBroken) {
  start();
  holds_writes = true;
  append();
  pass(5s);
  EXPECT_TRUE(jobs().health.fitness() == Fitness::broken);
}

TEST_F(HealthTest, ANodeWithoutASnapshotStoreLacksNoSnapshot) {
  start({.last = 9, .applied = 9, .base = 4, .has_store = false});
  EXPECT_TRUE(jobs().health.fitness() == Fitness::fit);
}

TEST_F(HealthTest, GivesTheReasonApartFromItsCauses) {
  options.internal.why_unreachable = [] { return "cannot reach max_machine_stall; or node 3"; };
  start();
  EXPECT_EQ(jobs().health.readiness(), Readiness::no_leader);
  EXPECT_EQ(node->why_no_leader(), options.internal.why_unreachable());
  EXPECT_EQ(jobs().health.why_not_ready(),
            (Error{ErrorCode::no_leader, "no leader known; " + options.internal.why_unreachable()}));
  holds_writes = true;
  append();
  EXPECT_EQ(node->why_no_leader(), "");
  pass(5s);
  EXPECT_EQ(jobs().health.readiness(), Readiness::disk_stalled);
}

TEST_F(HealthTest, ALearnerNeedsNoGate) {
  start();
  jobs().gate.observe(from(2, GatedPeers::announcement()));
  configure([](Configuration& next) { next.members[0].role = MemberRole::learner; });
  EXPECT_TRUE(jobs().health.fitness() == Fitness::fit);
}

TEST_F(HealthTest, AFollowerThatHasCaughtUpIsNotReadyWhileAnythingElseIsMissing) {
  start();
  apply(1);
  jobs().catch_up.leader_committed(Index(1), true, now());
  jobs().catch_up.update(raft());
  const auto is_ready = [&] { return !jobs().health.why_not_ready(); };
  EXPECT_FALSE(is_ready()) << "the leader has not shown that it knows this start";
  PeerMessage knowing = from(raft().leader().value());
  const Sender own = jobs().metadata.peers().sender_to(knowing.from);
  knowing.sender.peer = own.incarnation;
  knowing.sender.peer_run = own.run;
  jobs().metadata.edit().peers[knowing.from] = {knowing.sender.incarnation, knowing.sender.run, {}};
  ASSERT_TRUE(jobs().identity.admits(knowing, nullptr));
  EXPECT_TRUE(is_ready());
  jobs().outbox.pause();
  EXPECT_FALSE(is_ready());
  EXPECT_EQ(jobs().health.readiness(), Readiness::waiting_for_disk);
  jobs().outbox.resume();
  jobs().metadata.edit().joining = true;
  EXPECT_FALSE(is_ready());
  EXPECT_EQ(jobs().health.readiness(), Readiness::joining);
  jobs().metadata.edit().joining = false;
  jobs().snapshot_set.save(SnapshotSet::Origin::peer, snapshot(9).base, {}, [](const Result<SnapshotInfo>&) {});
  EXPECT_FALSE(is_ready());
  EXPECT_EQ(jobs().health.readiness(), Readiness::receiving_snapshot);
  finish_save();
  configure([](Configuration& next) { next.members.erase(next.members.begin()); });
  EXPECT_FALSE(is_ready());
  EXPECT_EQ(jobs().health.readiness(), Readiness::not_member);
}

TEST_F(HealthTest, ALeaderIsNotReadyWhileItWouldRefuseACommand) {
  start();
  const auto is_ready = [&] { return !jobs().health.why_not_ready(); };
  win_election();
  EXPECT_FALSE(is_ready());
  acknowledge(2);
  apply();
  EXPECT_TRUE(is_ready());
  log.space.free_bytes = 0;
  settle();
  jobs().space.check_free_bytes();
  EXPECT_FALSE(is_ready());
  log.space.free_bytes = options.min_free_bytes;
  jobs().gate.observe(from(2, GatedPeers::announcement()));
  settle();
  EXPECT_FALSE(is_ready());
  PeerMessage restarted = from(2);
  ++restarted.sender.run.count;
  jobs().gate.observe(restarted);
  EXPECT_TRUE(is_ready());
  jobs().state.lose();
  EXPECT_FALSE(is_ready());
}

TEST_F(HealthTest, ALeaderIsNotReadyDuringTheFounding) {
  options.start = Start::new_cluster;
  start();
  lead();
  EXPECT_TRUE(jobs().health.why_not_ready());
}

TEST_F(HealthTest, WhatANodeDroppedAsFollowerDoesNotStopItAsLeader) {
  start();
  log.space.free_bytes = 0;
  Message request{GroupId(), NodeId(2), NodeId(1), Term(2), AppendRequest{{}, {}, {entry(2)}}};
  EXPECT_FALSE(jobs().space.admits(request));
  EXPECT_NE(jobs().health.readiness_to_apply(), Readiness::ready);
  lead();
  EXPECT_EQ(jobs().health.readiness_to_apply(), Readiness::ready);
}

TEST_F(HealthTest, AFollowerIsNotReadyFromTheMomentThatItLosesItsLeader) {
  start();
  apply(1);
  jobs().catch_up.leader_committed(Index(1), true, now());
  jobs().catch_up.update(raft());
  raft().expire(Timer::election);
  EXPECT_TRUE(jobs().health.why_not_ready());
}

}  // namespace
}  // namespace keel::test
