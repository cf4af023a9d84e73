// Keeps a state machine's own files from bringing another history into this one.
//
//   the directory is                      a machine that has applied entries
//   ------------------------------------  --------------------------------------------------------------------------------
//   new, and joins                        gets a snapshot from the leader; without snapshots the start is refused
//   restored or recovered, at its first   loads the directory's snapshot. Without one it is trusted, like any below
//   any other                             is trusted, unless it has stored the number of another history: then it is refused
//
// An index alone proves nothing: the files may be from before a recovery, where that index had another command. A
// machine need not sync, so a later start that finds the old index again, or one below the snapshot, loads the snapshot
// again.
#pragma once

#include <cstdint>

#include "node/identity/metadata_store.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/restorer.hpp"

namespace keel {

// What a node has found when it starts.
struct MachineAtStart {
  StateMachine& machine;
  Index applied;
  const Configuration& configuration;
  Index snapshot;  // the node's newest snapshot; 0: none
  bool has_snapshot_store = false;
  bool joins = false;
  // The machine's database has lost the end of its journal. Pages that were already copied from that end may remain, so
  // its state may have parts of commands after `applied`.
  bool has_lost_journal = false;
};

// Sets RecoveryState::distrusts_machine if a snapshot must replace the machine's state. Error: `wrong_cluster`. The
// machine may throw.
[[nodiscard]] Result<void> judge_machine_history(const MachineAtStart& found, Notes& notes);
// The error for Restorer::lose_state if the node has no snapshot to replace a distrusted machine's state.
[[nodiscard]] Error distrusted_machine_error();

struct MachineHistoryNeeds {
  Runtime& node;
  StateMachine& machine;
  MetadataStore& metadata;
  MachineState& state;
  const Restorer& restorer;
};

// Tells the machine its history, and ends the distrust once a snapshot has replaced its state.
class MachineHistory : private MachineHistoryNeeds {
 public:
  explicit MachineHistory(const MachineHistoryNeeds& needs) : MachineHistoryNeeds(needs) {}

  void run();
  [[nodiscard]] static bool is_steady() { return true; }
  // Call this before the machine gets commands.
  void tell_machine();

 private:
  std::uint64_t told_ = 0;
  bool awaited_snapshot_ = false;  // needed because a new node runs a turn before it is told to wait for a snapshot
};

}  // namespace keel
