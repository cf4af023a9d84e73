#include "multi/peer_space.hpp"

#include <utility>

namespace keel::multi {
namespace {

// This host counts in any case: its own space is checked by the node.
bool has_majority_with(const Cluster& group, const LoopLinks& links, const auto& has_space) {
  return group.is_quorum([&](NodeId host) {
    const auto peer = links.peers().find(host);
    return host == links.self() || (peer != links.peers().end() && peer->second.is_up && has_space(host, peer->second));
  });
}

}  // namespace

Capacity PeerSpace::capacity_of(const Cluster& group) const {
  if (!links_.has_full_peer()) return Capacity::all;
  for (const Capacity least : {Capacity::only_commands, Capacity::only_deletions, Capacity::none}) {
    if (has_majority_with(group, links_, [least](NodeId, const PeerState& peer) { return peer.capacity <= least; }))
      return least;
  }
  return Capacity::all;
}

bool PeerSpace::majority_has(const Cluster& group, std::uint64_t free_bytes) const {
  const auto has_space = [&](NodeId host, const PeerState& peer) {
    const auto sent = unreported_.find(host);
    return peer.free_bytes >=
           free_bytes + (sent == unreported_.end() ? 0 : senders() * threads_ * sent->second.since_tick_before);
  };
  return has_majority_with(group, links_, has_space) ||
         !group.is_quorum([this](NodeId host) { return links_.is_up(host); });
}

void PeerSpace::count_proposed(const Leader& leader, std::uint64_t bytes) {
  for (const Progress& peer : leader.peers) {
    Unreported& sent = unreported_[peer.id];
    sent.since_last_tick += bytes;
    sent.since_tick_before += bytes;
  }
}

void PeerSpace::begin_tick() {
  std::erase_if(unreported_, [](const auto& each) { return each.second.since_last_tick == 0; });
  for (auto& [host, sent] : unreported_)
    sent.since_tick_before = std::exchange(sent.since_last_tick, 0);
}

// A peer that is unfit may be dropping these entries. They must not keep the deletions of other groups from it.
void PeerSpace::count_backlog(const Raft& raft) {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return;
  for (const Progress& peer : leader->peers) {
    if (peer.is_fit && peer.match < raft.log().last().index)
      unreported_[peer.id].since_last_tick += leader->uncommitted_bytes;
  }
}

}  // namespace keel::multi
