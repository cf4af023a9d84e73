#pragma once

#include <compare>
#include <cstdint>
#include <limits>
#include <optional>

namespace keelkv {

// The id of a stream's entry, written as "time-sequence". No entry has the id 0-0.
struct StreamId {
  static constexpr std::uint64_t largest_part = std::numeric_limits<std::uint64_t>::max();

  std::uint64_t time = 0;  // in milliseconds since 1970, unless the client chose the id
  std::uint64_t sequence = 0;

  [[nodiscard]] static constexpr StreamId largest() { return {largest_part, largest_part}; }

  // None for the largest id.
  [[nodiscard]] constexpr std::optional<StreamId> next() const {
    if (sequence < largest_part) return StreamId{time, sequence + 1};
    return time < largest_part ? std::optional(StreamId{time + 1, 0}) : std::nullopt;
  }
  // None for 0-0.
  [[nodiscard]] constexpr std::optional<StreamId> previous() const {
    if (sequence > 0) return StreamId{time, sequence - 1};
    return time > 0 ? std::optional(StreamId{time - 1, largest_part}) : std::nullopt;
  }

  auto operator<=>(const StreamId&) const = default;
};

}  // namespace keelkv
