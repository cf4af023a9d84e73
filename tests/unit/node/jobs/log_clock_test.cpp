#include "job_test.hpp"

namespace keel::test {
namespace {

class LogClockTest : public JobTest {
 protected:
  void SetUp() override { start(); }
  void begin(std::uint64_t last) { clock.start(log, {Index(1), Index(last)}, WallTime(2h), owner); }
  Entry stamped(Duration time) {
    return framed({Index(2), Term(2), EntryKind::command, Payload::with_size(0)},
                  {.wall_time = WallTime(std::chrono::duration_cast<WallTime::duration>(time))});
  }
  void answer(Duration time) { log.reads.back().done(std::vector{stamped(time)}); }
  // Twice, because one answer cannot outvote this node's clock.
  void hear(NodeId member, WallTime time) {
    for (int count = 0; count < 2; ++count) {
      clock.ask(raft().term(), ++round);
      clock.hear(raft(), member, time, round);
    }
  }
  WallTime stamp() {
    clock.end_turn();
    return clock.stamp(raft().cluster());
  }

  std::shared_ptr<const void> owner = std::make_shared<int>();
  std::uint64_t round = 0;
  LogClock clock{executor, NodeId(1), false};
};

TEST_F(LogClockTest, ALateReadDoesNotReplaceTheTimeOfANewerEntry) {
  begin(9);
  clock.observe(stamped(5h));
  answer(3h);
  EXPECT_TRUE(clock.known());
  EXPECT_TRUE(stamp() == WallTime(5h));
}

TEST_F(LogClockTest, LooksBackABoundedNumberOfEntriesAndThenTakesTheBase) {
  begin(100);
  while (!clock.known())
    answer(0h);
  EXPECT_EQ(log.reads.size(), 16u);
  EXPECT_TRUE(stamp() == WallTime(2h));
}

TEST_F(LogClockTest, ASecondCompletionOfAReadStartsNoSecondSearch) {
  begin(9);
  answer(0h);
  log.reads[0].done(std::vector{stamped(0h)});
  EXPECT_EQ(log.reads.size(), 2u);
}

TEST_F(LogClockTest, AFailedReadEndsTheSearch) {
  begin(9);
  log.reads[0].done(failure(ErrorCode::io));
  EXPECT_TRUE(clock.known());
}

TEST_F(LogClockTest, AReadThatEndsAfterTheNodeIsGoneIsIgnored) {
  begin(9);
  owner.reset();
  answer(3h);
  EXPECT_FALSE(clock.known());
}

TEST_F(LogClockTest, AnOlderSnapshotAndAnEntryWithoutTimeDoNotSetItBack) {
  clock.observe(stamped(5h));
  clock.observe(WallTime(4h));
  clock.observe(stamped(0h));
  EXPECT_TRUE(stamp() == WallTime(5h));
}

TEST_F(LogClockTest, TheStampDoesNotChangeWithinATurn) {
  const WallTime first = stamp();
  executor.advance(1s);
  EXPECT_TRUE(clock.stamp(raft().cluster()) == first);
}

TEST_F(LogClockTest, OnlyPossibleClocksOfOtherVotersCount) {
  hear(NodeId(2), WallTime());
  EXPECT_TRUE(stamp() == executor.wall_now());
  for (const std::uint64_t id : {2, 3, 2})
    hear(NodeId(id), WallTime(std::chrono::milliseconds(std::int64_t{1} << 52)));
  EXPECT_TRUE(stamp() == executor.wall_now());
  for (const std::uint64_t id : {1, 2, 8, 9, 1, 2, 8})
    hear(NodeId(id), WallTime(9h));
  EXPECT_TRUE(stamp() == executor.wall_now());
}

TEST_F(LogClockTest, AVoteThatWasOnItsWayDoesNotConfirmAJumpOfTheOwnClock) {
  ClockPoll poll(NodeId(1), 1h, 1);
  poll.hear(NodeId(2), WallTime(9h), 1, Instant());
  poll.read_own(9h);
  poll.count(raft().cluster(), Instant());
  EXPECT_TRUE(poll.agreed() == 1h);
}

TEST_F(LogClockTest, PeersOutvoteThisNodeOnlyIfTheyAgreeAtOneMoment) {
  const WallTime ahead = executor.wall_now() + 9h;
  hear(NodeId(2), ahead);
  hear(NodeId(3), ahead);
  EXPECT_TRUE(stamp() == executor.wall_now());
  hear(NodeId(2), ahead);
  EXPECT_TRUE(stamp() == ahead);
}

TEST_F(LogClockTest, ARepairSetsTheTimeBackOnlyIfItIsFarAhead) {
  LogClock repairing{executor, NodeId(1), true};
  repairing.observe(executor.wall_now() + 5s);
  EXPECT_TRUE(repairing.stamp(raft().cluster()) == executor.wall_now() + 5s);
}

TEST_F(LogClockTest, TheLogsTimeIsReportedOnlyIfItIsAhead) {
  clock.observe(stamped(1min));
  EXPECT_TRUE(clock.take_changes(raft().cluster()).empty());
  clock.observe(stamped(5h));
  EXPECT_EQ(clock.take_changes(raft().cluster()).size(), 1u);
}

TEST_F(LogClockTest, TheWarningAboutAClockEndsWhenItsMemberLeaves) {
  hear(NodeId(2), executor.wall_now() + 5h);
  ASSERT_EQ(clock.take_changes(raft().cluster()).size(), 1u);
  clock.forget_member(NodeId(2));
  EXPECT_EQ(clock.take_changes(raft().cluster()).size(), 1u);
  EXPECT_TRUE(clock.take_changes(raft().cluster()).empty());
}

}  // namespace
}  // namespace keel::test
