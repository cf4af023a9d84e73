#pragma once

#include <cstdint>

#include "keel/raft/configuration.hpp"

// The founding is the random number in a cluster's second entry (Sender::founding). It also records the format level
// that the cluster was founded with, in a way that every version carries along. The genesis cannot: it must come out
// the same from the same options in every version, or a member with an empty directory would not recognize its cluster.
//
//   level 1        64 random bits
//   later levels   16 bits 0x4b4c, 8 bits level, 40 random bits
//   restored       40 bits that follow from the backup, 24 random bits
//
// The members of a restored cluster are made separately, so they can agree only on the first 40 bits. Their founding is
// provisional, with zeros for the rest, until the first leader has drawn those bits and committed them in its first
// entry. Two restores of one backup therefore become two histories, and each member that has no entries yet can join
// either.
namespace keel {

inline constexpr std::uint64_t founding_mark = 0x4b4c;
inline constexpr unsigned founding_random_bits = 40;
// Mask of the bits that a restored cluster's first leader draws.
inline constexpr std::uint64_t drawn_after_restore = 0xff'ffff;

[[nodiscard]] constexpr std::uint64_t make_founding(std::uint64_t drawn, std::uint8_t level) {
  if (level < format_with_directories) return drawn;
  return (founding_mark << 8 | level) << founding_random_bits | drawn % (std::uint64_t{1} << founding_random_bits);
}

// One in 2^24 foundings of level 1 looks like one of level 2. Such a cluster raises its level when all members can read
// it.
[[nodiscard]] constexpr std::uint32_t level_of_founding(std::uint64_t founding) {
  const auto level = static_cast<std::uint8_t>(founding >> founding_random_bits);
  const bool is_marked = founding >> (founding_random_bits + 8) == founding_mark;
  return is_marked && level >= format_with_directories && level <= newest_format ? level : 1;
}

// `hash` is the same on every member. The highest bit keeps the result from being 0, or from looking like a level.
[[nodiscard]] constexpr std::uint64_t provisional_founding(std::uint64_t hash) {
  return (hash | std::uint64_t{1} << 63) & ~drawn_after_restore;
}

// Half of all foundings of level 1 look like this too.
[[nodiscard]] constexpr bool looks_restored(std::uint64_t founding) { return founding >> 63 != 0; }

[[nodiscard]] constexpr bool is_provisional(std::uint64_t founding) {
  return founding != 0 && (founding & drawn_after_restore) == 0;
}

[[nodiscard]] constexpr std::uint64_t complete_founding(std::uint64_t provisional, std::uint64_t drawn) {
  return provisional | (1 + (drawn % drawn_after_restore));
}

// Whether the clusters with these foundings were restored from one backup, with the same options.
[[nodiscard]] constexpr bool have_same_source(std::uint64_t one, std::uint64_t other) {
  return ((one ^ other) & ~drawn_after_restore) == 0;
}

// Whether two nodes with these foundings may belong to one history. 0 is a founding that is not known yet.
[[nodiscard]] constexpr bool may_be_same_founding(std::uint64_t one, std::uint64_t other) {
  if (one == 0 || other == 0 || one == other) return true;
  return have_same_source(one, other) && (is_provisional(one) || is_provisional(other));
}

}  // namespace keel
