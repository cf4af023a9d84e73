// Runs of whole replicas and their operator. Their code is in src/sim/operator, which needs Boost and is left out
// without it.
#pragma once

#include "keel/sim/random_run.hpp"

namespace keel::sim {

[[nodiscard]] Schedule draw_operator_schedule(std::uint64_t seed, const Profile& profile);
void run_operator(const Schedule& schedule, const RunOptions& options, RunReport& report);

}  // namespace keel::sim
