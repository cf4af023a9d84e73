#include "keel/raft/progress.hpp"

#include <algorithm>

namespace keel {

bool Progress::can_send(const RaftOptions& options) const {
  const bool window_full =
      inflight.size() >= options.max_inflight_messages || inflight_bytes >= options.max_inflight_bytes;
  return state != ReplicationState::snapshot && !probing && fetching == 0 && !window_full;
}

bool Progress::needs_reminder() const {
  switch (state) {
    case ReplicationState::probe: return probing;
    // Asks for the last entry sent. If everything in flight was lost (H10), the peer refuses at once.
    // After a late reply that has ended a probe or a snapshot, entries may be missing although none is in flight.
    case ReplicationState::pipeline: return match.next() < next && !acked_since_heartbeat;
    // Asks whether the peer's log reaches ours by now. This detects an installed snapshot however it was sent (H48).
    case ReplicationState::snapshot: return true;
  }
  return false;
}

void Progress::become_probe(Index first) {
  state = ReplicationState::probe;
  next = first;
  probing = false;
  fetching = 0;
  inflight.clear();
  inflight_bytes = 0;
}

void Progress::become_snapshot(Index first) {
  become_probe(first);
  state = ReplicationState::snapshot;
}

void Progress::become_pipeline() {
  state = ReplicationState::pipeline;
  probing = false;
}

void Progress::measure_lag(Index last, Instant now) {
  if (match < sync_goal) return;
  synced_at = sync_began;
  sync_goal = last;
  sync_began = now;
}

void Progress::on_sent(const Entries& entries) {
  std::size_t bytes = 0;
  for (const Entry& entry : entries)
    bytes += Log::cost(entry);
  if (!entries.empty() && inflight.empty()) {
    if (entries.front().index == match.next()) ++standstill.attempts;
    standstill.bytes = std::max(standstill.bytes, bytes);
  }
  if (state == ReplicationState::probe) {
    probing = true;
  } else if (!entries.empty()) {
    next = entries.back().index.next();
    inflight.push_back({entries.back().index, bytes});
    inflight_bytes += bytes;
  }
}

bool Progress::on_accepted(Index index) {
  if (index < match) return false;
  acked_since_heartbeat = acked_since_heartbeat || index > match;
  match = index;
  next = std::max(next, match.next());
  while (!inflight.empty() && inflight.front().last <= match) {
    inflight_bytes -= inflight.front().bytes;
    inflight.pop_front();
  }
  become_pipeline();
  return true;
}

bool Progress::on_refused(const AppendReply& reply, const Log& log) {
  if (state == ReplicationState::snapshot) return true;  // the peer refuses everything until the snapshot is installed
  // A probing leader only accepts the reply to its current probe; in pipeline a refusal above `match` means a gap. A
  // late refusal must never lower `match` (H6).
  const bool current = state == ReplicationState::probe ? reply.index == next.previous() : reply.index > match;
  if (!current || reply.index <= match) return false;
  const Index shared = std::max(std::min(reply.hint.index, reply.index.previous()), match);
  if (shared < log.base().index) {
    // The logs can only agree before our base, so the peer needs a snapshot: it gets one because `next` is compacted.
    // Probing above the base would be refused with the same hint forever (H11).
    become_probe(log.base().index);
  } else {
    become_probe(std::max(log.last_not_above(shared, reply.hint.term).index, match).next());
  }
  return true;
}

// Counting less than a peer holds is always safe, so a late duplicate of the reply does no harm.
bool Progress::on_lost(const AppendReply& reply, const Log& log) {
  if (reply.index != match || match == Index()) return false;
  match = Index();
  const Index shared = std::min(reply.hint.index, reply.index.previous());
  become_probe(log.last_not_above(shared, reply.hint.term).index.next());
  return true;
}

}  // namespace keel
