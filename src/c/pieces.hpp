// Snapshots that a keel_machine saves and loads piece by piece. Failures of its functions are thrown.
#pragma once

#include <memory>

#include "c/lent_thread.hpp"
#include "keel/keel.h"
#include "keel/port/state_machine.hpp"

namespace keel::c {

// Takes the first piece at once, because that fixes the state. `thread` is the machine's, if that is a lent one.
[[nodiscard]] std::unique_ptr<SnapshotSource> save_in_pieces(const keel_machine& machine, LentThread* thread);

// `machine` must outlive the call of `done`.
void load_in_pieces(const keel_machine& machine, std::unique_ptr<SnapshotSource> source, Completion<void> done);

}  // namespace keel::c
