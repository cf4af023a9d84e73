#pragma once

#include <chrono>
#include <ctime>
#include <string>

#include <fmt/chrono.h>

#include "keel/base/time.hpp"

namespace keel {

// The beginning of a line on standard error: "2027-01-04T23:15:57.012Z".
[[nodiscard]] inline std::string timestamp_of(WallTime time) {
  const auto whole = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch());
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z", fmt::gmtime(static_cast<std::time_t>(whole.count())),
                     (time.time_since_epoch() - whole) / std::chrono::milliseconds(1));
}

}  // namespace keel
