#include "job_test.hpp"

namespace keel::test {
namespace {

class RestorerTest : public JobTest {
 protected:
  Restorer& restorer() { return jobs().restorer; }
  void begin(const AtStart& at = {.last = 9, .snapshots = {3, 6}}) {
    start(at);
    restorer().install(jobs().snapshot_set.stored().back());
    restorer().restore_if_due();
  }
  void end_last(Result<void> result) {
    machine.restores.back().done(std::move(result));
    restorer().restore_if_due();
  }
  void read_piece() { machine.restores.back().source->read(10, pieces.take()); }
  void find_damage() {
    read_piece();
    store.reads.back().done(failure(ErrorCode::corrupt));
    end_last(failure(ErrorCode::corrupt));
  }

  Answers<Bytes> pieces;
};

TEST_F(RestorerTest, RestoresOneSnapshotAtATime) {
  begin();
  restorer().restore_if_due();
  EXPECT_EQ(machine.restores.size(), 1u);
  EXPECT_FALSE(restorer().has_state());
}

TEST_F(RestorerTest, WaitsForTheBatchInProgress) {
  machine.is_slow = true;
  start({.last = 9, .snapshots = {6}});
  apply(2);
  restorer().install(snapshot(6));
  restorer().restore_if_due();
  EXPECT_TRUE(machine.restores.empty());
  machine.batches[0](Replies(1));
  restorer().restore_if_due();
  EXPECT_EQ(machine.restores.size(), 1u);
}

TEST_F(RestorerTest, WaitsForTheWriteThatReplacesTheLogAndNotForAnEarlierOne) {
  start({.last = 9, .snapshots = {6}});
  restorer().install(snapshot(6));
  restorer().log_reset_begins(WriteId(5));
  restorer().written(WriteId(4));
  restorer().restore_if_due();
  EXPECT_TRUE(machine.restores.empty());
  restorer().written(WriteId(5));
  restorer().restore_if_due();
  EXPECT_EQ(machine.restores.size(), 1u);
}

TEST_F(RestorerTest, OlderSnapshotsStayUntilTheNewLogIsDurable) {
  start({.last = 4, .snapshots = {3}});
  holds_writes = true;
  ASSERT_TRUE(raft().install(snapshot(8).base));
  settle();
  EXPECT_EQ(stored(), Numbers{3});
  holds_writes = false;
  settle();
  EXPECT_TRUE(stored().empty());
}

TEST_F(RestorerTest, AMachineThatHasFailedIsNotRestored) {
  start({.last = 9, .snapshots = {6}});
  restorer().install(snapshot(6));
  fail_machine();
  restorer().restore_if_due();
  EXPECT_TRUE(machine.restores.empty());
}

TEST_F(RestorerTest, ADigestInProgressIsGivenUp) {
  machine.has_digest = false;
  start({.last = 9, .snapshots = {6}});
  jobs().digester.begin(Index(2), 2, true);
  restorer().install(snapshot(6));
  restorer().restore_if_due();
  EXPECT_FALSE(jobs().digester.holds_snapshot());
}

TEST_F(RestorerTest, ASecondCompletionIsIgnored) {
  begin();
  end_last({});
  end_last(failure(ErrorCode::io));
  EXPECT_TRUE(restorer().has_state());
  EXPECT_EQ(told<SnapshotFailed>(), 0);
}

TEST_F(RestorerTest, ACompletionAfterAnExceptionDoesNotEndTheNextAttempt) {
  machine.throw_in("restore");
  begin();
  machine.in({}, {});
  restorer().restore_if_due();
  ASSERT_EQ(machine.restores.size(), 2u);
  machine.restores[0].done({});
  EXPECT_FALSE(restorer().has_state());
  EXPECT_EQ(told<SnapshotRestored>(), 0);
}

TEST_F(RestorerTest, AnExceptionWhileTheMachineTakesAPieceFailsTheAttempt) {
  begin();
  machine.restores[0].source->read(10, [](const Result<Bytes>&) { throw std::runtime_error("bad bytes"); });
  store.reads[0].done(Bytes(10));
  EXPECT_EQ(told<SnapshotFailed>(), 1);
  EXPECT_EQ(stored(), (Numbers{3, 6}));
}

TEST_F(RestorerTest, ANodeThatHasFailedHasNoStateAfterALateException) {
  begin();
  machine.restores[0].source->read(10, [](const Result<Bytes>&) { throw std::runtime_error("bad bytes"); });
  fail_node();
  store.reads[0].done(Bytes(10));
  EXPECT_FALSE(restorer().has_state());
}

TEST_F(RestorerTest, APieceThatTheStoreDeliversTwiceReachesTheMachineOnce) {
  begin();
  read_piece();
  store.reads[0].done(Bytes(10));
  store.reads[0].done(Bytes(10));
  read_piece();
  EXPECT_TRUE(pieces.succeeded());
  EXPECT_EQ(store.reads[1].offset, 10u);
}

TEST_F(RestorerTest, ASourceThatWasDestroyedCallsNoMore) {
  begin();
  read_piece();
  machine.restores[0].source.reset();
  store.reads[0].done(Bytes(10));
  EXPECT_TRUE(pieces.none());
}

TEST_F(RestorerTest, ASourceWhoseNodeIsGoneCallsNoMore) {
  begin();
  read_piece();
  node.reset();
  store.reads[0].done(Bytes(10));
  read_piece();
  EXPECT_TRUE(pieces.none());
  EXPECT_EQ(store.reads.size(), 1u);
}

TEST_F(RestorerTest, OnlyASnapshotThatTheStoreCallsDamagedIsDropped) {
  begin();
  read_piece();
  store.reads[0].done(failure(ErrorCode::io));
  end_last(failure(ErrorCode::corrupt));
  find_damage();
  EXPECT_EQ(stored(), Numbers{6});
  EXPECT_TRUE(jobs().state.is_broken());
}

TEST_F(RestorerTest, DoesNotFallBackToASnapshotThatTheLogDoesNotContinue) {
  begin({.last = 9, .snapshots = {3, 6}, .base = 5});
  find_damage();
  EXPECT_EQ(machine.restores.size(), 1u);
  EXPECT_TRUE(jobs().state.is_lost());
}

TEST_F(RestorerTest, ANodeThatIsAloneCannotWaitForALeader) {
  begin({.last = 9, .snapshots = {6}, .base = 5, .members = 1});
  find_damage();
  EXPECT_TRUE(jobs().state.is_broken());
}

TEST_F(RestorerTest, TheSnapshotThatReplacesTheLogStays) {
  start({.last = 4, .snapshots = {3, 8}});
  ASSERT_TRUE(raft().install(snapshot(8).base));
  settle();
  EXPECT_EQ(stored(), Numbers{8});
}

TEST_F(RestorerTest, DoesNotWaitForOrdinaryWrites) {
  start({.last = 9, .snapshots = {6}});
  holds_writes = true;
  append();
  restorer().install(snapshot(6));
  restorer().restore_if_due();
  EXPECT_EQ(machine.restores.size(), 1u);
}

}  // namespace
}  // namespace keel::test
