// Numbers, times and sizes as people type them, in flags, in files and at the admin port.
// docs/reference/options-and-limits.md has the forms.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/time.hpp"

namespace keel::units {

// Each parser returns nothing for malformed text, for more than 100 bytes, or if the value does not fit.

// A whole number without a minus sign: "10", "010", "1_000", "0x10". Never octal.
[[nodiscard]] std::optional<std::uint64_t> parse_number(std::string_view text);
// "250ms", "1.5 s", "1m30s". Only 0 needs no unit.
[[nodiscard]] std::optional<Duration> parse_duration(std::string_view text);
// Like `parse_duration`, but a number without a unit is seconds.
[[nodiscard]] std::optional<Duration> parse_seconds(std::string_view text);
// Bytes: "4096", "64mb", "1.5 GiB". All units are powers of 1024.
[[nodiscard]] std::optional<std::uint64_t> parse_size(std::string_view text);

// The value in the first unit of `preferred` that leaves a whole number; otherwise in nanoseconds or bytes.
[[nodiscard]] std::string duration_text(Duration duration, std::initializer_list<std::string_view> preferred);
[[nodiscard]] std::string size_text(std::uint64_t bytes, std::initializer_list<std::string_view> preferred);

}  // namespace keel::units
