#include "job_test.hpp"
#include "node/identity/founding_number.hpp"

namespace keel::test {
namespace {

class SnapshotterTest : public JobTest {
 protected:
  Snapshotter& snapshotter() { return jobs().snapshotter; }
  void begin(const Numbers& snapshots = {}) {
    start({.last = 9, .applied = 6, .snapshots = snapshots});
    apply(6);
  }
  // Whether a save begins in this turn.
  bool saves() {
    const std::size_t before = store.saves.size();
    run(snapshotter());
    return store.saves.size() > before;
  }
  bool saves_for_caller() {
    snapshotter().take(caller.take());
    return saves();
  }
  void fail_save(ErrorCode code) {
    store.saves.back().done(failure(code));
    settle();
  }
  void always_wants_one() {
    options.snapshot_policy = [](const SnapshotSituation&) { return true; };
  }

  Answers<Index> caller;
};

TEST_F(SnapshotterTest, AMachineThatIsAheadOfTheReplayIsNotSavedUnderAnEarlierIndex) {
  always_wants_one();
  start({.last = 9, .applied = 6});
  apply(4);
  EXPECT_FALSE(saves());
  apply(6);
  ASSERT_TRUE(saves());
  EXPECT_EQ(store.saves[0].base.position.index.value(), 6u);
}

TEST_F(SnapshotterTest, ACallerWaitsForAllThatTheMachineHas) {
  start({.last = 9, .applied = 6, .snapshots = {4}});
  apply(4);
  EXPECT_FALSE(saves_for_caller());
  EXPECT_TRUE(caller.none());
  EXPECT_EQ(raft().commit().value(), 6u);
  apply();
  ASSERT_TRUE(saves());
  finish_save();
  EXPECT_FALSE(saves());
  ASSERT_TRUE(caller.succeeded());
  EXPECT_EQ(caller.all[0]->value(), 6u);
}

TEST_F(SnapshotterTest, TheFirstSnapshotHasTheLevelThatTheClusterWasFoundedWith) {
  options.start = Start::new_cluster;
  notes.founding = make_founding(1, format_with_directories);
  start({.last = 2});
  apply(2);
  EXPECT_FALSE(saves_for_caller());
  raise_level();
  EXPECT_FALSE(saves());
  EXPECT_TRUE(caller.none());
  apply(3);
  ASSERT_TRUE(saves());
  EXPECT_EQ(store.saves[0].base.configuration->format_level, format_with_directories);
}

TEST_F(SnapshotterTest, ACallerDoesNotWaitForAFoundingThatHasLostItsLeader) {
  options.start = Start::new_cluster;
  notes.founding = make_founding(1, format_with_directories);
  start({.last = 2});
  apply(2);
  raft().expire(Timer::election);
  EXPECT_FALSE(saves_for_caller());
  EXPECT_TRUE(caller.failed(ErrorCode::no_leader));
}

TEST_F(SnapshotterTest, WarnsOnceOfAMachineWithoutSnapshotsWhenTheFirstIsDue) {
  options.snapshot_log_bytes = 400;
  start({.last = 20});
  jobs().snapshot_set.set_unsupported();
  apply(2);
  run(snapshotter());
  EXPECT_EQ(told<OptionsWarning>(), 0);
  apply(20);
  run(snapshotter());
  run(snapshotter());
  EXPECT_EQ(told<OptionsWarning>(), 1);
}

TEST_F(SnapshotterTest, WithoutACallerTheMachineCommitsNothing) {
  start({.last = 9, .applied = 6});
  EXPECT_FALSE(saves());
  EXPECT_EQ(raft().commit().value(), 0u);
}

TEST_F(SnapshotterTest, AMachineProvesNoCommitInALogThatHasLostEntries) {
  start({.last = 9, .applied = 6, .acknowledged = {Term(2), Index(12)}});
  EXPECT_FALSE(saves_for_caller());
  EXPECT_EQ(raft().commit().value(), 0u);
}

TEST_F(SnapshotterTest, AMachineProvesNoCommitInALogWhoseEndIsInDoubt) {
  start({.last = 9, .applied = 6, .end = LogEnd::torn});
  EXPECT_FALSE(saves_for_caller());
  EXPECT_EQ(raft().commit().value(), 0u);
}

TEST_F(SnapshotterTest, AMachineProvesNoCommitOfAnEntryThatIsNotDurable) {
  start({.last = 5, .applied = 6});
  holds_writes = true;
  append();
  EXPECT_FALSE(saves_for_caller());
  EXPECT_EQ(raft().commit().value(), 0u);
}

TEST_F(SnapshotterTest, WaitsUntilTheReplayAfterAnOlderSnapshotHasCaughtUp) {
  always_wants_one();
  begin();
  jobs().applier.hold();
  jobs().state.restored(snapshot(4).base);
  EXPECT_FALSE(saves());
  apply();
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, WaitsForTheBatchInProgress) {
  begin();
  machine.is_slow = true;
  apply(7);
  EXPECT_FALSE(saves_for_caller());
  machine.batches[0](Replies(1));
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, WaitsWhileADigestReadsTheMachinesSnapshot) {
  begin();
  machine.has_digest = false;
  jobs().digester.begin(Index(6), 2, true);
  EXPECT_FALSE(saves_for_caller());
  jobs().digester.abandon();
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, WaitsWhileTheStoreReceivesASnapshot) {
  begin();
  jobs().snapshot_set.save(SnapshotSet::Origin::peer, snapshot(20).base, {}, {});
  EXPECT_FALSE(saves_for_caller());
}

TEST_F(SnapshotterTest, WaitsWhileTheStoreRemovesASnapshotAtTheSameIndex) {
  begin();
  jobs().snapshot_set.remove_from_store(Index(6));
  EXPECT_FALSE(saves_for_caller());
  store.drops[0].done({});
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, SavesNoStateThatIsBeingReplaced) {
  begin();
  jobs().restorer.install(snapshot(8));
  EXPECT_FALSE(saves_for_caller());
}

TEST_F(SnapshotterTest, SavesNoStateOfAMachineThatHasFailed) {
  always_wants_one();
  begin();
  fail_machine();
  EXPECT_FALSE(saves_for_caller());
  EXPECT_TRUE(caller.failed(ErrorCode::failed));
}

TEST_F(SnapshotterTest, ANodeThatHasFailedRefusesCallers) {
  begin();
  fail_node();
  snapshotter().take(caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::failed));
}

TEST_F(SnapshotterTest, AMachineWithoutSnapshotsIsAskedOnce) {
  always_wants_one();
  begin();
  machine.snapshot_error = ErrorCode::unsupported;
  EXPECT_FALSE(saves());
  machine.snapshot_error.reset();
  pass(1min);
  EXPECT_FALSE(saves());
  EXPECT_EQ(told<SnapshotFailed>(), 0);
}

TEST_F(SnapshotterTest, AFailureIsRetriedAtItsOwnDeadline) {
  always_wants_one();
  begin();
  machine.snapshot_error = ErrorCode::io;
  EXPECT_FALSE(saves());
  machine.snapshot_error.reset();
  EXPECT_TRUE(works_after(snapshotter(), 10s, [&] { return store.saves.size() == 1; }));
}

TEST_F(SnapshotterTest, ACallerNeedNotWaitForTheRetry) {
  always_wants_one();
  begin();
  ASSERT_TRUE(saves());
  fail_save(ErrorCode::io);
  EXPECT_FALSE(saves());
  EXPECT_TRUE(saves_for_caller());
}

TEST_F(SnapshotterTest, ASaveInProgressDoesNotAnswerALaterCaller) {
  always_wants_one();
  begin();
  ASSERT_TRUE(saves());
  apply(8);
  EXPECT_FALSE(saves_for_caller());
  finish_save();
  EXPECT_TRUE(saves());
  EXPECT_TRUE(caller.none());
}

TEST_F(SnapshotterTest, ASaveThatCompletesTwiceGivesOneSnapshot) {
  begin();
  ASSERT_TRUE(saves_for_caller());
  finish_save();
  finish_save();
  EXPECT_EQ(stored(), Numbers{6});
}

TEST_F(SnapshotterTest, APieceThatTheMachineDeliversTwiceIsStoredOnce) {
  begin();
  ASSERT_TRUE(saves_for_caller());
  Answers<Bytes> pieces;
  store.saves[0].source->read(10, pieces.take());
  machine.pieces[0](Bytes(10));
  machine.pieces[0](Bytes(10));
  EXPECT_TRUE(pieces.succeeded());
}

TEST_F(SnapshotterTest, AnAbandonedSaveEndsAtItsNextReadAndIsNoFailure) {
  begin();
  ASSERT_TRUE(saves_for_caller());
  snapshotter().abandon_save();
  Answers<Bytes> pieces;
  store.saves[0].source->read(10, pieces.take());
  EXPECT_TRUE(pieces.failed(ErrorCode::stopping));
  fail_save(ErrorCode::stopping);
  EXPECT_EQ(told<SnapshotFailed>(), 0);
  EXPECT_TRUE(caller.none());
}

TEST_F(SnapshotterTest, AfterAnAbandonedSaveTheNextOfferFindsTheStoreFree) {
  always_wants_one();
  begin();
  ASSERT_TRUE(saves());
  snapshotter().abandon_save();
  fail_save(ErrorCode::stopping);
  EXPECT_TRUE(works_after(snapshotter(), 1s, [&] { return store.saves.size() == 2; }));
}

TEST_F(SnapshotterTest, SavesForAPeerOnceTheWantedEntryIsApplied) {
  begin();
  snapshotter().want(Index(8));
  EXPECT_FALSE(saves());
  apply(8);
  ASSERT_TRUE(saves());
  finish_save();
  apply(9);
  EXPECT_FALSE(saves());
}

TEST_F(SnapshotterTest, SavesOnceASkippedCommandIsAppliedAndDropsIt) {
  begin();
  snapshotter().command_skipped(Index(8));
  EXPECT_FALSE(saves());
  apply(8);
  ASSERT_TRUE(saves());
  finish_save();
  apply(9);
  EXPECT_FALSE(saves());
  EXPECT_EQ(raft().log().base().index.value(), 8u);
}

TEST_F(SnapshotterTest, SavesOnceAnUnreadableEntryIsAppliedAndDropsIt) {
  begin();
  jobs().repair.entry_unreadable(Index(8), error_of(ErrorCode::io));
  EXPECT_FALSE(saves());
  apply(8);
  ASSERT_TRUE(saves());
  finish_save();
  EXPECT_FALSE(saves());
  EXPECT_FALSE(jobs().repair.unreadable_from());
}

TEST_F(SnapshotterTest, ACompactedLogNeedsASnapshot) {
  start({.last = 9, .applied = 6, .base = 4});
  apply(6);
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, AnUnreadableSnapshotIsReplaced) {
  begin({4});
  EXPECT_FALSE(saves());
  jobs().snapshot_set.mark_unloadable(Index(4));
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, ADroppedSnapshotStaysInTheStoreUntilTheMachineHasItsState) {
  start({.last = 9, .applied = 6, .snapshots = {5, 8}});
  jobs().snapshot_set.drop(Index(5));
  jobs().snapshot_set.drop(Index(8));
  EXPECT_FALSE(saves());
  ASSERT_EQ(store.drops.size(), 1u);
  EXPECT_EQ(store.drops[0].index.value(), 5u);
}

TEST_F(SnapshotterTest, ADroppedSnapshotStaysInTheStoreWhileTheStateIsLost) {
  begin({5});
  jobs().snapshot_set.drop(Index(5));
  jobs().state.lose();
  EXPECT_FALSE(saves());
  EXPECT_TRUE(store.drops.empty());
}

TEST_F(SnapshotterTest, ADroppedSnapshotStaysInTheStoreIfTheMachineHasFailed) {
  begin({5});
  jobs().snapshot_set.drop(Index(5));
  fail_machine();
  EXPECT_FALSE(saves());
  EXPECT_TRUE(store.drops.empty());
}

TEST_F(SnapshotterTest, AFailedRemovalEndsOnlyCallersWhoNeedItsPlace) {
  begin();
  EXPECT_FALSE(snapshotter().removal_failed(Index(6), error_of(ErrorCode::io)));
  jobs().snapshot_set.remove_from_store(Index(6));
  EXPECT_FALSE(saves_for_caller());
  EXPECT_FALSE(snapshotter().removal_failed(Index(5), error_of(ErrorCode::io)));
  store.drops[0].done(failure(ErrorCode::io));
  EXPECT_EQ(told<SnapshotFailed>(), 1);
  EXPECT_TRUE(caller.failed(ErrorCode::io));
}

TEST_F(SnapshotterTest, LackOfSpaceIsReportedFromTheSecondAttemptOnAndThenRarely) {
  begin();
  const Error full = error_of(ErrorCode::overloaded);
  EXPECT_TRUE(snapshotter().did_not_fit(full, true) == now());
  EXPECT_EQ(told<SnapshotFailed>(), 0);
  EXPECT_TRUE(snapshotter().did_not_fit(full, true) > now());
  EXPECT_TRUE(snapshotter().did_not_fit(full, true) > now());
  EXPECT_EQ(told<SnapshotFailed>(), 1);
}

TEST_F(SnapshotterTest, TheLogMustOutgrowBothTheThresholdAndTheState) {
  options.snapshot_log_bytes = 1;
  begin({4});
  apply(7);
  EXPECT_FALSE(saves());
  apply(8);
  EXPECT_TRUE(saves());
}

// The state has 100 bytes, so a snapshot is worth its cost from entry 8 on.
class GrowingLogTest : public SnapshotterTest {
 protected:
  GrowingLogTest() {
    options.snapshot_log_bytes = 1;
    options.snapshot_log_ratio = 4;
    options.min_free_bytes = 0;
  }
  bool saves_when_worth_it(std::uint64_t left = 1u << 30) {
    start({.last = 20, .applied = 6, .snapshots = {3, 4}});
    log.space = {.first = {}, .last = {}, .bytes = 1000, .free_bytes = left / 2, .left = left};
    apply(8);
    return saves();
  }
};

TEST_F(GrowingLogTest, WaitsForSeveralTimesTheState) {
  EXPECT_FALSE(saves_when_worth_it());
  for (std::uint64_t index = 9; jobs().state.log_bytes() < 4 * snapshot_bytes; ++index) {
    ASSERT_FALSE(saves());
    apply(index);
  }
  EXPECT_TRUE(saves());
}

TEST_F(GrowingLogTest, KeepsToAThresholdThatTheUserHasSet) {
  options.snapshot_log_ratio = 0;
  EXPECT_TRUE(saves_when_worth_it());
}

TEST_F(GrowingLogTest, ALogInMemoryDoesNotGrow) { EXPECT_TRUE(saves_when_worth_it(~std::uint64_t{0})); }

TEST_F(GrowingLogTest, StopsAtAFifthOfTheSpace) {
  EXPECT_FALSE(saves_when_worth_it(4000));
  --log.space.left;
  pass(options.raft.heartbeat_interval);
  EXPECT_TRUE(saves());
}

TEST_F(GrowingLogTest, StopsWhenTheReplayWouldTakeTenSecondsMore) {
  EXPECT_FALSE(saves_when_worth_it());
  machine.is_slow = true;
  for (const std::uint64_t index : {9u, 10u}) {
    pass(1min);
    EXPECT_FALSE(saves());
    apply(index);
    pass(5s);
    machine.batches.back()(Replies(1));
  }
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, AnIntervalOfZeroNeverRunsOut) {
  options.snapshot_interval = {};
  begin();
  EXPECT_FALSE(saves());
}

TEST_F(SnapshotterTest, AHalfFullLogIsSavedEarlyIfThatFreesAnEighth) {
  options.snapshot_log_bytes = 640;
  options.min_free_bytes = 0;
  begin({3, 4});
  log.space = {.first = {}, .last = {}, .bytes = 800, .free_bytes = 100, .left = 199};
  apply(7);
  EXPECT_FALSE(saves());
  apply(8);
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, ASecondSnapshotIsSavedBeforeTheLogTakesItsSpace) {
  options.snapshot_log_bytes = 640;
  options.min_free_bytes = 0;
  begin({4});
  apply(7);
  log.space = {.first = {}, .last = {}, .free_bytes = 200, .left = 0};
  EXPECT_FALSE(saves());
  log.space = {.first = {}, .last = {}, .free_bytes = 100, .left = 200};
  pass(options.raft.heartbeat_interval);
  EXPECT_FALSE(saves());
  log.space.left = 199;
  pass(options.raft.heartbeat_interval);
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, ThePolicyNeverSeesANegativeAge) {
  Duration age = 1s;
  options.snapshot_policy = [&](const SnapshotSituation& situation) {
    age = situation.age;
    return false;
  };
  begin();
  SnapshotInfo later = snapshot(4);
  later.base.time = WallTime(1h);
  jobs().snapshot_set.add(later);
  EXPECT_FALSE(saves());
  EXPECT_TRUE(age == Duration());
}

TEST_F(SnapshotterTest, ALogThatRefusesEntriesGetsASnapshot) {
  begin();
  jobs().room.log_refused(now());
  EXPECT_TRUE(saves());
}

TEST_F(SnapshotterTest, AFewEntriesAreNotWorthASnapshotInAHalfFullLog) {
  options.min_free_bytes = 0;
  begin({3, 4});
  log.space = {.first = {}, .last = {}, .bytes = 800, .free_bytes = 100, .left = 199};
  apply(9);
  EXPECT_FALSE(saves());
}

TEST_F(SnapshotterTest, ACallerWaitsForTheFirstSnapshotEvenIfNothingIsApplied) {
  start();
  EXPECT_FALSE(saves_for_caller());
  EXPECT_TRUE(caller.none());
}

TEST_F(SnapshotterTest, ASaveInProgressAnswersItsCallerAlthoughTheMachineHasFailedSince) {
  begin();
  ASSERT_TRUE(saves_for_caller());
  fail_machine();
  finish_save();
  EXPECT_FALSE(saves());
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(SnapshotterTest, ACallerWaitsWhileTheMachineIsBehindALogThatWasReplaced) {
  begin();
  ASSERT_TRUE(raft().install(snapshot(20).base));
  jobs().restorer.install(snapshot(20));
  jobs().applier.skip_to(Index(20));
  EXPECT_FALSE(saves_for_caller());
  EXPECT_TRUE(caller.none());
}

}  // namespace
}  // namespace keel::test
