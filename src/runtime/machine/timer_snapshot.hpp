// Timers in a snapshot: they come before the state machine's own bytes, and only if the machine has used any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "keel/port/state_machine.hpp"

namespace keel {

inline constexpr std::size_t timers_head_size = 24;

// How many bytes of a snapshot belong to timers; 0 if it has none. `beginning`: its first `timers_head_size` bytes or
// more, or all if it is shorter. Error: `corrupt`.
[[nodiscard]] Result<std::uint64_t> size_of_timers(ByteView beginning);

// The timers as they are now, then `state`.
[[nodiscard]] std::unique_ptr<SnapshotSource> with_timers(std::shared_ptr<TimerTable> table,
                                                          std::unique_ptr<SnapshotSource> state);

// Replaces the contents of the table, and passes on the rest of the snapshot. Errors: those of the source, and
// `corrupt`.
void load_timers(std::shared_ptr<TimerTable> table, std::unique_ptr<SnapshotSource> snapshot,
                 Completion<std::unique_ptr<SnapshotSource>> done);

}  // namespace keel
