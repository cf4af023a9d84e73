// A few seeds of keel-sim's profile `hosts`.
#include <cstdlib>

#include <gtest/gtest.h>

#include "seeds.hpp"
#include "sim/groups/random/hosts_run.hpp"

namespace keel::test {
namespace {

std::uint64_t first_rotating_storm() {
  const char* const base = std::getenv("KEEL_SEED_BASE");  // NOLINT(concurrency-mt-unsafe)
  return base == nullptr ? 101 : std::stoull(base);
}

sim::Counters run_storms(std::uint64_t first, std::uint64_t count) {
  sim::Counters counters;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    const sim::RunReport report = sim::run_hosts(seed);
    EXPECT_FALSE(report.failed) << "keel-sim --profile hosts --seed " << seed << "\n" << report.text;
    counters.add(report.counters);
  }
  return counters;
}

TEST(GroupStorms, KeepEachKeyLinearizableAndSettle) {
  const sim::Counters counters = run_storms(1, seed_count(50));
  for (const std::string& name : sim::hosts_must_reach(all_seeds ? 100 : 0))
    EXPECT_GT(counters.of(name), 0u) << name;
}

TEST(GroupStorms, PassWithRotatingSeeds) { run_storms(first_rotating_storm(), seed_count(20)); }

TEST(GroupStorms, AreTheSameTwiceWithOrWithoutATrace) {
  const std::uint64_t seed = first_rotating_storm();
  sim::TailTrace first(0);
  sim::TailTrace second(0);
  const std::uint64_t digest = sim::run_hosts(seed).digest;
  EXPECT_EQ(sim::run_hosts(seed, {.sink = &first}).digest, digest) << seed;
  EXPECT_EQ(sim::run_hosts(seed, {.sink = &second}).digest, digest) << seed;
  EXPECT_EQ(first.digest(), second.digest()) << seed;
}

TEST(GroupStorms, NoticeStaleReads) {
  std::uint64_t seed = 1;
  while (sim::run_hosts(seed, {.reads = ReadLevel::local}).check != "linearizability")
    ASSERT_LT(++seed, 50u);
}

TEST(RareSeedsOfHosts, RepairsOfDamageOnAllReplicasLeaveOneThatCanLead) { run_storms(2225, 1); }

TEST(RareSeedsOfHosts, AHostThatStopsWhileItSavesARecoveredGroupAnswersTheCall) { run_storms(8632, 1); }

TEST(RareSeedsOfHosts, ARangeThatGrowsWhileItIsMeasuredIsSplit) {
  const sim::RunReport report = sim::run_hosts(5948);
  EXPECT_FALSE(report.failed) << report.text;
}

TEST(RareSeedsOfHosts, ASnapshotForAPeerDoesNotPutOffTheOneThatShortensTheLog) {
  const sim::RunReport report = sim::run_hosts(355);
  EXPECT_FALSE(report.failed) << report.text;
}

TEST(RareSeedsOfHosts, AGroupSleepsBesideARestartedFollowerWithoutSpaceForItsSnapshot) {
  const sim::RunReport report = sim::run_hosts(1021);
  EXPECT_FALSE(report.failed) << report.text;
}

TEST(RareSeedsOfHosts, AGroupSleepsBesideAFullFollowerThatHasYetToCompareItsState) {
  run_storms(3518, 1);
  run_storms(4672, 1);
}

}  // namespace
}  // namespace keel::test
