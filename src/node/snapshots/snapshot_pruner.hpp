#pragma once

#include <optional>

#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/state/snapshot_space.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/restorer.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

struct SnapshotPrunerNeeds {
  Runtime& node;
  const LogStore& log;
  SnapshotStore* store;
  const Applier& applier;
  SnapshotSpace& room;
  const MachineState& state;
  SnapshotSet& snapshot_set;
  LogSpace& space;
  const Restorer& restorer;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Carries out what SnapshotSpace decides when the log or the snapshots run out of space.
class SnapshotPruner : private SnapshotPrunerNeeds {
 public:
  explicit SnapshotPruner(const SnapshotPrunerNeeds& needs) : SnapshotPrunerNeeds(needs) {}

  // Call this before deciding whether to take a snapshot. `may_save`: a new snapshot would not have to wait.
  void make_room_if_needed(bool may_save);
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  // Call this before the store saves a snapshot, and `set_space_aside` as well if it is the node's own.
  void prepare_save();
  void set_space_aside();
  void saved() { room.saved(space_settles_at()); }
  // SnapshotSituation::log.
  [[nodiscard]] LogStats log_for_policy();

 private:
  [[nodiscard]] bool may_make_room() const;
  void make_room();
  void end_making_room(bool has_freed);
  [[nodiscard]] Instant space_settles_at() const;
};

}  // namespace keel
