#include "node/snapshots/snapshot_sender.hpp"

#include <algorithm>
#include <utility>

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
  std::deque<SnapshotRequest>& queue = waiting_[*peer];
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

namespace {

// A store may return fewer bytes than asked for. Each short answer costs the receiver a round trip.
constexpr int max_reads_per_part = 32;

}  // namespace

void SnapshotSender::run() {
  offer_snapshots();
  answer_requests();
}

std::optional<Instant> SnapshotSender::next_deadline() const {
  return earliest(requests_.next_deadline(), is_snapshot_needed() ? node.if_ahead(next_offer_) : std::nullopt);
}

bool SnapshotSender::is_snapshot_needed() const {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  return leader != nullptr && std::ranges::count(leader->peers, ReplicationState::snapshot, &Progress::state) > 0;
}

void SnapshotSender::offer_snapshots() {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  const Instant now = node.now();
  if (!is_snapshot_needed() || snapshot_set.stored().empty() || now < next_offer_ || snapshot_set.may_differ()) return;
  if (raft.is_asleep()) return;  // whoever has put the node to sleep decides when to try again
  next_offer_ = now + raft.options().heartbeat_interval;
  for (const Progress& peer : leader->peers) {
    const bool is_alive = now < peer.last_heard + raft.options().election_timeout;
    if (peer.state != ReplicationState::snapshot || !is_alive) continue;
    const auto report = has_level_two(raft) ? reports.unconfirmed_by(peer.id) : std::nullopt;
    if (report) messenger.send(peer.id, *report);  // the report has the snapshot's digest
    messenger.send(peer.id, offer_of(snapshot_set.best_to_send(), holds_to_offer()));
  }
}

OfferedHolds SnapshotSender::holds_to_offer() const {
  if (raft.configurations().current()->format_level < format_with_histories) return {};
  return {holds.applied_entry(), holds.table()};
}

void SnapshotSender::offer_on_request(NodeId peer, Index first_useful) {
  trimmer.peer_asks(peer, first_useful);
  if (snapshot_set.newest() < first_useful || snapshot_set.stored().empty()) {
    return snapshotter.want(std::max(first_useful, Index(1)));  // the peer may have the whole log
  }
  messenger.send(peer, offer_of(snapshot_set.best_to_send(first_useful), holds_to_offer()));
}

void SnapshotSender::handle_request(NodeId from, const SnapshotRequest& request) {
  if (store == nullptr || snapshot_set.may_differ()) return send_part(from, request, {});
  if (request.max_bytes == 0) return offer_on_request(from, request.id.position.index);
  requests_.add(from, request);
}

void SnapshotSender::answer_requests() {
  while (const auto due = requests_.take(node.now(), options.snapshot_bytes_per_second)) {
    const SnapshotInfo* const info = snapshot_set.find(due->request.id.position);
    if (info == nullptr || info->checksum != due->request.id.checksum || snapshot_set.may_differ()) {
      send_part(due->peer, due->request, {});
    } else {
      snapshot_set.mark_served(info->base.position.index, due->peer);
      read_part(due->peer, due->request, {}, max_reads_per_part);
    }
  }
}

void SnapshotSender::read_part(NodeId to, const SnapshotRequest& request, Bytes so_far, int reads_left) {
  const std::size_t have = so_far.size();
  snapshot_set.read(request.id.position.index, request.offset + have, request.max_bytes - have,
                    [this, to, request, so_far = std::move(so_far), reads_left](const Result<Bytes>& more) mutable {
                      if (more) so_far.insert(so_far.end(), more->begin(), more->end());
                      const SnapshotInfo* const info = snapshot_set.find(request.id.position);
                      const bool has_more =
                          more && !more->empty() && info != nullptr && request.offset + so_far.size() < info->bytes;
                      if (has_more && so_far.size() < request.max_bytes && reads_left > 1)
                        return read_part(to, request, std::move(so_far), reads_left - 1);
                      send_part(to, request, so_far);
                    });
}

// Without bytes, the part says that the snapshot is gone.
void SnapshotSender::send_part(NodeId to, const SnapshotRequest& request, ByteView bytes) {
  requests_.answered(to);
  messenger.send(to, SnapshotPart{.id = request.id,
                                  .offset = request.offset,
                                  .gone = bytes.empty(),
                                  .bytes = bytes.empty() ? Payload() : Payload::copy_of(bytes)});
}

}  // namespace keel
