#include "job_test.hpp"

namespace keel::test {
namespace {

using MachineStateTest = JobTest;

TEST_F(MachineStateTest, StopsOnceAndKeepsTheFirstReason) {
  start();
  fail_machine();
  jobs().state.stop_as_failed(Index(2), error_of(ErrorCode::io));
  EXPECT_EQ(told<MachineFailed>(), 1);
  jobs().state.stop_as_different(Index(5));
  jobs().state.stop_as_different(Index(6));
  EXPECT_EQ(jobs().metadata.notes().differs_at.value(), 5u);
}

TEST_F(MachineStateTest, ANodeThatHasFailedReportsNoFailureOfItsMachine) {
  start();
  fail_node();
  fail_machine();
  EXPECT_EQ(told<MachineFailed>(), 0);
}

TEST_F(MachineStateTest, AnOlderSnapshotSetsBackNeitherTheTimeNorWhatRaftKnows) {
  start({.last = 9, .applied = 9});
  apply(9);
  SnapshotInfo newer = snapshot(6);
  newer.base.time = WallTime(5h);
  for (const SnapshotInfo& each : {newer, snapshot(4)}) {
    jobs().applier.hold();
    jobs().state.restored(each.base);
  }
  jobs().state.report_to_raft();
  EXPECT_EQ(jobs().state.reported().value(), 9u);
  EXPECT_TRUE(jobs().state.log_time() == WallTime(5h));
}

TEST_F(MachineStateTest, RaftLearnsOnlyHowFarTheReplayHasCome) {
  start({.last = 9, .applied = 8});
  apply(4);
  EXPECT_EQ(raft().last_applied().value(), 4u);
}

TEST_F(MachineStateTest, ASaveThatEndsAfterARestoreCoversNoMoreThanWasApplied) {
  start();
  jobs().state.snapshot_covers(100);
  EXPECT_EQ(jobs().state.log_bytes(), 0u);
}

TEST_F(MachineStateTest, ASaveCoversOnlyWhatWasAppliedBeforeIt) {
  start({.last = 3, .applied = 1});
  apply(2);
  const std::uint64_t covered = jobs().state.log_bytes();
  apply(3);
  jobs().state.snapshot_covers(covered);
  EXPECT_EQ(jobs().state.log_bytes(), covered);
}

TEST_F(MachineStateTest, TheReplayAfterAnOlderSnapshotNeedsNoConfigurationThatRaftHasForgotten) {
  start({.last = 6, .applied = 6});
  raise_level();
  apply(7);
  jobs().applier.hold();
  jobs().state.restored(snapshot(4).base);
  apply();
  EXPECT_EQ(machine.seen, (Numbers{5, 6}));
}

TEST_F(MachineStateTest, CallersAreToldWhetherTheMachineHasFailedOrDiffers) {
  start();
  fail_machine();
  EXPECT_TRUE(jobs().state.why_stopped().message.contains("has failed"));
  EXPECT_EQ(jobs().health.readiness_to_apply(), Readiness::machine_failed);
  jobs().state.stop_as_different(Index(1));
  EXPECT_TRUE(jobs().state.why_stopped().message.contains("differs"));
  EXPECT_EQ(jobs().health.readiness_to_apply(), Readiness::state_differs);
}

}  // namespace
}  // namespace keel::test
