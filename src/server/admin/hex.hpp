#pragma once

#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"

namespace keel {

inline std::string hex_of(ByteView bytes) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string text;
  text.reserve(2 * bytes.size());
  for (const std::byte byte : bytes) {
    text += digits[std::to_integer<unsigned>(byte) / 16];
    text += digits[std::to_integer<unsigned>(byte) % 16];
  }
  return text;
}

inline std::optional<std::vector<std::byte>> bytes_of_hex(std::string_view hex) {
  if (hex.size() % 2 != 0) return std::nullopt;
  std::vector<std::byte> bytes;
  for (std::size_t at = 0; at < hex.size(); at += 2) {
    unsigned byte = 0;
    const char* const end = hex.data() + at + 2;
    if (std::from_chars(hex.data() + at, end, byte, 16).ptr != end) return std::nullopt;
    bytes.push_back(static_cast<std::byte>(byte));
  }
  return bytes;
}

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
