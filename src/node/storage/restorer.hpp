#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "node/state/applier.hpp"
#include "node/state/digester.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/log_repair.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/snapshot_digests.hpp"
#include "node/storage/snapshot_set.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

struct RestorerNeeds {
  Runtime& node;
  StateMachine& machine;
  SnapshotStore* store;
  Applier& applier;
  MachineDigester& digester;
  MachineState& state;
  SnapshotSet& snapshot_set;
  const SnapshotDigests& digests;
  LogRepair& repair;
  MetadataStore& metadata;
  const MachineStack& stack;
  const Raft& raft = node.raft();
};

// Restores the state machine from a snapshot, and falls back to older ones or to the leader's if that fails.
//
// Only the store can call a snapshot damaged. A release that cannot load a snapshot fails on all nodes alike, and would
// otherwise destroy every copy. Even a damaged snapshot stays until the state has reached its index, unless its
// replacement needs the space.
class Restorer : private RestorerNeeds {
 public:
  explicit Restorer(const RestorerNeeds& needs) : RestorerNeeds(needs) {}

  void install(const SnapshotInfo& info);
  // At the start: the machine is behind this snapshot, and continues from the log.
  void keep_in_reserve(Index snapshot) { reserve_ = snapshot; }
  // Call this when an entry cannot be applied. Installs the snapshot in reserve if it contains the entry, and returns
  // whether it does.
  bool install_instead_of(Index entry);
  void lose_state(const Error& why);
  // Whether the state machine has a state that commands can be applied to.
  [[nodiscard]] bool has_state() const { return !installing_ && !state.is_lost(); }
  [[nodiscard]] bool is_installing() const { return installing_ != nullptr; }
  // The index of the snapshot that is being installed; 0: none.
  [[nodiscard]] Index installing() const { return installing_ ? installing_->base.position.index : Index(); }
  // The number of pieces that the state machine has read, over all restores.
  [[nodiscard]] std::uint64_t pieces_read() const { return pieces_read_; }

  // This write replaces the log. The state machine is restored only when the write is durable.
  void log_reset_begins(WriteId write) { reset_ = write; }
  void written(WriteId write);
  void restore_if_due();

 private:
  struct Attempt {
    SnapshotInfo info;
    // The store has reported damage; an error of the state machine proves nothing about the bytes.
    bool is_damaged = false;
  };

  [[nodiscard]] std::unique_ptr<SnapshotSource> source_for(const std::shared_ptr<Attempt>& attempt);
  [[nodiscard]] bool must_record_reload() const;
  void end_restore(const std::shared_ptr<Attempt>& attempt, const Result<void>& result);
  void succeeded(const SnapshotInfo& info);
  void restore_failed(const Attempt& attempt, const Error& why);

  std::unique_ptr<SnapshotInfo> installing_;  // the snapshot that the state machine will be restored from
  std::optional<WriteId> reset_;              // the write that replaces the log; the restore waits for it
  std::shared_ptr<Attempt> restoring_;        // the restore that the state machine is working on
  std::uint64_t pieces_read_ = 0;
  Index reserve_;
  bool is_recording_ = false;  // the notes are being written; the restore waits for them
};

}  // namespace keel
