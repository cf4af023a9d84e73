#include "job_test.hpp"

namespace keel::test {
namespace {

class SnapshotShelfTest : public JobTest {
 protected:
  SnapshotShelf& shelf() { return jobs().shelf; }
  void begin(const Numbers& snapshots) {
    start({.last = 9, .applied = 9, .snapshots = snapshots});
    apply(9);
  }
  void fail_read(std::uint64_t index, ErrorCode code) {
    shelf().read(Index(index), 0, 10, [](const Result<Bytes>&) {});
    store.reads.back().done(failure(code));
  }
  Numbers removed() {
    Numbers indexes;
    for (const auto& each : store.drops)
      indexes.push_back(each.index.value());
    return indexes;
  }
  std::uint64_t base_after_dropping() {
    shelf().drop_old();
    return raft().log().base().index.value();
  }
  // Node 3 has read the snapshot at 3 a while ago, and has the log up to `match`.
  void lead_with_peer_at(std::uint64_t match, const Numbers& snapshots = {3, 5, 7}) {
    log.space.bytes = 7000;
    log.space.left = 2 * log.space.bytes;
    start({.last = 70, .applied = 70, .snapshots = snapshots, .base = 3});
    apply(70);
    lead();
    shelf().mark_served(Index(3));
    pass(5s);
    hear(AppendReply{.accepted = true, .index = Index(match), .hint = {}}, 3);
  }
};

TEST_F(SnapshotShelfTest, KeepsTheNewestTwoAndTheLogAfterTheOlder) {
  begin({3, 5, 7});
  shelf().drop_old();
  EXPECT_EQ(stored(), (Numbers{5, 7}));
  EXPECT_EQ(raft().log().base().index.value(), 5u);
}

TEST_F(SnapshotShelfTest, DropsAnUnreadableSnapshotRatherThanAnOlderOne) {
  begin({3, 5, 7});
  fail_read(5, ErrorCode::io);
  shelf().drop_old();
  EXPECT_EQ(stored(), (Numbers{3, 7}));
}

TEST_F(SnapshotShelfTest, KeepsAnUnreadableSnapshotThatIsOneOfTwo) {
  begin({5, 7});
  fail_read(5, ErrorCode::io);
  shelf().drop_old();
  EXPECT_EQ(stored(), (Numbers{5, 7}));
}

TEST_F(SnapshotShelfTest, DropsTheOldestWhenSpaceIsShortEvenIfItIsInUse) {
  begin({3, 5, 7});
  fail_read(5, ErrorCode::io);
  shelf().mark_served(Index(3));
  log.space.bytes = log.space.left + 1;
  shelf().drop_old();
  EXPECT_EQ(stored(), (Numbers{5, 7}));
}

TEST_F(SnapshotShelfTest, ALogIsHalfFullByTheLargerOfItsTwoEstimates) {
  EXPECT_FALSE(is_half_full({.first = {}, .last = {}, .bytes = 10, .free_bytes = 11, .left = 0}));
  EXPECT_FALSE(is_half_full({.first = {}, .last = {}, .bytes = 10, .free_bytes = 5, .left = 11}));
  EXPECT_TRUE(is_half_full({.first = {}, .last = {}, .bytes = 10, .free_bytes = 5, .left = 9}));
}

TEST_F(SnapshotShelfTest, ASnapshotStaysForAWhileAfterItWasRead) {
  begin({3, 5, 7});
  shelf().read_for_caller(Index(3), 0, 10, [](const Result<Bytes>&) {});
  pass(3s);
  shelf().drop_old();
  EXPECT_EQ(stored(), (Numbers{3, 5, 7}));
  pass(1s);
  shelf().drop_old();
  EXPECT_EQ(stored(), (Numbers{5, 7}));
}

TEST_F(SnapshotShelfTest, OnlyTheEntriesThatALiveReceiverLacksStayWhileItCatchesUp) {
  lead_with_peer_at(4);
  EXPECT_EQ(base_after_dropping(), 4u);
  EXPECT_EQ(stored(), (Numbers{5, 7}));
  pass(1s);
  EXPECT_EQ(base_after_dropping(), 5u);
}

TEST_F(SnapshotShelfTest, AReceiverKeepsMoreOfTheLogThanTheBoundOnlyWhileItCatchesUp) {
  options.max_held_log_bytes = 1;
  lead_with_peer_at(3, {3, 20, 30});
  EXPECT_EQ(base_after_dropping(), 3u);
  shelf().add(snapshot(40));
  EXPECT_EQ(base_after_dropping(), 3u);
  shelf().add(snapshot(70));
  EXPECT_EQ(base_after_dropping(), 40u);
}

TEST_F(SnapshotShelfTest, NothingStaysForAPeerThatHasNotInstalledTheSnapshot) {
  lead_with_peer_at(2);
  EXPECT_EQ(base_after_dropping(), 5u);
}

TEST_F(SnapshotShelfTest, NothingStaysForAPeerThatHasPassedTheNext) {
  lead_with_peer_at(5);
  EXPECT_EQ(base_after_dropping(), 5u);
}

TEST_F(SnapshotShelfTest, SendsTheNewestReadableSnapshotThatIsOfUse) {
  begin({3, 5, 7});
  fail_read(7, ErrorCode::io);
  EXPECT_EQ(shelf().best_to_send().base.position.index.value(), 5u);
  EXPECT_EQ(shelf().best_to_send(Index(6)).base.position.index.value(), 7u);
  fail_read(5, ErrorCode::io);
  fail_read(3, ErrorCode::io);
  EXPECT_EQ(shelf().best_to_send().base.position.index.value(), 7u);
}

TEST_F(SnapshotShelfTest, AnUnreadableSnapshotIsReportedOnceAndAgainWhenItIsDamaged) {
  begin({5});
  fail_read(5, ErrorCode::io);
  fail_read(5, ErrorCode::io);
  EXPECT_EQ(told<SnapshotFailed>(), 1);
  fail_read(5, ErrorCode::corrupt);
  EXPECT_EQ(told<SnapshotFailed>(), 2);
  EXPECT_TRUE(stored().empty());
}

TEST_F(SnapshotShelfTest, AFailureOfASnapshotThatWasDroppedMeanwhileDoesNotCount) {
  begin({5, 7});
  shelf().drop(Index(5));
  fail_read(5, ErrorCode::not_found);
  shelf().mark_unloadable(Index(5));
  EXPECT_TRUE(shelf().has_readable());
  EXPECT_EQ(told<SnapshotFailed>(), 0);
}

TEST_F(SnapshotShelfTest, ADroppedSnapshotLeavesNoMarks) {
  begin({5, 7});
  shelf().mark_unloadable(Index(5));
  shelf().drop(Index(5));
  EXPECT_TRUE(shelf().has_readable());
  EXPECT_TRUE(shelf().unloadable().empty());
}

TEST_F(SnapshotShelfTest, SnapshotsAreKeptInOrderOfTheirIndexes) {
  begin({7});
  shelf().add(snapshot(5));
  EXPECT_EQ(stored(), (Numbers{5, 7}));
}

TEST_F(SnapshotShelfTest, ASaveThatCompletesTwiceDoesNotEndTheNextOne) {
  begin({});
  Answers<SnapshotInfo> first;
  shelf().save(SnapshotShelf::Origin::machine, snapshot(5).base, {}, first.take());
  store.saves[0].done(snapshot(5));
  shelf().save(SnapshotShelf::Origin::peer, snapshot(7).base, {}, {});
  store.saves[0].done(snapshot(5));
  EXPECT_TRUE(first.succeeded());
  EXPECT_TRUE(shelf().is_receiving());
}

TEST_F(SnapshotShelfTest, ACallerIsAnsweredOnceIfTheStoreAnswersTwice) {
  begin({5});
  Answers<Bytes> caller;
  shelf().read_for_caller(Index(5), 0, 10, caller.take());
  store.reads[0].done(Bytes(10));
  store.reads[0].done(Bytes(10));
  settle();
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(SnapshotShelfTest, ACallerIsAnsweredOnceIfTheNodeFailsFirst) {
  begin({5});
  Answers<Bytes> before;
  Answers<Bytes> after;
  shelf().read_for_caller(Index(5), 0, 10, before.take());
  fail_node();
  store.reads[0].done(Bytes(10));
  shelf().read_for_caller(Index(5), 0, 10, after.take());
  settle();
  EXPECT_TRUE(before.failed(ErrorCode::failed));
  EXPECT_TRUE(after.failed(ErrorCode::failed));
}

TEST_F(SnapshotShelfTest, ACallerGetsNoSnapshotOfAStateThatDiffers) {
  begin({5});
  jobs().state.stop_as_different(Index(4));
  Answers<Bytes> caller;
  shelf().read_for_caller(Index(5), 0, 10, caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::failed));
}

TEST_F(SnapshotShelfTest, CompactsPastAnEntryOnlyWithAReadableSnapshotThatTheReplayHasReached) {
  start({.last = 9, .applied = 9, .snapshots = {3, 5, 7}});
  apply(6);
  fail_read(5, ErrorCode::io);
  EXPECT_FALSE(shelf().compact_past(Index(4)));
  apply(7);
  EXPECT_TRUE(shelf().compact_past(Index(4)));
  EXPECT_EQ(stored(), Numbers{7});
}

TEST_F(SnapshotShelfTest, RemovesOnlySnapshotsWhoseStateExistsElsewhere) {
  begin({3, 7});
  shelf().drop(Index(3));
  shelf().drop(Index(7));
  shelf().remove_obsolete(Index(6));
  EXPECT_EQ(removed(), Numbers{3});
}

TEST_F(SnapshotShelfTest, MakesWayOnlyByRemovingASnapshotThatWasGivenUp) {
  begin({3, 7});
  shelf().drop(Index(7));
  shelf().make_way_for(Index(3));
  shelf().make_way_for(Index(7));
  EXPECT_EQ(removed(), Numbers{7});
}

TEST_F(SnapshotShelfTest, ASnapshotThatIsBeingRemovedIsNotRemovedAgain) {
  begin({});
  shelf().remove_from_store(Index(3));
  shelf().drop(Index(3));
  shelf().remove_obsolete(Index(9));
  shelf().retry_removal();
  EXPECT_EQ(removed(), Numbers{3});
  EXPECT_FALSE(shelf().next_removal());
}

TEST_F(SnapshotShelfTest, ASnapshotThatIsGoneCountsAsRemoved) {
  begin({});
  shelf().remove_from_store(Index(3));
  store.drops[0].done(failure(ErrorCode::not_found));
  EXPECT_FALSE(shelf().is_being_removed(Index(3)));
}

TEST_F(SnapshotShelfTest, ASecondCompletionOfARemovalDoesNotRemoveANewSnapshot) {
  begin({});
  shelf().remove_from_store(Index(3));
  store.drops[0].done({});
  shelf().add(snapshot(3));
  store.drops[0].done(failure(ErrorCode::io));
  pass(2s);
  shelf().retry_removal();
  EXPECT_EQ(removed(), Numbers{3});
}

TEST_F(SnapshotShelfTest, ARemovalIsRetriedAtItsOwnDeadlineAndReportedOnce) {
  begin({});
  shelf().remove_from_store(Index(3));
  store.drops[0].done(failure(ErrorCode::io));
  ASSERT_TRUE(works_after(jobs().snapshotter, 1s, [&] { return store.drops.size() == 2; }));
  store.drops[1].done(failure(ErrorCode::io));
  EXPECT_EQ(told<SnapshotFailed>(), 1);
}

TEST_F(SnapshotShelfTest, ACallerGetsNoSnapshotThatWasGivenUp) {
  begin({5});
  shelf().drop(Index(5));
  Answers<Bytes> caller;
  shelf().read_for_caller(Index(5), 0, 10, caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::not_found));
}

}  // namespace
}  // namespace keel::test
