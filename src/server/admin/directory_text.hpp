#pragma once

#include <charconv>
#include <optional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "keel/base/ids.hpp"

namespace keel {

// A random number as 16 hexadecimal digits: many readers of JSON round numbers of 64 bits.
[[nodiscard]] inline std::string hex_number(std::uint64_t number) { return fmt::format("{:016x}", number); }

[[nodiscard]] inline std::optional<std::uint64_t> parse_hex_number(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, 16);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

// A data directory's identity as 16 hexadecimal digits.
[[nodiscard]] inline std::string directory_text(Incarnation directory) { return hex_number(directory.value()); }

[[nodiscard]] inline std::optional<Incarnation> parse_directory(std::string_view text) {
  const auto number = parse_hex_number(text);
  return number ? std::optional(Incarnation(*number)) : std::nullopt;
}

}  // namespace keel
