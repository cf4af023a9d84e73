#pragma once

#include <map>

#include "keel/raft/raft.hpp"
#include "multi/loop_links.hpp"

namespace keel::multi {

// Estimates the disk space of the other hosts, for the groups of one loop: what their beats have reported, less what this loop's
// leaders may have sent them since. Without any majority, space is not a group's problem, and counts as unlimited.
class PeerSpace {
 public:
  // Other loops and other hosts send entries too, so each byte of this loop counts for all `threads` of all other hosts.
  PeerSpace(const LoopLinks& links, std::size_t threads) : links_(links), threads_(threads) {}

  [[nodiscard]] Capacity capacity_of(const Cluster& group) const;
  // How many hosts may be sending entries to a peer at this moment.
  [[nodiscard]] std::uint64_t senders() const { return std::max<std::uint64_t>(links_.peers().size(), 2); }
  [[nodiscard]] bool majority_has(const Cluster& group, std::uint64_t free_bytes) const;

  void count_proposed(const Leader& leader, std::uint64_t bytes);
  // With each tick: `begin_tick`, and then `count_backlog` for each group that is awake.
  void begin_tick();
  void count_backlog(const Raft& raft);

 private:
  // A report is up to a tick old when the loop gets it, with its own tick.
  struct Unreported {
    std::uint64_t since_last_tick = 0;
    std::uint64_t since_tick_before = 0;
  };

  const LoopLinks& links_;
  const std::uint64_t threads_;
  std::map<NodeId, Unreported> unreported_;
};

}  // namespace keel::multi
