#include "node/snapshots/log_trimmer.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

// In election timeouts: how long a snapshot stays after its last use, and how long while a peer needs it but does not
// read it. Such a snapshot holds the log, and space that the snapshots of other groups wait for.
constexpr int timeouts_after_use = 4;
constexpr int timeouts_for_a_peer = Receivers::longest_patience;
constexpr int timeouts_after_failure = 10;
constexpr int timeouts_for_a_flush = 60;  // before a warning
constexpr int most_unread_doublings = 4;

}  // namespace

void LogTrimmer::use(StateOnDisk& disk) {
  disk_ = &disk;
  snapshot_set.set_on_demand();
  node.wake();
}

void LogTrimmer::trim() {
  if (applier.applied() <= raft.log().base().index) return;
  add_round();
  node.wake();
}

// It takes two rounds to trim a burst, so two that fall due during one slow flush must not count as one.
void LogTrimmer::add_round() { rounds_due_ = std::min(rounds_due_ + 1, 2); }

void LogTrimmer::run() {
  if (disk_ == nullptr) return;
  warn_of_late_flush();
  if (std::exchange(newest_, snapshot_set.newest()) != newest_) newest_since_ = node.now();
  if (!restorer.has_state() || state.is_broken()) {
    earlier_.reset();
    recoverable_.reset();
    durable_ = {};
    ++restores_;
    return;
  }
  compact();
  drop_unused_snapshots();
  if (!has_base()) return;
  if (!earlier_) earlier_ = std::make_unique<const LogBase>(current_base());
  if (wants_flush() && !is_flushing_ && !snapshot_set.is_saving() && node.now() >= next_flush_) flush();
}

// A peer's routine reply may end its need for a snapshot, or for the log.
bool LogTrimmer::is_steady() const {
  if (disk_ == nullptr) return true;
  if (recoverable_ || !snapshot_set.stored().empty()) return false;
  return earlier_ && snapshot_set.newest() == newest_ && (is_flushing_ || !wants_flush());
}

std::optional<Instant> LogTrimmer::next_deadline() const {
  if (disk_ == nullptr) return std::nullopt;
  std::optional<Instant> next = earliest(node.if_ahead(next_flush_), node.if_ahead(flush_late_at_));
  for (const SnapshotInfo& each : snapshot_set.stored())
    next = earliest(next, node.if_ahead(expiry_of(each.base.position.index)));
  return next;
}

// The node's own state must have caught up with the machine. As with a snapshot, the founding must not be left out.
bool LogTrimmer::has_base() const {
  const Index position = applier.position();
  return position > Index(1) && position == applier.applied() && position >= state.reported() &&
         !founding.is_ahead_of_machine();
}

LogBase LogTrimmer::current_base() const {
  LogBase base = raft.base_at(applier.position());
  base.time = state.log_time();
  return base;
}

// No entry before the log's base is read again after a restart, so the consumers' names must be durable first.
void LogTrimmer::flush() {
  is_flushing_ = true;
  flush_late_at_ = node.now() + timeouts_for_a_flush * raft.options().election_timeout;
  const bool is_round = rounds_due_ > 0;
  if (is_round) --rounds_due_;
  auto done =
      node.completion([this, base = current_base(), is_round, restores = restores_](const Result<Index>& durable) {
        is_flushing_ = false;
        flush_late_at_ = {};
        node.feed([&] {
          if (restores == restores_ && restorer.has_state() && !state.is_broken()) flushed(base, is_round, durable);
        });
      });
  holds.when_durable(holds.applied_entry(),
                     [this, done = std::move(done)]() mutable { disk_->flush(std::move(done)); });
}

void LogTrimmer::warn_of_late_flush() {
  if (flush_late_at_ == Instant() || node.now() < flush_late_at_) return;
  flush_late_at_ = {};
  node.record(OptionsWarning{
      "the state machine has not finished its flush, and the log grows until it does: check the disk, and that "
      "Flushable::flush calls `done`"});
}

void LogTrimmer::flushed(const LogBase& base, bool is_round, const Result<Index>& durable) {
  if (durable) durable_ = std::max(durable_, std::min(*durable, base.position.index));
  if (!durable)
    node.record(SnapshotFailed{{durable.error().code, "cannot flush the state: " + durable.error().message}});
  if (durable_ < base.position.index) {
    if (is_round) add_round();
    next_flush_ = node.now() + timeouts_after_failure * raft.options().election_timeout;
    return;
  }
  if (!is_round) return;
  // The log must continue a snapshot that is still being saved, so the round is repeated after it.
  if (snapshot_set.is_saving()) return add_round();
  recoverable_ = std::exchange(earlier_, std::make_unique<const LogBase>(base));
  compact();
}

// A peer that is receiving a snapshot continues from the log afterwards.
bool LogTrimmer::is_held_by(const SnapshotInfo& snapshot) const {
  return recoverable_ && snapshot.base.position.index < recoverable_->position.index;
}

// Runs in each turn, because a host that the log has filled applies nothing more, and so begins no further round.
void LogTrimmer::compact() {
  if (!recoverable_) return;
  const std::vector<SnapshotInfo>& stored = snapshot_set.stored();
  const LogBase& base = !stored.empty() && is_held_by(stored.front()) ? stored.front().base : *recoverable_;
  if (base.position.index > raft.log().base().index && base.position.index <= state.reported()) retention.compact(base);
  if (raft.log().base().index >= recoverable_->position.index) recoverable_.reset();
}

void LogTrimmer::peer_asks(NodeId peer, Index first_useful) {
  if (newest_ < first_useful) superseded_ = newest_;
  asker_ = peer;
  asked_until_ = node.now() + raft.options().election_timeout;
}

std::vector<NodeId> LogTrimmer::receivers() const {
  std::vector<NodeId> peers;
  if (node.now() < asked_until_) peers.push_back(asker_);
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr || raft.is_asleep()) return peers;
  for (const Progress& peer : leader->peers) {
    if (peer.state == ReplicationState::snapshot && node.now() < peer.last_heard + raft.options().election_timeout)
      peers.push_back(peer.id);
  }
  return peers;
}

bool LogTrimmer::admit_snapshot() { return node.now() >= next_snapshot_ && disk_->admit_snapshot(); }

Instant LogTrimmer::expiry_of(Index snapshot) const {
  const Instant used = std::max(newest_since_, snapshot_set.last_read_of(snapshot));
  const bool is_offered = snapshot == newest_ && snapshot > superseded_ && is_needed_by_peer();
  const Duration time = (is_offered ? timeouts_for_a_peer : timeouts_after_use) * raft.options().election_timeout;
  return std::max(used + time, snapshot_set.awaited_until(snapshot));
}

bool LogTrimmer::has_expired(Index snapshot) const { return snapshot <= newest_ && node.now() >= expiry_of(snapshot); }

// A slow reader must not fill this disk. Only space sets the limit: under a steady load, each transfer of a large state
// would exceed a fixed one.
bool LogTrimmer::holds_too_much(const SnapshotInfo& snapshot) const {
  if (!is_held_by(snapshot) || state.log_bytes() <= std::max(node.options().min_free_bytes, 2 * snapshot.bytes))
    return false;
  return !retention.keeps_for_others();
}

// A start that finds the machine at or below `distrusted_index` loads the snapshot again.
void LogTrimmer::drop_unused_snapshots() {
  if (durable_ <= metadata.notes().recovery_state.distrusted_index) return;
  while (!snapshot_set.stored().empty()) {
    const Index oldest = snapshot_set.stored().front().base.position.index;
    if (oldest > durable_ || (!has_expired(oldest) && !holds_too_much(snapshot_set.stored().front()))) return;
    const bool is_unread = oldest > superseded_ && is_needed_by_peer();
    unread_snapshots_ = is_unread ? std::min(unread_snapshots_ + 1, most_unread_doublings) : 0;
    next_snapshot_ = node.now() + timeouts_after_use * ((1 << unread_snapshots_) - 1) * raft.options().election_timeout;
    snapshot_set.drop(oldest);
    compact();
  }
}

}  // namespace keel
