#pragma once

#include <atomic>
#include <set>

#include "server/multi/hosted_group.hpp"
#include "server/multi/loop_links.hpp"

namespace keel::multi {

// Hands the leaderships of one loop to hosts that have a higher priority, or the same and fewer leaderships. It does so a few at a time,
// and for all of them if this host is draining.
class Balancer {
 public:
  // A host may lead so many more groups than another, or a twentieth more. Less would pass a leadership back and forth.
  static constexpr std::uint64_t tolerance = 2;
  static constexpr std::size_t transfers_per_tick = 32;
  static constexpr std::size_t transfers_per_tick_of_drain = 512;

  Balancer(const HostedGroups& groups, LoopLinks& links) : groups_(groups), links_(links) {}

  void set_leading(GroupId group, bool leads);
  // From any thread. Other hosts would hand over too many if they heard an old number.
  [[nodiscard]] std::size_t leads() const { return leads_; }
  // Whether it leads only groups that have no other voter.
  [[nodiscard]] bool is_drained() const;
  // With each heartbeat interval. `on_other_loops`: the groups that this host leads there.
  void tick(std::uint64_t on_other_loops, bool is_draining);

 private:
  [[nodiscard]] std::uint64_t expected_leads(const PeerState& peer) const;
  [[nodiscard]] bool takes_more(const PeerState& peer, std::uint64_t own) const;
  [[nodiscard]] NodeId successor_in(const Raft& raft, std::uint64_t own) const;

  const HostedGroups& groups_;
  LoopLinks& links_;
  std::set<GroupId> led_;
  std::set<GroupId> leaving_;  // those of them that are being handed over
  std::atomic<std::size_t> leads_ = 0;
  GroupId looked_until_;
  bool is_draining_ = false;
};

}  // namespace keel::multi
