#pragma once

#include <cstdint>

#include "keel/base/ids.hpp"

namespace keel {

// No cluster reaches a higher term, so one in a message or in a log is an error.
inline constexpr Term max_term{std::uint64_t{1} << 62};

}  // namespace keel
