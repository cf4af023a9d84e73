// Where the log of a restored or recovered cluster, or of an imported group, begins.
//
// Indexes and terms are fencing tokens, so they must be above those of every earlier cluster with this data. A backup
// does not show what was restored from it before. Only the time orders such clusters, so the position follows the
// clock, faster than a cluster uses indexes and terms up. With 1,000 indexes per second:
//
//   second 10    a backup of entry 70 is restored at 10,070; that cluster reaches 10,500
//   second 12    the same backup is restored at 12,070
//
// A clock that has not even reached the source is wrong. The position is then whole steps ahead of that clock.
#pragma once

#include <cstdint>

#include "keel/base/time.hpp"
#include "keel/raft/entry.hpp"

namespace keel {

// What the clock adds in 46 days: 1,000,000 indexes and 15 terms per second.
inline constexpr std::uint64_t fencing_index_step = 4'000'000'000'000;
inline constexpr std::uint64_t fencing_term_step = 60'000'000;
// A node with an empty log takes an index above 2^53 or a term above 2^37 for a faulty message (Raft::is_possible,
// Raft::is_credible). This leaves some steps of room. Release 0.6 accepts 70 steps, which the clock reaches in 2034.
inline constexpr std::uint64_t most_fencing_steps = 2200;

// `used`: the highest index and term that are known to be used, each within `most_fencing_steps`.
[[nodiscard]] LogPosition first_position_after(LogPosition used, WallTime now);
// Whether first_position_after gives positions like `first` for `used`. The last three digits of an index are kept, so
// that a repeated import recognizes its group.
[[nodiscard]] bool may_come_from(LogPosition first, LogPosition used);
// Whether both may come from one position, at different times.
[[nodiscard]] bool may_have_same_source(LogPosition one, LogPosition other);

}  // namespace keel
