#include "node/storage/machine_history.hpp"

#include <utility>

#include <fmt/format.h>

#include "node/identity/founding_number.hpp"
#include "node/state/call_machine.hpp"

namespace keel {
namespace {

bool can_load_snapshots(const MachineAtStart& found) {
  if (!found.has_snapshot_store) return false;
  const auto source = found.machine.snapshot();
  return source || source.error().code != ErrorCode::unsupported;
}

// Below format level 3 a recovered cluster does not know its source, so the survivor's own files would be refused.
bool is_of_this_history(std::uint64_t stored, const MachineAtStart& found, const Notes& notes) {
  const HistoryRecord& history = found.configuration.history;
  return found.configuration.format_level < format_with_histories || may_be_same_founding(stored, notes.founding) ||
         (stored == history.parent && found.applied <= history.taken_until);
}

}  // namespace

Result<void> judge_machine_history(const MachineAtStart& found, Notes& notes) {
  bool& distrusts = notes.recovery_state.distrusts_machine;
  if (found.applied == Index() || found.machine.state_is_in_memory()) {
    distrusts = false;
    return {};
  }
  const std::uint64_t stored = found.machine.applied_history();
  if (found.joins && !can_load_snapshots(found)) {
    return fail(ErrorCode::wrong_cluster,
                fmt::format("the data directory is new, but the state machine has applied entry {}: its files may be "
                            "from before a restore or recovery, and it has no snapshots to replace them. Move its "
                            "files aside, and start again",
                            found.applied.value()));
  }
  const bool is_first_start = notes.starts == 0 && notes.founding != 0;
  const bool is_foreign = !is_of_this_history(stored, found, notes);
  Index& old_index = notes.recovery_state.distrusted_index;
  if (found.joins || (is_first_start && found.snapshot != Index()) || (is_foreign && found.snapshot > found.applied)) {
    distrusts = true;
    old_index = found.applied;
  }
  distrusts = distrusts || found.applied <= old_index || (found.has_lost_journal && found.has_snapshot_store);
  if (distrusts || !is_foreign) return {};
  return fail(
      ErrorCode::wrong_cluster,
      fmt::format("the state machine has applied entry {} of the history {:016x}, but the log is of the history "
                  "{:016x}: one of them is from before a restore or recovery. Start with the files that "
                  "belong to this log, or move the state machine's files aside",
                  found.applied.value(), stored, notes.founding));
}

Error distrusted_machine_error() {
  return {ErrorCode::wrong_cluster,
          "the state machine's files are older than this data directory, and may be damaged or from before a restore "
          "or recovery; "
          "if it has no snapshots to replace them, move its files aside and start again"};
}

void MachineHistory::run() {
  const Notes& notes = metadata.notes();
  awaited_snapshot_ = awaited_snapshot_ || !restorer.has_state();
  if (notes.recovery_state.distrusts_machine && awaited_snapshot_ && restorer.has_state() && !state.is_broken()) {
    metadata.edit().recovery_state.distrusts_machine = false;
    metadata.write();
  }
  tell_machine();
}

void MachineHistory::tell_machine() {
  const std::uint64_t founding = metadata.notes().founding;
  if (std::exchange(told_, founding) == founding || state.is_broken()) return;
  const auto told = call_machine<void>([this]() -> Result<void> {
    machine.use_history(told_);
    return {};
  });
  if (!told) state.stop_as_failed(node.raft().commit(), told.error());
}

}  // namespace keel
