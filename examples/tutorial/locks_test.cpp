// Runs the lock service in simulated clusters that lose power.
#include "locks.hpp"

#include <iostream>
#include <keel/sim/random_run.hpp>

int main() {
  keel::sim::RunOptions options;
  options.uses_timers = true;
  options.machine = [](keel::NodeId) { return std::make_unique<LockMachine>(); };
  options.command = [](keel::sim::Random& random) {
    const std::string lock = "lock" + std::to_string(random.between(1, 20));
    return random.chance(0.7) ? LockApi::encode(Acquire{lock, "ada", 5}) : LockApi::encode(Release{lock, "ada"});
  };
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const auto report = keel::sim::run_seed(seed, *keel::sim::find_profile("crash"), options);
    if (report.failed) {
      std::cerr << "seed " << seed << ": " << report.text << "\n";
      return 1;
    }
  }
  std::cout << "10 seeds passed\n";
}
