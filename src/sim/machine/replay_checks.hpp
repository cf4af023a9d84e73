#pragma once

#include <cstdint>
#include <optional>

#include "keel/sim/random_run.hpp"

namespace keel::sim {

// RunOptions::replays: returns the first slip of the user's state machine, with its cause.
//
// A cluster shows such a slip only if a node loads a snapshot at the right moment, and then shows only that two nodes
// differ. Here each replay changes one thing, at every step, so a difference is certain and has one cause.
[[nodiscard]] std::optional<Violation> check_replays(std::uint64_t seed, const RunOptions& options);

}  // namespace keel::sim
