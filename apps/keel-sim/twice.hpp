#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "keel/sim/random_run.hpp"

namespace keel::sim {

// Name of the check that fails if a run is not determined by its seed.
inline constexpr std::string_view differing = "determinism";

struct RunTwice {
  RunReport report;         // of the first run; fails the check `differing` if the second run differs
  std::uint64_t lines = 0;  // trace lines compared
};

// Runs one schedule or seed.
using Runner = std::function<RunReport(const RunOptions&)>;

// Runs twice and compares the traces by length and hash. In the second run, nodes run every job in every turn: see
// SteadyState.
[[nodiscard]] RunTwice run_twice(const Runner& run, RunOptions options);

}  // namespace keel::sim
