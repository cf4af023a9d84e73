#pragma once

#include <map>

#include "keel/node/node.hpp"

namespace keel {

// How many more members the cluster can lose. Only for a leader. `fitness`: what its peers have reported. `is_fit`:
// whether it can store entries itself.
[[nodiscard]] Redundancy redundancy_of(const Raft& leader, const std::map<NodeId, Fitness>& fitness, bool is_fit);

}  // namespace keel
