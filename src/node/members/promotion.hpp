#pragma once

#include <algorithm>
#include <map>

#include "keel/raft/raft.hpp"

namespace keel {

// A full learner may drop the commands that it lacks. Its promotion comes after them, and could then neither commit nor be
// cancelled. A report that is missing, or names a worse problem, says nothing about space.
[[nodiscard]] inline bool may_miss_promotion(NodeId learner, const Raft& leader,
                                             const std::map<NodeId, Fitness>& reports) {
  if (reports.contains(learner) && reports.at(learner) > Fitness::full) return false;
  const auto& peers = std::get<Leader>(leader.role_state()).peers;
  const auto peer = std::ranges::find(peers, learner, &Progress::id);
  return peer == peers.end() || peer->match < leader.log().last().index;
}

}  // namespace keel
