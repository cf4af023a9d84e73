// Times and sizes in the flags and files of all programs.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/units.hpp"

namespace keel::apps {

using units::parse_duration;
using units::parse_size;

// "250ms", "5000ms"
[[nodiscard]] inline std::string show_duration(Duration duration) {
  return units::duration_text(duration, {"ms", "us"});
}
// "0", "1000", "64mb"
[[nodiscard]] inline std::string show_size(std::uint64_t bytes) {
  return bytes == 0 ? "0" : units::size_text(bytes, {"gb", "mb", "kb"});
}

}  // namespace keel::apps
