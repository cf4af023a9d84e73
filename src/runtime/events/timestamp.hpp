#pragma once

#include <chrono>
#include <string>

#include <fmt/format.h>

#include "keel/base/time.hpp"

namespace keel {

// The beginning of a line on standard error: "2027-01-04T23:15:57.012Z". This avoids `gmtime_r`, whose lock the child
// of a fork could inherit.
[[nodiscard]] inline std::string timestamp_of(WallTime time) {
  const auto days = std::chrono::floor<std::chrono::days>(time.time_since_epoch());
  const std::chrono::year_month_day date{std::chrono::sys_days(days)};
  const std::chrono::hh_mm_ss clock(std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch() - days));
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()), clock.hours().count(),
                     clock.minutes().count(), clock.seconds().count(), clock.subseconds().count());
}

}  // namespace keel
