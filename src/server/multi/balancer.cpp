#include "server/multi/balancer.hpp"

#include <algorithm>
#include <tuple>

namespace keel::multi {

void Balancer::set_leading(GroupId group, bool leads) {
  leads ? void(led_.insert(group)) : void(led_.erase(group));
  leads_ = led_.size();
}

bool Balancer::is_drained() const {
  return std::ranges::all_of(led_, [this](GroupId id) {
    const HostedGroup* const group = find_in(groups_, id);
    return group == nullptr || !group->leads() || group->raft()->cluster().incoming().size() == 1;
  });
}

// All other hosts see the same counts, and each may be transferring as many leaderships to this peer right now.
std::uint64_t Balancer::expected_leads(const PeerState& peer) const {
  return peer.leads + (peer.arriving * links_.peers().size());
}

bool Balancer::accepts_leadership(const PeerState& peer, std::uint64_t own) const {
  if (!peer.is_up || peer.is_draining) return false;
  if (is_draining_) return true;
  if (peer.is_on_probation) return false;
  return peer.rank > 0 || (peer.rank == 0 && expected_leads(peer) + std::max(tolerance, own / 20) < own);
}

// Only a peer that has every committed entry is chosen, because it can take over at once. A busy group often has no
// such peer, and is tried again on a later tick.
NodeId Balancer::successor_in(const Raft& raft, std::uint64_t own) const {
  const auto& leader = std::get<Leader>(raft.role_state());
  if (!leader.ready || leader.transfer || raft.cluster().joint()) return nobody;
  const auto order = [this](const PeerState& each) {
    return std::tuple(each.is_on_probation, -each.rank, expected_leads(each));
  };
  const PeerState* best = nullptr;
  NodeId successor = nobody;
  for (const Progress& peer : leader.peers) {
    const auto host = links_.peers().find(peer.id);
    if (host == links_.peers().end() || !accepts_leadership(host->second, own)) continue;
    const bool answers = raft.now() < peer.last_heard + raft.options().election_timeout / 2;
    if (!raft.cluster().can_lead(peer.id) || !peer.is_fit || !answers || peer.match < raft.commit()) continue;
    if (best == nullptr || order(host->second) < order(*best)) {
      best = &host->second;
      successor = peer.id;
    }
  }
  return successor;
}

void Balancer::tick(std::uint64_t on_other_loops, bool is_draining) {
  is_draining_ = is_draining;
  std::erase_if(leaving_, [this](GroupId id) {
    const HostedGroup* const group = find_in(groups_, id);
    return group == nullptr || !group->leads() || !std::get<Leader>(group->raft()->role_state()).transfer;
  });
  std::uint64_t own = led_.size() - std::min(led_.size(), leaving_.size()) + on_other_loops;
  if (std::ranges::none_of(links_.peers(), [&](const auto& peer) { return accepts_leadership(peer.second, own); }))
    return;
  std::size_t left = is_draining_ ? transfers_per_tick_of_drain : transfers_per_tick;
  for (std::size_t looks = std::min(led_.size(), 4 * left); looks > 0 && left > 0; --looks) {
    const auto next = led_.upper_bound(scan_cursor_);
    scan_cursor_ = next == led_.end() ? *led_.begin() : *next;
    const HostedGroup* const group = find_in(groups_, scan_cursor_);
    const NodeId successor = group != nullptr && group->leads() ? successor_in(*group->raft(), own) : nobody;
    if (successor == nobody) continue;
    group->node()->transfer_leadership(successor, {});
    links_.count_transfer(successor);
    leaving_.insert(scan_cursor_);
    --own;
    --left;
  }
}

}  // namespace keel::multi
