#include "job_test.hpp"

namespace keel::test {
namespace {

class ProgressWatchTest : public JobTest {
 protected:
  ProgressWatch& watch() { return jobs().progress; }
  void begin_batch() {
    machine.is_slow = true;
    start({.last = 4});
    apply(4);
    run(watch());
  }
  // Runs the job at each of its deadlines.
  void watch_for(Duration time) {
    for (const Instant end = now() + time; now() < end; run(watch()))
      pass(std::min(watch().next_deadline().value_or(end), end) - now());
  }
};

TEST_F(ProgressWatchTest, AFollowerFaltersBeforeItHangsAndAfterwards) {
  begin_batch();
  watch_for(9s);
  EXPECT_TRUE(watch().is_nearly_hung());
  EXPECT_FALSE(watch().is_hung());
  watch_for(1s);
  EXPECT_TRUE(jobs().health.fitness() == Fitness::broken);
  EXPECT_EQ(jobs().health.readiness(), Readiness::machine_hung);
  EXPECT_FALSE(jobs().are_idle());
  EXPECT_FALSE(watch().blocks_queries()) << "this machine runs them on the executor";
  machine.batches.back()(Replies(3));
  watch_for(4s);
  EXPECT_EQ(jobs().health.readiness_to_apply(), Readiness::ready);
  EXPECT_TRUE(jobs().health.fitness() == Fitness::loading);
  watch_for(1s);
  EXPECT_TRUE(jobs().health.fitness() == Fitness::fit);
  EXPECT_FALSE(watch().next_deadline());
  EXPECT_EQ(told<OptionsWarning>(), 1);
}

TEST_F(ProgressWatchTest, ATimeInWhichTheNodeDidNotRunIsNoStall) {
  begin_batch();
  pass(1min);
  run(watch());
  EXPECT_FALSE(watch().is_nearly_hung());
}

TEST_F(ProgressWatchTest, ALongDigestThatBlocksNothingIsNoStall) {
  start();
  jobs().digester.begin(Index(1), 1, true);
  run(watch());
  watch_for(1min);
  EXPECT_FALSE(watch().is_nearly_hung());
}

}  // namespace
}  // namespace keel::test
