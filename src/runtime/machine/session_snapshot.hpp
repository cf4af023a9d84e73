#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/payload.hpp"
#include "keel/port/session_machine.hpp"

namespace keel {

inline constexpr std::size_t sessions_head_size = 28;

// How many bytes a SessionMachine has put before the snapshot of its inner machine; 0 if none. `beginning` has the first
// `sessions_head_size` bytes, or all if there are fewer.
[[nodiscard]] Result<std::uint64_t> size_of_sessions(ByteView beginning);

// Those bytes for a table without a session.
[[nodiscard]] std::vector<std::byte> empty_sessions(const SessionLimits& limits);

}  // namespace keel
