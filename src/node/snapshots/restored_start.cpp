#include "node/snapshots/restored_start.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "node/identity/first_position.hpp"

namespace keel {
namespace {

// No provisional election may reach the chosen term: see Raft::become_leader. Provisional terms are high only if a
// member of an earlier restore has spread its own.
constexpr std::uint64_t most_provisional_elections = 1000;

}  // namespace

// Only the provisional log has the founding, so it stays until this node has learned that number.
void RestoredStart::run() {
  const std::optional<PendingStart> pending = raft.configurations().current()->pending_start;
  if (!pending) return;
  if (!pending->is_chosen) return choose(*pending);
  if (raft.commit() >= raft.configurations().current_index() && !metadata.awaits_proposal())
    copy_snapshot({pending->term, pending->index});
}

// Raft refuses until the leader has committed its first entry. By then the voters have told their clocks.
void RestoredStart::choose(const PendingStart& pending) {
  if (raft.role() != RoleName::leader) return;
  const LogPosition first = first_position_after({pending.term, pending.index}, clock.median_clock());
  const Term term = std::max(first.term, raft.term() + most_provisional_elections);
  (void)raft.record({.pending_start = PendingStart{.term = term, .index = first.index, .is_chosen = true}});
}

// No command was applied since the restore, so every snapshot has the restored state.
void RestoredStart::copy_snapshot(LogPosition first) {
  snapshot_set.make_way_for(first.index);  // a copy that was saved just before a crash
  const bool is_busy = snapshot_set.is_saving() || snapshot_set.is_receiving() ||
                       snapshot_set.is_being_removed(first.index) || receiver.waits_for_restore(first.index);
  if (is_busy || snapshot_set.stored().empty() || node.now() < next_try_) return;
  const SnapshotInfo& source = snapshot_set.best_to_send();
  Configuration members = *raft.configurations().current();
  members.pending_start.reset();
  if (members.format_level >= format_with_directories) members.changed_at = first.index;
  LogBase base = source.base;
  base.position = first;
  base.configuration = std::make_shared<const Configuration>(std::move(members));
  auto read = [this, index = source.base.position.index, next = std::make_shared<std::uint64_t>()](
                  std::size_t max_bytes, Completion<Bytes> done) {
    snapshot_set.keep_for_reader(index);
    snapshot_set.read(index, *next, max_bytes,
                      [weak = std::weak_ptr(next), done = std::move(done)](Result<Bytes> piece) mutable {
                        const auto offset = weak.lock();
                        if (offset == nullptr) return;
                        if (piece) *offset += piece->size();
                        done(std::move(piece));
                      });
  };
  snapshot_set.save(SnapshotSet::Origin::peer, std::move(base), std::move(read),
                    [this](const Result<SnapshotInfo>& copy) { node.feed([&] { copied(copy); }); });
}

void RestoredStart::copied(const Result<SnapshotInfo>& copy) {
  if (!copy) {
    next_try_ = node.now() + 10 * raft.options().election_timeout;
    return node.record(SnapshotFailed{copy.error()});
  }
  snapshot_set.add(*copy);
  receiver.snapshot_arrived(*copy);
}

}  // namespace keel
