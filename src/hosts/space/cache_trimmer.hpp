#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "hosts/replicas/hosted_group.hpp"

namespace keel::multi {

// Keeps the log caches of one loop's groups within a budget. Sleeping groups have no cache. A group whose cache is below
// an equal share of the budget keeps all of it.
class CacheTrimmer {
 public:
  CacheTrimmer(const HostedGroups& groups, std::size_t budget) : groups_(groups), budget_(budget) {}

  // On each tick, call `look` for each running replica that the tick visits, and then `end_tick`.
  void look(const HostedGroup& group) {
    const std::size_t bytes = group.raft()->log().cache_bytes();
    visited_.emplace_back(group.id(), bytes);
    bytes_ += bytes;
  }
  // The visited groups stand for all that are `awake`, each for at most `most_weight`.
  void end_tick(std::size_t awake, std::size_t most_weight) {
    const std::size_t groups = std::clamp(awake, visited_.size(), most_weight * visited_.size());
    if (std::exchange(bytes_, 0) * groups > budget_ * visited_.size()) trim_to(budget_ / std::max(awake, groups));
    visited_.clear();
  }

 private:
  void trim_to(std::size_t share) {
    for (const auto& [id, bytes] : visited_) {
      const HostedGroup* const group = bytes > share ? find_in(groups_, id) : nullptr;
      if (group != nullptr && group->raft() != nullptr) group->node()->trim_cache(share);
    }
  }

  const HostedGroups& groups_;
  const std::size_t budget_;
  std::vector<std::pair<GroupId, std::size_t>> visited_;  // with the bytes in their caches
  std::size_t bytes_ = 0;                                 // their sum
};

}  // namespace keel::multi
