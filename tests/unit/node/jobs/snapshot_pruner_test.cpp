#include "job_test.hpp"

namespace keel::test {
namespace {

class SnapshotPrunerTest : public JobTest {
 protected:
  SnapshotPruner& maker() { return jobs().pruner; }
  void begin(const Numbers& snapshots = {3, 6}) {
    start({.last = 9, .applied = 6, .snapshots = snapshots});
    apply(6);
  }
  // Whether a read of a snapshot begins.
  bool checks() {
    const std::size_t before = store.reads.size();
    jobs().room.want_room();
    maker().make_room_if_needed(true);
    return store.reads.size() > before;
  }
  void end_read(Result<Bytes> bytes) {
    store.reads.back().done(std::move(bytes));
    settle();
  }
};

TEST_F(SnapshotPrunerTest, DropsOlderSnapshotsOnlyAfterItHasReadTheNewestThrough) {
  begin();
  ASSERT_TRUE(checks());
  EXPECT_FALSE(checks());
  EXPECT_FALSE(maker().next_deadline());
  end_read(Bytes(100));
  EXPECT_EQ(stored(), (Numbers{3, 6}));
  EXPECT_TRUE(maker().next_deadline() == now());
  ASSERT_TRUE(checks());
  EXPECT_EQ(store.reads[1].offset, 100u);
  end_read(Bytes());
  EXPECT_EQ(stored(), Numbers{6});
  EXPECT_EQ(raft().log().base().index.value(), 6u);
}

TEST_F(SnapshotPrunerTest, SavingGoesOnAtItsOwnDeadlineWhenTheStoresHaveRemovedTheirFiles) {
  begin();
  apply(7);
  ASSERT_TRUE(checks());
  end_read(Bytes());
  jobs().snapshotter.want(Index(7));
  EXPECT_TRUE(works_after(jobs().snapshotter, 100ms, [&] { return store.saves.size() == 1; }));
}

TEST_F(SnapshotPrunerTest, KeepsOlderSnapshotsIfTheNewestCannotBeRead) {
  begin();
  ASSERT_TRUE(checks());
  end_read(failure(ErrorCode::io));
  EXPECT_EQ(stored(), (Numbers{3, 6}));
  EXPECT_FALSE(jobs().room.wants_room());
}

TEST_F(SnapshotPrunerTest, ASnapshotThatWasReadThroughIsReadableAgain) {
  begin();
  ASSERT_TRUE(checks());
  end_read(failure(ErrorCode::io));
  ASSERT_TRUE(checks());
  end_read(Bytes());
  EXPECT_TRUE(jobs().snapshot_set.has_readable());
}

TEST_F(SnapshotPrunerTest, KeepsOlderSnapshotsIfTheNewestWasDroppedDuringTheCheck) {
  begin();
  ASSERT_TRUE(checks());
  jobs().snapshot_set.drop(Index(6));
  end_read(Bytes());
  EXPECT_EQ(stored(), Numbers{3});
}

TEST_F(SnapshotPrunerTest, KeepsTheLogThatTheReplayStillNeeds) {
  start({.last = 9, .applied = 6, .snapshots = {3, 6}});
  ASSERT_TRUE(checks());
  EXPECT_EQ(raft().commit().value(), 6u);
  end_read(Bytes());
  EXPECT_EQ(stored(), (Numbers{3, 6}));
  EXPECT_TRUE(node->runs());
}

TEST_F(SnapshotPrunerTest, ANewerSnapshotIsCheckedFromItsBeginning) {
  begin({3, 5});
  ASSERT_TRUE(checks());
  end_read(Bytes(50));
  jobs().snapshot_set.add(snapshot(6));
  ASSERT_TRUE(checks());
  EXPECT_EQ(store.reads[1].offset, 0u);
}

TEST_F(SnapshotPrunerTest, APieceThatIsDeliveredTwiceIsCountedOnce) {
  begin();
  ASSERT_TRUE(checks());
  end_read(Bytes(50));
  end_read(Bytes(50));
  ASSERT_TRUE(checks());
  EXPECT_EQ(store.reads[1].offset, 50u);
}

TEST_F(SnapshotPrunerTest, DoesNotRelyOnASnapshotThatTheMachineCouldNotLoad) {
  begin();
  jobs().snapshot_set.mark_unloadable(Index(6));
  EXPECT_FALSE(checks());
}

TEST_F(SnapshotPrunerTest, DoesNotRelyOnASnapshotThatTheLogDoesNotReach) {
  begin({3, 20});
  EXPECT_FALSE(checks());
  EXPECT_EQ(last(), 9u);
}

TEST_F(SnapshotPrunerTest, ChecksNothingIfThatWouldFreeNothing) {
  start({.last = 9, .applied = 6, .snapshots = {6}, .base = 6});
  EXPECT_FALSE(checks());
  jobs().snapshot_set.add(snapshot(3));
  EXPECT_TRUE(checks());
}

TEST_F(SnapshotPrunerTest, ASingleSnapshotFreesTheLogBeforeIt) {
  begin({6});
  EXPECT_TRUE(checks());
}

TEST_F(SnapshotPrunerTest, WaitsWhileTheStoreSaves) {
  begin();
  for (const auto origin : {SnapshotSet::Origin::machine, SnapshotSet::Origin::peer}) {
    jobs().snapshot_set.save(origin, snapshot(8).base, {}, {});
    EXPECT_FALSE(checks());
    EXPECT_FALSE(maker().next_deadline());
  }
}

TEST_F(SnapshotPrunerTest, LeavesTheSnapshotsToARestore) {
  begin();
  jobs().restorer.install(snapshot(6));
  EXPECT_FALSE(checks());
}

TEST_F(SnapshotPrunerTest, LeavesTheSnapshotsOfAMachineThatHasFailed) {
  begin();
  fail_machine();
  EXPECT_FALSE(checks());
  EXPECT_FALSE(maker().next_deadline());
}

TEST_F(SnapshotPrunerTest, AFullLogGetsANewSnapshotFirstIfOneCanBeSaved) {
  begin();
  log.space.free_bytes = 0;
  apply(7);
  maker().make_room_if_needed(true);
  EXPECT_TRUE(store.reads.empty());
  maker().make_room_if_needed(false);
  EXPECT_EQ(store.reads.size(), 1u);
}

TEST_F(SnapshotPrunerTest, AFullLogGetsRoomIfOnlyTheMachineIsAheadOfTheNewestSnapshot) {
  start({.last = 9, .applied = 8, .snapshots = {3, 6}});
  log.space.free_bytes = 0;
  apply(6);
  maker().make_room_if_needed(true);
  EXPECT_EQ(store.reads.size(), 1u);
}

TEST_F(SnapshotPrunerTest, ASaveGetsMoreOfTheReserveWhenTheLogRefusesCommands) {
  begin();
  maker().prepare_save();
  EXPECT_GT(store.reserve, options.min_free_bytes);
  (void)jobs().room.did_not_fit(false);
  maker().prepare_save();
  EXPECT_EQ(store.reserve, options.min_free_bytes);
  log.space.free_bytes = options.min_free_bytes - 1;
  settle();
  maker().prepare_save();
  EXPECT_EQ(store.reserve, options.min_free_bytes / 4);
  EXPECT_TRUE(jobs().space.check_command(EntryKind::command, Bytes(1)));
  log.space.free_bytes = options.min_free_bytes;
  settle();
  maker().prepare_save();
  EXPECT_EQ(store.reserve, options.min_free_bytes / 4);
}

TEST_F(SnapshotPrunerTest, SetsSpaceAsideOnlyOnADiskThatAlsoLimitsTheLog) {
  begin({6});
  maker().prepare_save();
  maker().set_space_aside();
  EXPECT_EQ(jobs().room.allowed(jobs().space.free_bytes()), log.space.free_bytes);
  log.space.disk_limits = true;
  maker().set_space_aside();
  EXPECT_EQ(jobs().room.allowed(jobs().space.free_bytes()), log.space.free_bytes - snapshot_bytes / 2);
}

TEST_F(SnapshotPrunerTest, OlderSnapshotsHoldThePlaceOfTheNext) {
  begin({3, 4, 6});
  apply(7);
  log.space.disk_limits = true;
  maker().prepare_save();
  maker().set_space_aside();
  EXPECT_EQ(jobs().room.allowed(jobs().space.free_bytes()), log.space.free_bytes);
}

TEST_F(SnapshotPrunerTest, SetsSpaceAsideForGrowthBeyondThePlaceOfOlderSnapshots) {
  begin({3, 4, 6});
  apply(9);
  log.space.disk_limits = true;
  maker().prepare_save();
  maker().set_space_aside();
  EXPECT_LT(jobs().room.allowed(jobs().space.free_bytes()), log.space.free_bytes);
}

}  // namespace
}  // namespace keel::test
