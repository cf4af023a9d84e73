#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "keel/sim/schedule.hpp"

namespace keel::sim {

inline const Profile& operator_profile() { return *find_profile("operator"); }

// The settings of a seed, with this many founders, these steps and no faults.
inline Schedule with_steps(std::uint64_t seed, std::size_t founders, const std::vector<StepKind>& kinds) {
  Schedule schedule = draw_schedule(seed, operator_profile());
  schedule.world.nodes = founders;
  schedule.faults.clear();
  schedule.steps.clear();
  for (const StepKind kind : kinds)
    schedule.steps.push_back({.kind = kind, .calm = true, .choice = 100 * seed + schedule.steps.size()});
  if (std::ranges::count(kinds, StepKind::saturate) > 0) {  // the step is skipped if it would need many commands
    schedule.world.node.max_apply_entries = 4;
    schedule.world.node.snapshot_log_bytes = schedule.world.node.max_held_log_bytes = 8u << 10;
  }
  return schedule;
}

}  // namespace keel::sim
