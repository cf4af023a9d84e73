#pragma once

#include <map>

#include "keel/raft/raft.hpp"
#include "server/multi/loop_links.hpp"

namespace keel::multi {

// Estimates the disk space of the other hosts, for the groups of one loop: what their beats have reported, less what
// this loop's leaders may have sent them since. Without any majority, space is not a group's problem, and counts as
// unlimited.
class PeerSpace {
 public:
  // Other loops and other hosts send entries too, so each byte of this loop counts for all `threads` of all other
  // hosts.
  PeerSpace(const LoopLinks& links, std::size_t threads, std::uint64_t reserve)
      : links_(links), threads_(threads), reserve_(reserve) {}

  [[nodiscard]] Capacity capacity_of(const Cluster& group) const;
  // How many hosts may be sending entries to a peer at this moment.
  [[nodiscard]] std::uint64_t senders() const { return std::max<std::uint64_t>(links_.peers().size(), 2); }
  [[nodiscard]] bool majority_has(const Raft& leader, std::uint64_t free_bytes) const;

  void count_proposed(const Leader& leader, std::uint64_t bytes);
  // On each tick, call `begin_tick`, and then `count_backlog` for each group that is awake.
  void begin_tick();
  void count_backlog(const Raft& raft);
  // Call on each tick. The estimate of space can be wrong, and then a leader has entries that no follower can store,
  // which hold up the deletion or the move after them. Returns whether the leader should step down, so that its
  // successor drops those entries.
  [[nodiscard]] bool is_blocked(GroupId group, const Raft& leader, Instant now);

 private:
  // The bytes sent to a peer that its reported space may not reflect. The loop gets a report with its own tick, when
  // the report is up to a tick old.
  struct Unreported {
    std::uint64_t since_last_tick = 0;
    std::uint64_t since_tick_before = 0;
  };

  struct Blockage {
    Index stored_until;  // by the best follower
    Instant since;
  };

  [[nodiscard]] bool is_nearly_full(const Progress& peer, const Raft& leader) const;

  const LoopLinks& links_;
  const std::uint64_t threads_;
  const std::uint64_t reserve_;  // the `min_free_bytes` of each replica
  std::map<GroupId, Blockage> blockages_;
  std::map<GroupId, Blockage> last_blockages_;  // at the tick before
  std::map<NodeId, Unreported> unreported_;
};

}  // namespace keel::multi
