#include "job_test.hpp"

namespace keel::test {
namespace {

using ClockWatchTest = JobTest;

TEST_F(ClockWatchTest, ALeaderComparesClocksAtItsOwnDeadline) {
  start();
  EXPECT_FALSE(jobs().clock_watch.next_deadline());
  lead();
  jobs().clock.ask(raft().term(), 9);
  jobs().clock.hear(raft(), NodeId(2), executor.wall_now(), 9);
  jobs().clock.hear(raft(), NodeId(3), executor.wall_now() + 1h, 9);
  EXPECT_TRUE(works_after(jobs().clock_watch, 1s, [&] { return told<ClockDiffers>() == 1; }));
}

TEST_F(ClockWatchTest, AFollowerComparesNothing) {
  start();
  jobs().clock.hear(raft(), NodeId(3), executor.wall_now() + 1h, 9);
  run(jobs().clock_watch);
  EXPECT_EQ(told<ClockDiffers>(), 0);
}

}  // namespace
}  // namespace keel::test
