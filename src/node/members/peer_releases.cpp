#include "node/members/peer_releases.hpp"

#include <algorithm>

namespace keel {
namespace {

constexpr int longest_peer_pause = 10;  // election timeouts

}  // namespace

const MemberRelease* PeerReleases::find(NodeId peer) const {
  const auto found = reports_.find(peer);
  return found == reports_.end() ? nullptr : &found->second;
}

const MemberRelease* PeerReleases::find_alive(NodeId peer, int timeouts) const {
  const auto* const leader = std::get_if<Leader>(&raft_.role_state());
  if (leader == nullptr || raft_.is_asleep()) return find(peer);
  const auto progress = std::ranges::find(leader->peers, peer, &Progress::id);
  const Duration timeout = timeouts * raft_.options().election_timeout;
  return progress != leader->peers.end() && raft_.now() < progress->last_heard + timeout ? find(peer) : nullptr;
}

bool PeerReleases::needs_take_over(NodeId peer) const {
  const MemberRelease* const report = find(peer);
  if (report == nullptr) return false;
  return report->rank == StateRank::replaying ? report->name != own_ : report->rank != StateRank::current;
}

bool PeerReleases::is_canary(NodeId peer) const {
  return needs_take_over(peer) && find(peer)->name != own_ && (would_give_way(peer) || !is_outnumbered(own_));
}

bool PeerReleases::any_needs_take_over() const {
  return std::ranges::any_of(reports_, [this](const auto& each) {
    return raft_.cluster().can_lead(each.first) && needs_take_over(each.first);
  });
}

bool PeerReleases::has_current_peer() const {
  return std::ranges::any_of(reports_, [this](const auto& each) {
    return raft_.cluster().can_lead(each.first) && find_alive(each.first) != nullptr && !needs_take_over(each.first);
  });
}

bool PeerReleases::would_give_way(NodeId peer) const {
  return needs_take_over(peer) && has_current_peer() && !has_majority(find(peer)->name);
}

bool PeerReleases::has_only_other_releases() const { return any_needs_take_over() && !has_current_peer(); }

bool PeerReleases::has_majority(std::uint64_t release) const {
  return raft_.cluster().is_quorum([&](NodeId id) {
    if (id == raft_.options().id) return release == own_;
    const MemberRelease* const report = find(id);
    return report != nullptr && report->name == release && !report->is_held;
  });
}

bool PeerReleases::is_outnumbered(std::uint64_t release) const {
  return raft_.cluster().is_quorum([&](NodeId id) {
    const MemberRelease* const report = find(id);
    return id == raft_.options().id ? release != own_ : report != nullptr && report->name != release;
  });
}

bool PeerReleases::are_all_different() const {
  SmallSet<std::uint64_t> names;
  for (const NodeId id : raft_.cluster().incoming()) {
    const MemberRelease* const report = find(id);
    if (id != raft_.options().id && report == nullptr) return false;
    if (!names.insert(report == nullptr ? own_ : report->name).second) return false;
  }
  return names.size() > 2;
}

// A peer that merely pauses still counts, or the node that completes the majority would get ready too early.
bool PeerReleases::serves_with(NodeId peer, std::uint64_t release) const {
  const MemberRelease* const report = find_alive(peer, longest_peer_pause);
  return report != nullptr && report->name == release && report->serves;
}

bool PeerReleases::succeeds_own(std::uint64_t release) const {
  return release != own_ && raft_.cluster().is_quorum([&](NodeId id) { return serves_with(id, release); });
}

bool PeerReleases::may_succeed_own(std::uint64_t release) const {
  const bool is_new = raft_.now() < cleared_at_ + (longest_peer_pause * raft_.options().election_timeout);
  return release != own_ && raft_.cluster().is_quorum([&](NodeId id) {
    return serves_with(id, release) || (is_new && id != raft_.options().id && find(id) == nullptr);
  });
}

}  // namespace keel
