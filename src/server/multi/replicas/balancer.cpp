#include "server/multi/replicas/balancer.hpp"

#include <algorithm>
#include <ranges>
#include <tuple>

namespace keel::multi {
namespace {

// In election timeouts. A snapshot may fit on none of the hosts, and each failed attempt leaves its host with the least
// space for a while.
constexpr int pause_between_searches = 300;

// Only a peer that has every committed entry can take over at once. A busy group often has no such peer, and is tried
// again on a later tick.
bool can_take_over(const Progress& peer, const Raft& raft) {
  const bool answers = raft.now() < peer.last_heard + raft.options().election_timeout / 2;
  return raft.cluster().can_lead(peer.id) && answers && peer.match >= raft.commit();
}

bool can_transfer(const Raft& raft) {
  const auto& leader = std::get<Leader>(raft.role_state());
  return leader.ready && !leader.transfer && !raft.cluster().joint();
}

}  // namespace

void Balancer::set_leading(GroupId group, bool leads) {
  if (leads) {
    led_.try_emplace(group, groups_.at(group)->executor().now());
  } else {
    led_.erase(group);
  }
  leads_ = led_.size();
}

bool Balancer::is_drained() const {
  return std::ranges::all_of(std::views::keys(led_), [this](GroupId id) {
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

NodeId Balancer::successor_in(const Raft& raft, std::uint64_t own) const {
  if (!can_transfer(raft)) return nobody;
  const auto order = [this](const PeerState& each) {
    return std::tuple(each.is_on_probation, -each.rank, expected_leads(each));
  };
  const PeerState* best = nullptr;
  NodeId successor = nobody;
  for (const Progress& peer : std::get<Leader>(raft.role_state()).peers) {
    const auto host = links_.peers().find(peer.id);
    if (host == links_.peers().end() || !accepts_leadership(host->second, own)) continue;
    if (!peer.is_fit || !can_take_over(peer, raft)) continue;
    if (best == nullptr || order(host->second) < order(*best)) {
      best = &host->second;
      successor = peer.id;
    }
  }
  return successor;
}

// A peer counts as fit until it has answered a heartbeat, so a new leader would hand the group straight back to a replica
// that has just given it up as unfit. Such a replica does not let its group sleep, and so reports within an election
// timeout.
bool Balancer::awaits_report(const HostedGroup& group, NodeId peer) const {
  const Raft& raft = *group.raft();
  if (std::ranges::find(std::get<Leader>(raft.role_state()).peers, peer, &Progress::id)->round > 0) return false;
  if (group.executor().now() >= led_.at(group.id()) + raft.options().election_timeout) return false;
  if (is_draining_) {
    group.node()->wake();
    group.node()->expire(Timer::heartbeat);
  }
  return true;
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
    scan_cursor_ = next == led_.end() ? led_.begin()->first : next->first;
    HostedGroup* const group = find_in(groups_, scan_cursor_);
    if (group == nullptr || !group->leads()) continue;
    // A new leader would begin the transfer again, and may be the one that had no space for it.
    const SharedNode& node = *group->shared_node();
    if (!is_draining_ && (node.owes_snapshot() || node.keeps_log_for_receiver())) continue;
    const NodeId successor = successor_in(*group->raft(), own);
    if (successor == nobody || awaits_report(*group, successor)) continue;
    group->node()->transfer_leadership(successor, {});
    links_.count_transfer(successor);
    leaving_.insert(scan_cursor_);
    --own;
    --left;
  }
}

// If most of a group's hosts are full, then all its followers report that they are, whatever space they have.
void Balancer::look_for_space(HostedGroup& group, std::uint64_t free_bytes, Instant now) {
  const SharedNode& node = *group.shared_node();
  const Raft& raft = *group.raft();
  if (!node.lacks_space_for_snapshot() || !node.owes_snapshot() || !can_transfer(raft)) return;
  std::erase_if(next_search_, [now](const auto& each) { return each.second <= now; });
  if (next_search_.contains(group.id())) return;
  const std::map<NodeId, Fitness> reports = group.node()->status().peer_fitness;
  NodeId successor = nobody;
  std::uint64_t most = free_bytes + (free_bytes / 8);
  for (const Progress& peer : std::get<Leader>(raft.role_state()).peers) {
    const auto host = links_.peers().find(peer.id);
    if (host == links_.peers().end() || host->second.is_draining || host->second.free_bytes <= most) continue;
    if (!reports.contains(peer.id) || reports.at(peer.id) < Fitness::full || !can_take_over(peer, raft)) continue;
    successor = peer.id;
    most = host->second.free_bytes;
  }
  if (successor == nobody) return;
  next_search_[group.id()] = now + (pause_between_searches * raft.options().election_timeout);
  group.node()->transfer_leadership(successor, {});
}

}  // namespace keel::multi
