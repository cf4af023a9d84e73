#include "job_test.hpp"

namespace keel::test {
namespace {

class SnapshotSetTest : public JobTest {
 protected:
  SnapshotSet& snapshot_set() { return jobs().snapshot_set; }
  void begin(const Numbers& snapshots) {
    start({.last = 9, .applied = 9, .snapshots = snapshots});
    apply(9);
  }
  void fail_read(std::uint64_t index, ErrorCode code) {
    snapshot_set().read(Index(index), 0, 10, [](const Result<Bytes>&) {});
    store.reads.back().done(failure(code));
  }
  Numbers removed() {
    Numbers indexes;
    for (const auto& each : store.drops)
      indexes.push_back(each.index.value());
    return indexes;
  }
  std::uint64_t base_after_dropping() {
    snapshot_set().drop_old();
    return raft().log().base().index.value();
  }
  // Node 3 has read the snapshot at 3 a while ago, and has the log up to `match`.
  void lead_with_peer_at(std::uint64_t match, const Numbers& snapshots = {3, 5, 7}) {
    log.space.bytes = 7000;
    log.space.left = 2 * log.space.bytes;
    start({.last = 70, .applied = 70, .snapshots = snapshots, .base = 3});
    apply(70);
    lead();
    snapshot_set().mark_served(Index(3), NodeId(3));
    pass(5s);
    hear(AppendReply{.accepted = true, .index = Index(match), .hint = {}}, 3);
  }
};

TEST_F(SnapshotSetTest, KeepsTheNewestTwoAndTheLogAfterTheOlder) {
  begin({3, 5, 7});
  snapshot_set().drop_old();
  EXPECT_EQ(stored(), (Numbers{5, 7}));
  EXPECT_EQ(raft().log().base().index.value(), 5u);
}

TEST_F(SnapshotSetTest, DropsAnUnreadableSnapshotRatherThanAnOlderOne) {
  begin({3, 5, 7});
  fail_read(5, ErrorCode::io);
  snapshot_set().drop_old();
  EXPECT_EQ(stored(), (Numbers{3, 7}));
}

TEST_F(SnapshotSetTest, KeepsAnUnreadableSnapshotThatIsOneOfTwo) {
  begin({5, 7});
  fail_read(5, ErrorCode::io);
  snapshot_set().drop_old();
  EXPECT_EQ(stored(), (Numbers{5, 7}));
}

TEST_F(SnapshotSetTest, DropsTheOldestWhenSpaceIsShortEvenIfItIsInUse) {
  begin({3, 5, 7});
  fail_read(5, ErrorCode::io);
  snapshot_set().mark_served(Index(3), NodeId(3));
  log.space.bytes = log.space.left + 1;
  snapshot_set().drop_old();
  EXPECT_EQ(stored(), (Numbers{5, 7}));
}

TEST_F(SnapshotSetTest, ALogIsHalfFullByTheLargerOfItsTwoEstimates) {
  EXPECT_EQ(pressure_on({.first = {}, .last = {}, .bytes = 10, .free_bytes = 11, .left = 0}), Pressure::low);
  EXPECT_EQ(pressure_on({.first = {}, .last = {}, .bytes = 10, .free_bytes = 5, .left = 11}), Pressure::low);
  EXPECT_EQ(pressure_on({.first = {}, .last = {}, .bytes = 10, .free_bytes = 5, .left = 9}), Pressure::high);
}

TEST_F(SnapshotSetTest, ASnapshotStaysForAWhileAfterItWasRead) {
  begin({3, 5, 7});
  snapshot_set().read_for_caller(Index(3), 0, 10, [](const Result<Bytes>&) {});
  pass(3s);
  snapshot_set().drop_old();
  EXPECT_EQ(stored(), (Numbers{3, 5, 7}));
  pass(1s);
  snapshot_set().drop_old();
  EXPECT_EQ(stored(), (Numbers{5, 7}));
}

TEST_F(SnapshotSetTest, ASnapshotThatWasInUseGoesAlthoughNoFurtherOneIsTaken) {
  begin({3, 5, 7});
  snapshot_set().mark_served(Index(3), NodeId(3));
  EXPECT_EQ(base_after_dropping(), 3u);
  EXPECT_EQ(snapshot_set().next_removal(), now() + 4s);
  pass(4s);
  snapshot_set().compact_held();
  EXPECT_EQ(stored(), (Numbers{5, 7}));
  EXPECT_EQ(raft().log().base().index.value(), 5u);
}

TEST_F(SnapshotSetTest, OnlyTheEntriesThatALiveReceiverLacksStayWhileItCatchesUp) {
  lead_with_peer_at(4);
  EXPECT_EQ(base_after_dropping(), 4u);
  EXPECT_EQ(stored(), (Numbers{5, 7}));
  pass(5s);
  snapshot_set().compact_held();
  EXPECT_EQ(raft().log().base().index.value(), 5u);
}

TEST_F(SnapshotSetTest, AReceiverKeepsMoreOfTheLogThanTheBoundOnlyWhileItCatchesUp) {
  options.max_held_log_bytes = 1;
  lead_with_peer_at(3, {3, 20, 30});
  EXPECT_EQ(base_after_dropping(), 3u);
  snapshot_set().add(snapshot(40));
  EXPECT_EQ(base_after_dropping(), 3u);
  for (int commands = 0; commands < 70; ++commands)
    ASSERT_TRUE(raft().propose(EntryKind::command, Payload::with_size(0)));
  settle();
  acknowledge(2);
  snapshot_set().add(snapshot(70));
  EXPECT_EQ(base_after_dropping(), 40u);
}

TEST_F(SnapshotSetTest, NothingStaysForAPeerThatHasNotInstalledTheSnapshot) {
  lead_with_peer_at(2);
  EXPECT_EQ(base_after_dropping(), 5u);
}

TEST_F(SnapshotSetTest, NothingStaysForAPeerThatHasPassedTheNext) {
  lead_with_peer_at(5);
  EXPECT_EQ(base_after_dropping(), 5u);
}

TEST_F(SnapshotSetTest, SendsTheNewestReadableSnapshotThatIsOfUse) {
  begin({3, 5, 7});
  fail_read(7, ErrorCode::io);
  EXPECT_EQ(snapshot_set().best_to_send().base.position.index.value(), 5u);
  EXPECT_EQ(snapshot_set().best_to_send(Index(6)).base.position.index.value(), 7u);
  fail_read(5, ErrorCode::io);
  fail_read(3, ErrorCode::io);
  EXPECT_EQ(snapshot_set().best_to_send().base.position.index.value(), 7u);
}

TEST_F(SnapshotSetTest, AnUnreadableSnapshotIsReportedOnceAndAgainWhenItIsDamaged) {
  begin({5});
  fail_read(5, ErrorCode::io);
  fail_read(5, ErrorCode::io);
  EXPECT_EQ(told<SnapshotFailed>(), 1);
  fail_read(5, ErrorCode::corrupt);
  EXPECT_EQ(told<SnapshotFailed>(), 2);
  EXPECT_TRUE(stored().empty());
}

TEST_F(SnapshotSetTest, AFailureOfASnapshotThatWasDroppedMeanwhileDoesNotCount) {
  begin({5, 7});
  snapshot_set().drop(Index(5));
  fail_read(5, ErrorCode::not_found);
  snapshot_set().mark_unloadable(Index(5));
  EXPECT_TRUE(snapshot_set().has_readable());
  EXPECT_EQ(told<SnapshotFailed>(), 0);
}

TEST_F(SnapshotSetTest, ADroppedSnapshotLeavesNoMarks) {
  begin({5, 7});
  snapshot_set().mark_unloadable(Index(5));
  snapshot_set().drop(Index(5));
  EXPECT_TRUE(snapshot_set().has_readable());
  EXPECT_TRUE(snapshot_set().unloadable().empty());
}

TEST_F(SnapshotSetTest, SnapshotsAreKeptInOrderOfTheirIndexes) {
  begin({7});
  snapshot_set().add(snapshot(5));
  EXPECT_EQ(stored(), (Numbers{5, 7}));
}

TEST_F(SnapshotSetTest, ASaveThatCompletesTwiceDoesNotEndTheNextOne) {
  begin({});
  Answers<SnapshotInfo> first;
  snapshot_set().save(SnapshotSet::Origin::machine, snapshot(5).base, {}, first.take());
  store.saves[0].done(snapshot(5));
  snapshot_set().save(SnapshotSet::Origin::peer, snapshot(7).base, {}, {});
  store.saves[0].done(snapshot(5));
  EXPECT_TRUE(first.succeeded());
  EXPECT_TRUE(snapshot_set().is_receiving());
}

TEST_F(SnapshotSetTest, ACallerIsAnsweredOnceIfTheStoreAnswersTwice) {
  begin({5});
  Answers<Bytes> caller;
  snapshot_set().read_for_caller(Index(5), 0, 10, caller.take());
  store.reads[0].done(Bytes(10));
  store.reads[0].done(Bytes(10));
  settle();
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(SnapshotSetTest, ACallerIsAnsweredOnceIfTheNodeFailsFirst) {
  begin({5});
  Answers<Bytes> before;
  Answers<Bytes> after;
  snapshot_set().read_for_caller(Index(5), 0, 10, before.take());
  fail_node();
  store.reads[0].done(Bytes(10));
  snapshot_set().read_for_caller(Index(5), 0, 10, after.take());
  settle();
  EXPECT_TRUE(before.failed(ErrorCode::failed));
  EXPECT_TRUE(after.failed(ErrorCode::failed));
}

TEST_F(SnapshotSetTest, ACallerGetsNoSnapshotOfAStateThatDiffers) {
  begin({5});
  jobs().state.stop_as_different(Index(4));
  Answers<Bytes> caller;
  snapshot_set().read_for_caller(Index(5), 0, 10, caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::failed));
}

TEST_F(SnapshotSetTest, CompactsPastAnEntryOnlyWithAReadableSnapshotThatTheReplayHasReached) {
  start({.last = 9, .applied = 9, .snapshots = {3, 5, 7}});
  apply(6);
  fail_read(5, ErrorCode::io);
  EXPECT_FALSE(snapshot_set().compact_past(Index(4)));
  apply(7);
  EXPECT_TRUE(snapshot_set().compact_past(Index(4)));
  EXPECT_EQ(stored(), Numbers{7});
}

TEST_F(SnapshotSetTest, RemovesOnlySnapshotsWhoseStateExistsElsewhere) {
  begin({3, 7});
  snapshot_set().drop(Index(3));
  snapshot_set().drop(Index(7));
  snapshot_set().remove_obsolete(Index(6));
  EXPECT_EQ(removed(), Numbers{3});
}

TEST_F(SnapshotSetTest, MakesWayOnlyByRemovingASnapshotThatWasGivenUp) {
  begin({3, 7});
  snapshot_set().drop(Index(7));
  snapshot_set().make_way_for(Index(3));
  snapshot_set().make_way_for(Index(7));
  EXPECT_EQ(removed(), Numbers{7});
}

TEST_F(SnapshotSetTest, ASnapshotThatIsBeingRemovedIsNotRemovedAgain) {
  begin({});
  snapshot_set().remove_from_store(Index(3));
  snapshot_set().drop(Index(3));
  snapshot_set().remove_obsolete(Index(9));
  snapshot_set().retry_removal();
  EXPECT_EQ(removed(), Numbers{3});
  EXPECT_FALSE(snapshot_set().next_removal());
}

TEST_F(SnapshotSetTest, ASnapshotThatIsGoneCountsAsRemoved) {
  begin({});
  snapshot_set().remove_from_store(Index(3));
  store.drops[0].done(failure(ErrorCode::not_found));
  EXPECT_FALSE(snapshot_set().is_being_removed(Index(3)));
}

TEST_F(SnapshotSetTest, ASecondCompletionOfARemovalDoesNotRemoveANewSnapshot) {
  begin({});
  snapshot_set().remove_from_store(Index(3));
  store.drops[0].done({});
  snapshot_set().add(snapshot(3));
  store.drops[0].done(failure(ErrorCode::io));
  pass(2s);
  snapshot_set().retry_removal();
  EXPECT_EQ(removed(), Numbers{3});
}

TEST_F(SnapshotSetTest, ARemovalIsRetriedAtItsOwnDeadlineAndReportedOnce) {
  begin({});
  snapshot_set().remove_from_store(Index(3));
  store.drops[0].done(failure(ErrorCode::io));
  ASSERT_TRUE(works_after(jobs().snapshotter, 1s, [&] { return store.drops.size() == 2; }));
  store.drops[1].done(failure(ErrorCode::io));
  EXPECT_EQ(told<SnapshotFailed>(), 1);
}

TEST_F(SnapshotSetTest, ACallerGetsNoSnapshotThatWasGivenUp) {
  begin({5});
  snapshot_set().drop(Index(5));
  Answers<Bytes> caller;
  snapshot_set().read_for_caller(Index(5), 0, 10, caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::not_found));
}

}  // namespace
}  // namespace keel::test
