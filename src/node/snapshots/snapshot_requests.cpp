#include "node/snapshots/snapshot_requests.hpp"

#include <algorithm>

#include "node/snapshots/snapshot_window.hpp"

namespace keel {

void SnapshotRequests::add(NodeId peer, const SnapshotRequest& request) {
  std::deque<SnapshotRequest>& queue = waiting_[peer];
  if (!queue.empty() && queue.front().id != request.id) queue.clear();
  std::erase_if(queue, [&](const SnapshotRequest& each) { return each.offset == request.offset; });
  if (queue.size() < max_per_peer) queue.push_back(request);
}

std::optional<SnapshotRequests::Due> SnapshotRequests::take(Instant now, std::uint64_t bytes_per_second) {
  const std::optional<NodeId> peer = now >= next_answer_ ? next_peer() : std::nullopt;
  if (!peer) return std::nullopt;
  std::deque<SnapshotRequest>& queue = waiting_.at(*peer);
  Due due{*peer, queue.front()};
  queue.pop_front();
  if (queue.empty()) waiting_.erase(*peer);
  reading_.insert(*peer);
  last_served_ = *peer;
  std::uint64_t bytes = std::min(due.request.max_bytes, SnapshotWindow::most_piece);
  if (bytes_per_second > 0) {
    // Under a rate limit the pieces are small, so that no peer waits for long.
    bytes = std::min(bytes, std::max<std::uint64_t>(bytes_per_second / 8, SnapshotWindow::least_piece));
    next_answer_ = now + Duration(std::chrono::seconds(1)) * bytes / bytes_per_second;
  }
  due.request.max_bytes = static_cast<std::uint32_t>(bytes);
  return due;
}

std::optional<Instant> SnapshotRequests::next_deadline() const {
  return next_peer() ? std::optional(next_answer_) : std::nullopt;
}

// Serves the peers round-robin, so that each gets its share.
std::optional<NodeId> SnapshotRequests::next_peer() const {
  std::optional<NodeId> first;
  for (const auto& [peer, queue] : waiting_) {
    if (reading_.contains(peer)) continue;
    if (peer > last_served_) return peer;
    if (!first) first = peer;
  }
  return first;
}

}  // namespace keel
