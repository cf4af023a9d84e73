#include "job_test.hpp"

namespace keel::test {
namespace {

using ClockWatchTest = JobTest;

TEST_F(ClockWatchTest, ALeaderComparesClocksInTheFirstTurnAfterAnElectionTimeout) {
  start();
  EXPECT_FALSE(jobs().clock_watch.next_deadline());
  lead();
  jobs().clock.ask(raft().term(), 9);
  jobs().clock.hear(raft(), NodeId(2), executor.wall_now(), 9);
  jobs().clock.hear(raft(), NodeId(3), executor.wall_now() + 1h, 9);
  EXPECT_EQ(jobs().clock_watch.rests_until(), now() + 1s);
  EXPECT_LE(jobs().rest_until(), now() + 1s);
  EXPECT_EQ(jobs().clock_watch.next_deadline(), now() + 1500ms);  // if nothing else causes a turn
  pass(999ms);
  run(jobs().clock_watch);
  EXPECT_EQ(told<ClockDiffers>(), 0);
  pass(1ms);
  run(jobs().clock_watch);
  EXPECT_EQ(told<ClockDiffers>(), 1);
  EXPECT_EQ(jobs().clock_watch.rests_until(), now() + 1s);
}

TEST_F(ClockWatchTest, AFollowerComparesNothing) {
  start();
  jobs().clock.hear(raft(), NodeId(3), executor.wall_now() + 1h, 9);
  run(jobs().clock_watch);
  EXPECT_EQ(told<ClockDiffers>(), 0);
}

}  // namespace
}  // namespace keel::test
