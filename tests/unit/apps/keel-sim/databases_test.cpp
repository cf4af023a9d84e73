// The operator's runs with the stores that only keel-sim links.
#include "keel-sim/databases.hpp"

#include <cstdlib>
#include <string>

#include <gtest/gtest.h>

#include "keel-sim/twice.hpp"
#include "keel/sim/random_run.hpp"
#include "operator_schedules.hpp"

namespace keel::sim {
namespace {

class OperatedDatabase : public testing::TestWithParam<StoreKind> {
 protected:
  void SetUp() override {
    if (!(GetParam() == StoreKind::sqlite ? linked_databases().sqlite : linked_databases().rocksdb))
      GTEST_SKIP() << "Keel was built without this store";
  }

  const RunOptions options_{.databases = &linked_databases()};
};

TEST_P(OperatedDatabase, PassesEveryTrialAndOutlivesItsClusterTwice) {
  Schedule schedule = with_steps(
      1, 3,
      {StepKind::saturate, StepKind::hang_machine, StepKind::damage_snapshot, StepKind::name_consumers,
       StepKind::wrong_stack, StepKind::damage_log_end, StepKind::old_copy, StepKind::restore, StepKind::recover});
  schedule.machine = {.store = GetParam(), .thread = ThreadPlace::inside, .timers = true};
  schedule.sessions = true;
  const RunReport report = run_schedule(schedule, options_);
  ASSERT_FALSE(report.failed) << report.text;
  EXPECT_EQ(report.counters.of("stores: " + std::string(to_string(GetParam()))), 1u);
  EXPECT_GT(report.counters.of("timers: fired"), 0u);
  for (const PlannedStep& step : schedule.steps)
    EXPECT_EQ(report.counters.of("operator: " + std::string(to_string(step.kind))), 1u) << describe(step);
}

TEST_P(OperatedDatabase, ARotatingSeedPassesAndGivesTheSameRunTwice) {
  const char* const base = std::getenv("KEEL_SEED_BASE");
  std::uint64_t seed = base == nullptr ? 1 : std::stoull(base);
  while (draw_schedule(seed, operator_profile()).machine.store != GetParam())
    ++seed;
  const auto run = [seed](const RunOptions& options) { return run_seed(seed, operator_profile(), options); };
  const RunReport report = run_twice(run, options_).report;
  EXPECT_FALSE(report.failed) << "keel-sim --profile operator --seed " << seed << "\n" << report.text;
}

INSTANTIATE_TEST_SUITE_P(Of, OperatedDatabase, testing::Values(StoreKind::sqlite, StoreKind::rocksdb),
                         [](const auto& store) { return std::string(to_string(store.param)); });

}  // namespace
}  // namespace keel::sim
