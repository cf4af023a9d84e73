#include "hosts/replicas/balancer.hpp"

#include <algorithm>
#include <tuple>

namespace keel::multi {

void Balancer::set_leading(GroupId group, bool leads) {
  if (leads) {
    led_.insert(group);
  } else {
    led_.erase(group);
  }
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

bool Balancer::accepts_leadership(NodeId host, std::uint64_t own) const {
  if (!links_.peers().contains(host)) return false;
  const PeerState& peer = links_.peers().at(host);
  if (!peer.is_up || peer.is_draining) return false;
  if (is_draining_) return true;
  if (peer.is_on_probation || (pauses_.contains(host) && now_ < pauses_.at(host).until)) return false;
  // If only one peer is heard slowly, then its own link may be the slow one after all.
  if (slow_senders_ > 0) return peer.rank >= 0 && (slow_senders_ > 1 || !peer.is_heard_slowly);
  return peer.rank > 0 || (peer.rank == 0 && expected_leads(peer) + std::max(tolerance, own / 20) < own);
}

succession::Preference Balancer::preference(std::uint64_t own) const {
  const auto accepts = [this, own](NodeId id) { return accepts_leadership(id, own); };
  const auto order = [this](NodeId id) {
    const PeerState& host = links_.peers().at(id);
    return std::tuple(host.is_on_probation, -host.rank, expected_leads(host));
  };
  return {accepts, [order](NodeId one, NodeId other) { return order(one) < order(other); },
          [this](NodeId id) { return links_.peers().at(id).rank > 0; }};
}

// A host whose disk is too slow to win an election costs each group that tries it an outage. The group's own pause would
// only make this loop try another group, so the host gets a pause too.
std::size_t Balancer::follow_transfers() {
  std::size_t leaving = 0;
  std::erase_if(successors_, [&](const auto& transfer) {
    const HostedGroup* const group = find_in(groups_, transfer.first);
    if (group == nullptr || group->raft() == nullptr) return true;
    const Raft& raft = *group->raft();
    const bool is_leaving = group->leads() && std::get<Leader>(raft.role_state()).transfer;
    leaving += is_leaving ? 1 : 0;
    if (is_leaving || raft.leader() == nobody) return false;
    TransferPause& pause = pauses_[transfer.second];
    if (raft.leader() != transfer.second && now_ >= pause.until)
      pause = succession::pause_after(TransferReason::balance, now_, raft.options().election_timeout, pause);
    return true;
  });
  std::erase_if(pauses_, [this](const auto& each) { return !links_.peers().contains(each.first); });
  return leaving;
}

void Balancer::tick(std::uint64_t on_other_loops, bool is_draining, bool is_disk_stalled, Instant now) {
  is_draining_ = is_draining;
  now_ = now;
  slow_senders_ = std::ranges::count_if(links_.peers(), [](const auto& peer) { return peer.second.is_heard_slowly; });
  std::uint64_t own = led_.size() - std::min(led_.size(), follow_transfers()) + on_other_loops;
  if (std::ranges::none_of(links_.peers(), [&](const auto& peer) { return accepts_leadership(peer.first, own); }))
    return;
  std::size_t left = is_draining_ ? transfers_per_tick_of_drain : transfers_per_tick;
  for (std::size_t looks = std::min(led_.size(), 4 * left); looks > 0 && left > 0; --looks) {
    const auto next = led_.upper_bound(scan_cursor_);
    scan_cursor_ = next == led_.end() ? *led_.begin() : *next;
    HostedGroup* const group = find_in(groups_, scan_cursor_);
    if (group == nullptr || !group->leads()) continue;
    // A new leader would begin the transfer again, and may be the one that had no space for it.
    const SharedNode& node = *group->shared_node();
    if (!is_draining_ && (node.owes_snapshot() || node.keeps_log_for_receiver())) continue;
    const TransferReason reason = is_draining_ ? TransferReason::drain : TransferReason::balance;
    NodeId successor = NodeInternals::hand_over(*group->node(), reason, preference(own));
    // A drain takes only fit successors. But an idle leader writes nothing, so it never finds itself unfit.
    if (successor == nobody && is_disk_stalled)
      successor = NodeInternals::hand_over(*group->node(), TransferReason::asked, preference(own));
    if (successor == nobody) continue;
    links_.count_transfer(successor);
    successors_[scan_cursor_] = successor;
    --own;
    --left;
  }
}

// If most of a group's hosts are full, then all its followers report that they are, whatever space they have. So does
// a follower that has space for commands, but less than a new leader should have.
void Balancer::look_for_space(HostedGroup& group, std::uint64_t free_bytes, bool takes_commands) {
  const SharedNode& node = *group.shared_node();
  const bool needs_snapshot = node.owes_snapshot() && node.lacks_space_for_snapshot();
  if (!needs_snapshot && takes_commands) return;
  const PeerStates& hosts = links_.peers();
  const auto accepts = [&](NodeId id) {
    if (!hosts.contains(id)) return false;
    const PeerState& host = hosts.at(id);
    return !host.is_draining && host.free_bytes > free_bytes + (free_bytes / 8) &&
           (needs_snapshot || host.capacity <= Capacity::only_commands);
  };
  const auto has_more = [&](NodeId one, NodeId other) { return hosts.at(one).free_bytes > hosts.at(other).free_bytes; };
  NodeInternals::hand_over(*group.node(), TransferReason::space, {accepts, has_more});
}

}  // namespace keel::multi
