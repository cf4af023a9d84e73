#pragma once

#include <cstdint>

#include "node/identity/metadata_store.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/restorer.hpp"

namespace keel {

struct MachineHistoryNeeds {
  Runtime& node;
  StateMachine& machine;
  MetadataStore& metadata;
  MachineState& state;
  const Restorer& restorer;
};

// Tells the machine its history, and ends the distrust from start_plan.cpp once a snapshot has replaced its state.
// Likewise ends RecoveryState::was_contradicted.
class MachineHistory : private MachineHistoryNeeds {
 public:
  explicit MachineHistory(const MachineHistoryNeeds& needs) : MachineHistoryNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const { return !metadata.notes().recovery_state.was_contradicted; }
  // Call this before the machine gets commands.
  void tell_machine();

 private:
  std::uint64_t told_ = 0;
  bool awaited_snapshot_ = false;  // needed because a new node runs a turn before it is told to wait for a snapshot
};

}  // namespace keel
