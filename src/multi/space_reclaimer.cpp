#include "multi/space_reclaimer.hpp"

#include <algorithm>
#include <vector>

namespace keel::multi {
namespace {

bool is_much_smaller(std::uint64_t bytes, std::uint64_t before) { return bytes <= before - (before / 4); }

Duration time_to_write(std::uint64_t bytes) {
  return std::chrono::microseconds(static_cast<std::int64_t>(bytes) * 1'000'000 / SpaceReclaimer::bytes_per_second);
}

}  // namespace

// One snapshot per tick, because a state machine may block the loop while it saves.
void SpaceReclaimer::tick(std::uint64_t small_bytes) {
  if (paid_at_ > executor_.now() + burst) return;
  for (std::size_t looks = std::min(groups_.size(), looks_per_tick); looks > 0; --looks) {
    auto next = groups_.upper_bound(looked_until_);
    if (next == groups_.end()) next = groups_.begin();
    looked_until_ = next->first;
    if (is_due(*next->second, small_bytes)) return reclaim(*next->second);
  }
}

bool SpaceReclaimer::is_due(const HostedGroup& group, std::uint64_t small_bytes) {
  if (group.raft() == nullptr) return false;
  const std::vector<SnapshotInfo> stored = group.node()->snapshots();
  if (stored.empty() || std::max(stored.front().bytes, stored.back().bytes) <= small_bytes) {
    remove(group.id());
    return false;
  }
  const Index newest = stored.back().base.position.index;
  const bool has_shrunk =
      group.machine().shrunk_at() > newest || is_much_smaller(stored.back().bytes, stored.front().bytes);
  Wait& wait = waits_[group.id()];
  if (!has_shrunk && group.machine().changed_at() <= newest) {
    wait.since.reset();
    return false;
  }
  const Instant now = executor_.now();
  // A group that keeps taking regular snapshots needs none by age.
  if (!wait.since || (!has_shrunk && wait.newest != newest)) wait.since = now;
  wait.newest = newest;
  if (now < wait.since.value_or(now) + (has_shrunk ? wait_after_deletion : wait_after_change) * (1 << wait.doublings))
    return false;
  wait.since = now;
  wait.doublings = std::min(wait.doublings + 1, max_doublings);
  return true;
}

// A node keeps its last two snapshots, so a large one goes only with the second small one. That needs a further entry, which an idle
// group gets from a check of its states.
void SpaceReclaimer::reclaim(const HostedGroup& group) {
  Node& node = *group.node();
  const std::vector<SnapshotInfo> stored = node.snapshots();
  const std::uint64_t expected = stored.back().bytes;
  paid_at_ = std::max(paid_at_, executor_.now()) + time_to_write(expected);
  const auto saved = [this, &group, expected, oldest = stored.front().bytes,
                      before = stored.back().base.position.index](const Result<Index>& index) {
    if (!index || *index == before || group.node() == nullptr) return;
    const std::uint64_t bytes = group.node()->status().snapshot_bytes;
    paid_at_ += time_to_write(bytes) - time_to_write(expected);
    if (is_much_smaller(bytes, std::max(expected, oldest))) remove(group.id());
  };
  if (group.raft()->last_applied() > stored.back().base.position.index) return node.take_snapshot(saved);
  node.verify(wait_after_deletion, [&group, saved](const Result<StateCheck>&) {
    if (group.node() != nullptr) group.node()->take_snapshot(saved);
  });
}

}  // namespace keel::multi
