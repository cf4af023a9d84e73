#include "node/storage/machine_history.hpp"

#include <utility>

#include "runtime/machine/catching.hpp"

namespace keel {

void MachineHistory::run() {
  const Notes& notes = metadata.notes();
  awaited_snapshot_ = awaited_snapshot_ || !restorer.has_state();
  if (notes.recovery_state.distrusts_machine && awaited_snapshot_ && restorer.has_state() && !state.is_broken()) {
    metadata.edit().recovery_state.distrusts_machine = false;
    metadata.write();
  }
  if (notes.recovery_state.was_contradicted && node.raft().commit() > node.last_index_at_start()) {
    metadata.edit().recovery_state.was_contradicted = false;
    metadata.write();
  }
  tell_machine();
}

void MachineHistory::tell_machine() {
  const std::uint64_t founding = metadata.notes().founding;
  if (std::exchange(told_, founding) == founding || state.is_broken()) return;
  const auto told = catching([this] { machine.use_history(told_); });
  if (!told) state.stop_as_failed(node.raft().commit(), told.error());
}

}  // namespace keel
