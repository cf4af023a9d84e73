#pragma once

#include <cstdint>

#include "keel/raft/configuration.hpp"

// The founding is the random number in a cluster's second entry (Sender::founding). It also records the format level that the
// cluster was founded with, in a way that every version carries along. The genesis cannot: it must come out the same from
// the same options in every version, or a member with an empty directory would not recognize its cluster.
//
//   level 1        64 random bits
//   later levels   16 bits 0x4b4c, 8 bits level, 40 random bits
namespace keel {

inline constexpr std::uint64_t founding_mark = 0x4b4c;
inline constexpr unsigned founding_random_bits = 40;

[[nodiscard]] constexpr std::uint64_t make_founding(std::uint64_t drawn, std::uint8_t level) {
  if (level < format_with_directories) return drawn;
  return (founding_mark << 8 | level) << founding_random_bits | drawn % (std::uint64_t{1} << founding_random_bits);
}

// One in 2^24 foundings of level 1 looks like one of level 2. Such a cluster raises its level when all members can read it.
[[nodiscard]] constexpr std::uint32_t level_of_founding(std::uint64_t founding) {
  const auto level = static_cast<std::uint8_t>(founding >> founding_random_bits);
  const bool is_marked = founding >> (founding_random_bits + 8) == founding_mark;
  return is_marked && level >= format_with_directories && level <= newest_format ? level : 1;
}

}  // namespace keel
