#include "node/snapshots/log_relief.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace keel {
namespace {

constexpr int most_relief_doublings = 20;
constexpr Duration longest_pause_of_consumer = std::chrono::seconds(2);

}  // namespace

void LogRelief::run() {
  if (!snapshot_set.is_supported() || !is_stuck()) {
    if (applier.position() >= raft.commit()) doublings_ = 0;
    return stuck_.reset();
  }
  if (!stuck_) stuck_ = std::make_unique<Stuck>(std::max(raft.commit(), applier.applied()));
  if (stuck_->postponed && !stuck_->wanted && !keeps_for_callers())
    stuck_->arrived = std::exchange(stuck_->postponed, {});
  if (stuck_->arrived) return finish(*stuck_->arrived);
  const Index next = std::max(stuck_->commit, snapshot_set.newest().next());
  if (!stuck_->wanted && next <= raft.commit() && is_due()) stuck_->wanted = next;
}

// States on disk leave a host's other groups space by themselves: see Shortage::machine_behind.
bool LogRelief::is_stuck() const {
  if (state.is_broken() || progress.is_hung()) return true;
  return !node.policy().waits_for_stuck_machine && !snapshot_set.is_on_demand() &&
         progress.stalled_for() >= raft.options().election_timeout && space.pressure() >= Pressure::high;
}

// A machine that seems to hang may only be slow. A snapshot would then cost this node's callers their replies, and its
// consumers their entries. Consumers are refused meanwhile, and keep asking.
bool LogRelief::keeps_for_callers() const {
  const bool is_awaited = submitter.waiting() > 0 || node.now() < consumers.last_call() + longest_pause_of_consumer;
  const bool is_needed = snapshot_set.is_needed(raft.commit()) || (is_awaited && !state.is_broken());
  return is_needed && log.stats().bytes < options.max_held_log_bytes && space.pressure() == Pressure::low;
}

bool LogRelief::is_due() {
  const Index last = raft.log().last().index;
  if (last == raft.log().base().index || raft.is_stalled() || keeps_for_callers()) return false;
  if (space.drops_entries() && !snapshot_set.is_on_demand()) return true;
  stuck_->least_bytes = std::min(stuck_->least_bytes, log.stats().bytes);
  return snapshotter.would_be_due(bytes_after(snapshot_set.newest()) >> doublings_);
}

// An estimate, as if all entries had one size.
std::uint64_t LogRelief::bytes_after(Index snapshot) const {
  const Index base = raft.log().base().index;
  const Index last = raft.log().last().index;
  const std::uint64_t stored = log.stats().bytes;
  const std::uint64_t bytes = stuck_->kept_bytes + stored - std::min(stuck_->least_bytes, stored);
  return last == base ? 0 : std::min(bytes, stored) / (last - base) * (last - std::clamp(snapshot, base, last));
}

bool LogRelief::fetch(Index entry) {
  if (!stuck_) return false;
  if (stuck_->fetched >= entry) return true;
  if (!stuck_->arrived) stuck_->wanted = std::max({entry, stuck_->commit, snapshot_set.newest()});
  return false;
}

void LogRelief::arrived(LogPosition snapshot) {
  if (wants(snapshot.index)) stuck_->arrived = snapshot;
}

// Raft must first have passed the snapshot's entries to the applier, which it does once they are durable here.
void LogRelief::finish(LogPosition snapshot) {
  const SnapshotInfo* const info = snapshot_set.find(snapshot);
  if (info != nullptr && raft.log().has(snapshot) && snapshot.index >= applier.applied()) {
    if (snapshot.index > std::min(raft.commit(), raft.log().stable()) || raft.has_output()) return;
    stuck_->kept_bytes = bytes_after(snapshot.index);
    stuck_->postponed = keeps_for_callers() ? std::optional(snapshot) : std::nullopt;
    if (snapshot.index > raft.log().base().index && !stuck_->postponed) replace_log(SnapshotInfo(*info));
    stuck_->fetched = snapshot.index;
    stuck_->least_bytes = log.stats().bytes;
  }
  stuck_->arrived.reset();
  stuck_->wanted.reset();
}

// Afterwards the node is as one that has lagged, has taken this snapshot in place of its log, and has not loaded it yet.
void LogRelief::replace_log(const SnapshotInfo& info) {
  const Index index = info.base.position.index;
  if (std::exchange(pieces_read_, restorer.pieces_read()) != restorer.pieces_read() && restorer.is_installing())
    doublings_ = std::min(doublings_ + 1, most_relief_doublings);
  const Error unknown{ErrorCode::leadership_lost,
                      "this node took over a snapshot from the leader; the command may have been applied"};
  submitter.end_all(unknown, unknown);
  restorer.install(info);
  raft.applied(index);
  snapshot_set.compact_to(info.base);
  snapshot_set.remove_obsolete(index);
}

}  // namespace keel
