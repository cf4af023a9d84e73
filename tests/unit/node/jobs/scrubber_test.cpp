#include "job_test.hpp"

namespace keel::test {
namespace {

class ScrubberTest : public JobTest {
 protected:
  // One piece a second.
  void begin(const AtStart& at = {.last = 9, .applied = 9, .snapshots = {3, 6}}, std::uint64_t committed = 9) {
    options.scrub_interval = 1s;
    start(at);
    apply(committed);
  }
  void step() {
    pass(1s);
    run(jobs().scrubber);
  }
  void reach_snapshots() {
    step();
    log.answer(log.reads.back());
    step();
    step();
  }
};

TEST_F(ScrubberTest, ReadsAtItsOwnDeadlineAndOnePieceAtATime) {
  begin();
  jobs().scrubber.start();
  EXPECT_TRUE(works_after(jobs().scrubber, 1s, [&] { return !log.reads.empty(); }));
  step();
  EXPECT_EQ(log.reads.size(), 1u);
  EXPECT_FALSE(jobs().scrubber.next_deadline());
}

TEST_F(ScrubberTest, AnIntervalOfZeroTurnsItOff) {
  options.scrub_interval = {};
  start({.last = 9, .applied = 9});
  apply(9);
  step();
  EXPECT_TRUE(log.reads.empty());
  EXPECT_FALSE(jobs().scrubber.next_deadline());
}

TEST_F(ScrubberTest, ReadsOnlyFromTheLogsBeginningToWhereTheReplayHasCome) {
  begin({.last = 9, .applied = 9, .base = 3}, 6);
  step();
  ASSERT_EQ(log.reads.size(), 1u);
  EXPECT_TRUE(log.reads[0].range == (IndexRange{Index(4), Index(6)}));
}

TEST_F(ScrubberTest, RepairsAReportedEntryOnlyIfItIsAppliedAndStillDamaged) {
  begin({.last = 9, .applied = 9, .base = 3}, 6);
  for (const unsigned index : {3u, 4u, 5u, 6u, 7u})
    jobs().scrubber.check_entry(Index(index));
  ASSERT_EQ(log.reads.size(), 3u);
  log.reads[0].done(std::vector{entry(4)});
  log.reads[1].done(failure(ErrorCode::io));
  EXPECT_FALSE(jobs().repair.unreadable_from());
  log.reads[2].done(failure(ErrorCode::corrupt));
  EXPECT_TRUE(jobs().repair.unreadable_from() == Index(6));
}

TEST_F(ScrubberTest, DropsAReportedSnapshotOnlyIfItIsStillDamaged) {
  begin();
  for (const unsigned index : {3u, 5u, 6u})
    jobs().scrubber.check_snapshot(Index(index), 40);
  ASSERT_EQ(store.reads.size(), 2u);
  EXPECT_EQ(store.reads[1].offset, 40u);
  store.reads[0].done(Bytes(1));
  store.reads[1].done(failure(ErrorCode::corrupt));
  EXPECT_EQ(stored(), Numbers{3});
}

TEST_F(ScrubberTest, PausesDuringARestore) {
  begin();
  jobs().restorer.install(snapshot(6));
  step();
  EXPECT_TRUE(log.reads.empty());
  EXPECT_TRUE(jobs().scrubber.next_deadline() > now());
}

TEST_F(ScrubberTest, GoesOnAfterAnEntryThatItCannotReadAndReportsOnlyDamage) {
  begin();
  step();
  log.reads.at(0).done(failure(ErrorCode::compacted));
  step();
  log.reads.at(1).done(std::vector<Entry>());
  EXPECT_FALSE(jobs().repair.unreadable_from());
  step();
  log.reads.at(2).done(failure(ErrorCode::corrupt));
  EXPECT_TRUE(jobs().repair.unreadable_from() == Index(3));
}

TEST_F(ScrubberTest, ASecondCompletionOfAReadDoesNotStartAnotherOne) {
  begin();
  step();
  log.reads.at(0).done(std::vector{entry(2)});
  step();
  log.reads[0].done(std::vector{entry(2)});
  step();
  EXPECT_EQ(log.reads.size(), 2u);
}

TEST_F(ScrubberTest, ReadsEachSnapshotThroughAndThenTheLogAgain) {
  begin();
  reach_snapshots();
  store.reads.at(0).done(Bytes(60));
  step();
  EXPECT_EQ(store.reads.at(1).offset, 60u);
  store.reads[1].done(Bytes());
  step();
  EXPECT_EQ(store.reads.at(2).index.value(), 6u);
  EXPECT_EQ(store.reads[2].offset, 0u);
  store.reads[2].done(failure(ErrorCode::corrupt));
  step();
  EXPECT_EQ(log.reads.size(), 2u);
  EXPECT_EQ(stored(), Numbers{3});
}

}  // namespace
}  // namespace keel::test
