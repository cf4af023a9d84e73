// Runs the lock service in simulated clusters with all kinds of faults.
#include "locks.hpp"

#include <iostream>
#include <keel/sim/typed.hpp>

using keel::sim::Random;

std::string any_lock(Random& random) { return "lock" + std::to_string(random.between(1, 20)); }

int main() {
  const auto acquire = [](Random& random) { return Acquire{any_lock(random), "ada", 5}; };
  const auto release = [](Random& random) { return Release{any_lock(random), "ada"}; };
  const auto show = [](Random& random) { return Show{any_lock(random)}; };
  const auto options = keel::sim::typed_options<LockMachine>(acquire, release, show);
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const auto report = keel::sim::run_seed(seed, "storm", options);
    if (!report.failed) continue;
    std::cerr << "seed " << seed << ": " << report.text << "\n";
    return 1;
  }
  std::cout << "10 seeds passed\n";
}
