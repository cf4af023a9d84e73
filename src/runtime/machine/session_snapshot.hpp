#pragma once

#include <cstddef>
#include <cstdint>

#include "keel/base/error.hpp"
#include "keel/base/payload.hpp"

namespace keel {

inline constexpr std::size_t sessions_head_size = 28;

// How many bytes a SessionMachine has put before the snapshot of its inner machine. `beginning` has the first
// `sessions_head_size` of them. Errors: `corrupt`, `wrong_version`.
[[nodiscard]] Result<std::uint64_t> size_of_sessions(ByteView beginning);

}  // namespace keel
