#include "hosts/space/space_reclaimer.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace keel::multi {
namespace {

constexpr std::uint64_t least_log_bytes = 16u << 10;

bool is_much_smaller(std::uint64_t bytes, std::uint64_t before) { return bytes <= before - (before / 4); }

// A snapshot that somebody is reading stays beside the last two.
std::uint64_t largest_of(const std::vector<SnapshotInfo>& stored) {
  return stored.empty() ? 0 : std::ranges::max_element(stored, {}, &SnapshotInfo::bytes)->bytes;
}

Duration time_to_write(std::uint64_t bytes) {
  return std::chrono::microseconds(static_cast<std::int64_t>(bytes) * 1'000'000 / SpaceReclaimer::bytes_per_second);
}

// The log before the newest snapshot is dropped only with the next snapshot, however large its commands were.
bool retains_large_log(const HostedGroup& group, const std::vector<SnapshotInfo>& stored, std::uint64_t share_of_log) {
  if (stored.empty() || group.raft()->log().base().index >= stored.back().base.position.index) return false;
  return group.node()->status().log.bytes > 4 * std::max({share_of_log, least_log_bytes, largest_of(stored)});
}

// A follower that has no space for some entries gets the snapshot in their place only when the leader has dropped them.
bool keeps_entries_of_full_peer(const HostedGroup& group, Index snapshot) {
  const auto* leader = std::get_if<Leader>(&group.raft()->role_state());
  return leader != nullptr && std::ranges::any_of(leader->peers, [&](const Progress& peer) {
           if (peer.is_fit || peer.match >= snapshot || peer.match < group.raft()->log().base().index) return false;
           const std::map<NodeId, Fitness> reports = group.node()->status().peer_fitness;
           return reports.contains(peer.id) && reports.at(peer.id) == Fitness::full;
         });
}

// Even a tiny snapshot may have replaced a large log.
void ask_to_drop_replaced(HostedGroup& group, const std::vector<SnapshotInfo>& stored) {
  if (stored.empty()) return;
  const Index newest = stored.back().base.position.index;
  if (stored.size() > 1 || group.raft()->log().base().index < newest) group.shared_node()->notice_full_disk();
}

}  // namespace

// One snapshot per tick, because a state machine may block the loop while it saves.
void SpaceReclaimer::tick(std::uint64_t share_of_log, bool is_nearly_full) {
  for (std::size_t looks = std::min(groups_.size(), looks_per_tick); looks > 0; --looks) {
    auto next = groups_.upper_bound(scan_cursor_);
    if (next == groups_.end()) next = groups_.begin();
    scan_cursor_ = next->first;
    if (is_due(*next->second, share_of_log, is_nearly_full)) return reclaim(*next->second);
  }
}

bool SpaceReclaimer::is_due(HostedGroup& group, std::uint64_t share_of_log, bool is_nearly_full) {
  if (group.raft() == nullptr || group.machine().flushable() != nullptr) return false;
  const std::uint64_t small_bytes = is_nearly_full ? 1u << 10 : std::max(share_of_log / 8, least_log_bytes);
  const std::vector<SnapshotInfo> stored = group.node()->snapshots();
  if (is_nearly_full) ask_to_drop_replaced(group, stored);
  // A snapshot that was kept for a reader pins the log after it. After a restart, only saving another drops it.
  const bool has_extra = stored.size() > 2 || retains_large_log(group, stored, share_of_log) ||
                         (!stored.empty() && keeps_entries_of_full_peer(group, stored.back().base.position.index));
  if (largest_of(stored) <= small_bytes && !has_extra) {
    remove(group.id());
    return false;
  }
  const Index newest = stored.back().base.position.index;
  const Index deletion = group.machine().shrunk_at();
  const bool has_shrunk = has_extra || deletion > newest || is_much_smaller(stored.back().bytes, largest_of(stored));
  const Instant now = executor_.now();
  Wait& wait = waits_[group.id()];
  // A group that keeps taking regular snapshots needs none by age.
  const bool has_saved = std::exchange(wait.newest, newest) != newest;
  if (has_saved || (!has_shrunk && group.machine().changed_at() <= newest)) wait.since = now;

  const bool is_urgent = is_nearly_full && deletion > newest;
  if (is_urgent && deletion != wait.tried_deletion) wait.doublings_after_deletion = 0;
  int& doublings = has_shrunk ? wait.doublings_after_deletion : wait.doublings_after_change;
  if (now < wait.since + (has_shrunk ? wait_after_deletion : wait_after_change) * (1 << doublings)) return false;
  if (paid_at_ > now + burst && !is_urgent) return false;
  wait.since = now;
  wait.tried_deletion = deletion;
  doublings = std::min(doublings + 1, max_doublings);
  return true;
}

// A node keeps its last two snapshots, so a large snapshot is dropped only with the second small one.
void SpaceReclaimer::reclaim(HostedGroup& group) {
  const std::vector<SnapshotInfo> stored = group.node()->snapshots();
  const std::uint64_t expected = stored.back().bytes;
  paid_at_ = std::max(paid_at_, executor_.now()) + time_to_write(expected);
  const auto saved = [this, &group, expected, largest = largest_of(stored),
                      before = stored.back().base.position.index](const Result<Index>& index) {
    if (!index || *index == before || group.node() == nullptr) return;
    if (group.leads()) group.node()->wake();  // a follower that is short of space may fit the new snapshot
    const std::uint64_t bytes = group.node()->status().snapshot_bytes;
    paid_at_ += time_to_write(bytes) - time_to_write(expected);
    if (is_much_smaller(bytes, expected) || is_much_smaller(largest_of(group.node()->snapshots()), largest))
      remove(group.id());
  };
  group.shared_node()->take_newer_snapshot(wait_after_deletion, saved);
}

}  // namespace keel::multi
