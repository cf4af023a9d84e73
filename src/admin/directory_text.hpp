#pragma once

#include <charconv>
#include <optional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "keel/base/ids.hpp"

namespace keel {

// A data directory's identity as 16 hexadecimal digits: many readers of JSON round numbers of 64 bits.
[[nodiscard]] inline std::string directory_text(Incarnation directory) {
  return fmt::format("{:016x}", directory.value());
}

[[nodiscard]] inline std::optional<Incarnation> parse_directory(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, 16);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return Incarnation(number);
}

}  // namespace keel
