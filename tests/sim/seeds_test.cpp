#include "seeds.hpp"

#include <cstdlib>

#include <gtest/gtest.h>

#include "keel/sim/random_run.hpp"

namespace keel::sim {
namespace {

constexpr std::uint64_t fixed_seeds = seed_count(10);
constexpr std::uint64_t most_fixed_seeds = 100;  // they reach everything that the profiles require
constexpr std::uint64_t rotating_seeds = seed_count(10);

std::uint64_t first_rotating_seed() {
  const char* base = std::getenv("KEEL_SEED_BASE");
  return base == nullptr ? most_fixed_seeds + 1 : std::stoull(base);
}

class Seeds : public testing::TestWithParam<Profile> {
 protected:
  static void run(std::uint64_t from, std::uint64_t count, Counters& counters) {
    for (std::uint64_t seed = from; seed < from + count; ++seed) {
      const RunReport report = run_seed(seed, GetParam());
      // Repeats the run to show its last events. Recording them in every run would double the time.
      ASSERT_FALSE(report.failed) << "keel-sim --profile " << GetParam().name << " --seed " << seed << "\n"
                                  << run_seed(seed, GetParam(), {.tail = 40}).text;
      EXPECT_GE(report.simulated, std::chrono::seconds(60));
      counters.add(report.counters);
    }
  }
};

TEST(RareSeeds, ARestartedLeaderReachesAVoterThatIsBeingDemoted) {
  const RunReport report = run_seed(523, *std::ranges::find(profiles(), "members", &Profile::name));
  EXPECT_FALSE(report.failed) << report.text;
}

// Safety after every step; at the end linearizable histories, correct outcomes, and recovery in time.
// mission: 1.1, 4y.4, R6, 3
// hazard: H1, H2, H3, H4, H5, H6, H7, H9, H12, H13, H14, H15, H16, H17, H18, H19, H33, H34, H43, H44, H53, H57, H58
// Goes on until everything that the profile requires has occurred.
TEST_P(Seeds, Fixed) {
  Counters counters;
  run(1, fixed_seeds, counters);
  if (!all_seeds) return;
  std::uint64_t seed = fixed_seeds;
  for (const std::string_view name : must_reach(GetParam(), most_fixed_seeds)) {
    while (counters.of(name) == 0 && seed < most_fixed_seeds && !HasFailure())
      run(++seed, 1, counters);
    EXPECT_GT(counters.of(name), 0u) << name;
  }
}

// In CI, different seeds each time. KEEL_SEED_BASE sets the first one, to repeat a failure.
TEST_P(Seeds, Rotating) {
  Counters counters;
  run(first_rotating_seed(), rotating_seeds, counters);
}

// Runs a seed twice: the traces must be identical, and the digest the same without a trace, but not for another seed.
// hazard: H60
// mission: 6f
TEST_P(Seeds, AreTheSameTwice) {
  const std::uint64_t seed = first_rotating_seed();
  SCOPED_TRACE(testing::Message() << "seed " << seed);
  TailTrace first(1);
  TailTrace second(1);
  const RunReport a = run_seed(seed, GetParam(), {.sink = &first});
  const RunReport b = run_seed(seed, GetParam(), {.sink = &second});
  const RunReport unread = run_seed(seed, GetParam());
  EXPECT_EQ(first.digest(), second.digest());
  EXPECT_EQ(first.lines(), second.lines());
  EXPECT_EQ(a.digest, b.digest);
  EXPECT_EQ(a.digest, unread.digest);
  EXPECT_EQ(a.steps, unread.steps);
  EXPECT_EQ(a.counters.all(), b.counters.all());
  EXPECT_NE(a.digest, run_seed(seed + 1, GetParam()).digest);
}

INSTANTIATE_TEST_SUITE_P(Of, Seeds, testing::ValuesIn(profiles()),
                         [](const auto& info) { return std::string(info.param.name); });

}  // namespace
}  // namespace keel::sim
