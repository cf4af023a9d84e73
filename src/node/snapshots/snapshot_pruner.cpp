#include "node/snapshots/snapshot_pruner.hpp"

#include <limits>

namespace keel {

void SnapshotPruner::make_room_if_needed(bool may_save) {
  if (!may_make_room()) return;
  if (!space.has_reserve()) room.log_refused(node.now());
  const bool has_more_to_save = applier.position() > snapshot_set.newest() && may_save && node.policy().owns_disk;
  if (room.is_log_full() && !has_more_to_save) room.want_room();
  if (room.wants_room()) make_room();
}

std::optional<Instant> SnapshotPruner::next_deadline() const {
  return may_make_room() ? room.next_deadline(node.now()) : std::nullopt;
}

// A host's policy asks the ledger, which costs much less.
LogStats SnapshotPruner::log_for_policy() { return space.is_shared() ? LogStats() : log.stats(); }

bool SnapshotPruner::may_make_room() const {
  return !snapshot_set.is_saving() && !snapshot_set.is_receiving() && !restorer.is_installing() && !state.is_broken();
}

// Reads the whole newest snapshot before dropping anything. The older snapshot and the log after it are the only other
// copy of the newest one's state on this disk.
void SnapshotPruner::make_room() {
  if (snapshot_set.stored().empty()) return end_making_room(false);
  const LogBase newest = snapshot_set.stored().back().base;
  const Index index = newest.position.index;
  const bool frees_space = snapshot_set.stored().size() > 1 || raft.log().base().index < index;
  if (!frees_space || snapshot_set.unloadable().contains(index) || !raft.log().has(newest.position))
    return end_making_room(false);
  // After a restart no leader may be able to say what is committed. A snapshot has only committed entries.
  if (index > raft.commit()) (void)raft.install(newest);
  const auto check = room.next_read(index);
  if (!check) return;
  snapshot_set.read(index, check->offset, background_piece, [this, newest, index](const Result<Bytes>& bytes) {
    room.read_ended(bytes ? bytes->size() : 0);
    if (bytes && !bytes->empty()) return;
    const bool replaces_older = bytes && snapshot_set.newest() == index && index <= state.reported();
    end_making_room(replaces_older);
    if (!replaces_older) return;
    snapshot_set.mark_readable(index);
    node.feed([&] { snapshot_set.compact_to(newest); });
  });
}

void SnapshotPruner::end_making_room(bool has_freed) {
  const Instant now = node.now();
  // The stores need a moment to remove files.
  room.end_making_room(has_freed ? now + raft.options().heartbeat_interval : now, space_settles_at());
}

Instant SnapshotPruner::space_settles_at() const { return node.now() + raft.options().election_timeout / 2; }

// Limits the space that the snapshot store reserves for the log. A log that already refuses commands needs the snapshot
// more than it needs the reserve.
void SnapshotPruner::prepare_save() {
  room.save_begins(node.now(), space.free_bytes());
  std::uint64_t reserve = std::numeric_limits<std::uint64_t>::max();
  if (room.needs_reserve()) {
    const bool takes_commands = !space.is_full() && space.fits(SpaceUse::command);
    reserve = space.floor(takes_commands ? SpaceUse::command : SpaceUse::snapshot);
  }
  store->limit_reserve(reserve);
}

// Keeps disk space for the next snapshot. The state has grown by about the applied entries at most. Older snapshots can
// be removed. If the snapshot is too large in any case, the log keeps its allowance: it may serve for long, while the
// operator adds space.
void SnapshotPruner::set_space_aside() {
  const LogStats stats = log.stats();
  if (!stats.disk_limits || !node.policy().owns_disk) return;
  const std::uint64_t newest = snapshot_set.stored().empty() ? 0 : snapshot_set.stored().back().bytes;
  std::uint64_t older = 0;
  for (std::size_t i = 0; i + 1 < snapshot_set.stored().size(); ++i)
    older += snapshot_set.stored()[i].bytes;
  room.set_aside(above(newest, older) > stats.left ? 0 : above(newest + state.log_bytes(), older));
}

}  // namespace keel
