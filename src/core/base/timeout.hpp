#pragma once

#include <algorithm>

#include "keel/base/time.hpp"

namespace keel {

inline constexpr Duration longest_timeout = std::chrono::days(365);

// Makes a caller's timeout safe to add to an Instant. Callers pass Duration::max() to wait forever.
[[nodiscard]] constexpr Duration bounded_timeout(Duration timeout) {
  return std::clamp(timeout, Duration(), longest_timeout);
}

}  // namespace keel
