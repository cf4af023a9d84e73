#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "keel/base/error.hpp"
#include "keel/base/payload.hpp"
#include "keel/port/session_machine.hpp"

namespace keel {

inline constexpr std::size_t sessions_head_size = 28;

// How many bytes a SessionMachine has put before the snapshot of its inner machine. `beginning` has the first
// `sessions_head_size` of them. Errors: `corrupt`, `wrong_version`.
[[nodiscard]] Result<std::uint64_t> size_of_sessions(ByteView beginning);

// A whole snapshot, with an empty table of sessions unless it has a table already.
[[nodiscard]] std::unique_ptr<SnapshotSource> with_sessions(std::unique_ptr<SnapshotSource> snapshot,
                                                            const SessionLimits& limits);

}  // namespace keel
