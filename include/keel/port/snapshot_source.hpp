// For state machines that write and read their snapshots piece by piece.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "keel/port/state_machine.hpp"

namespace keel {

// Makes a source of what `next` returns: the next piece of the state, of any size, or an empty one at the end. `next`
// is called on the node's executor while the snapshot is saved, with commands in between, so no call should take longer
// than a few milliseconds.
[[nodiscard]] std::unique_ptr<SnapshotSource> make_snapshot_source(std::move_only_function<Result<std::string>()> next);

// Reads a source to its end and gives each piece to `take`. Then calls `done`, with the first error of the source or of
// `take` if there was one. The pieces have any size: a record may begin in one and end in the next.
void read_snapshot(std::unique_ptr<SnapshotSource> source, std::move_only_function<Result<void>(std::string_view)> take,
                   Completion<void> done);

}  // namespace keel
