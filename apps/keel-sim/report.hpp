#pragma once

#include <cstddef>
#include <string>

#include "flags.hpp"
#include "keel/sim/random_run.hpp"

namespace keel::sim {

inline constexpr std::size_t tail_lines = 40;  // number of trace lines shown with a failure

// Seed, reason, last events, and the commands that show and shrink the failure.
[[nodiscard]] std::string describe_failure(const RunReport& report, const Origin& origin);

// The counters of one or many runs, by group. Each group ends with a line that lists those at zero.
[[nodiscard]] std::string describe_counters(const Counters& counters);
// The counters of a single run, its failure if any, and its digest.
[[nodiscard]] std::string describe_run(const RunReport& report, const Origin& origin);

}  // namespace keel::sim
