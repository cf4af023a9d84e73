// Times and sizes as operators write them, in flags, in files and at the admin port.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/time.hpp"

namespace keel::units {

// A whole number and one of ns, us, ms, s and m, in any letter case. Nothing for other text, or if the value does not fit.
[[nodiscard]] std::optional<Duration> parse_duration(std::string_view text);
// Likewise bytes, with no unit or with k, kb, m, mb, g or gb, which are powers of 1024.
[[nodiscard]] std::optional<std::uint64_t> parse_size(std::string_view text);

// The value in the first of `preferred` that leaves a whole number; otherwise in nanoseconds or bytes.
[[nodiscard]] std::string duration_text(Duration duration, std::initializer_list<std::string_view> preferred);
[[nodiscard]] std::string size_text(std::uint64_t bytes, std::initializer_list<std::string_view> preferred);

}  // namespace keel::units
