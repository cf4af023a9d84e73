#pragma once

#include <set>

#include "multi/host_links.hpp"
#include "multi/hosted_group.hpp"

namespace keel::multi {

// Hands leaderships to hosts that have fewer, a few at a time, and all of them if this host is draining.
class Balancer {
 public:
  // A host may lead so many more groups than another, or a twentieth more. Less would pass a leadership back and forth.
  static constexpr std::uint64_t tolerance = 2;
  static constexpr std::size_t transfers_per_tick = 32;
  static constexpr std::size_t transfers_per_tick_of_drain = 512;

  Balancer(const HostedGroups& groups, HostLinks& links) : groups_(groups), links_(links) {}

  void set_leading(GroupId group, bool leads) { leads ? void(led_.insert(group)) : void(led_.erase(group)); }
  [[nodiscard]] std::size_t leads() const { return led_.size(); }
  void drain() { is_draining_ = true; }
  [[nodiscard]] bool is_draining() const { return is_draining_; }
  // Whether it leads only groups that have no other voter.
  [[nodiscard]] bool is_drained() const;
  // With each heartbeat interval.
  void tick();

 private:
  [[nodiscard]] bool takes_more(const PeerHost& peer, std::uint64_t own) const;
  [[nodiscard]] NodeId successor_in(const Raft& raft, std::uint64_t own) const;

  const HostedGroups& groups_;
  HostLinks& links_;
  std::set<GroupId> led_;
  GroupId looked_until_;
  bool is_draining_ = false;
};

}  // namespace keel::multi
