// How histories are ordered (HistoryId::rank).
//
// From format level 3 on, the rank is the time at which the history got its first leader, so that the later of two
// restores of one backup is the newer. It is always above the source's rank, whatever the clocks say. Below that level
// only the term shows how often a cluster was restored or recovered.
//
// So below level 3, a client cannot order two restores of one backup, a restore with `keep_position` and its source, or
// a restored backup and a cluster of level 3. It moves only to one with a leader, and never returns once that has
// answered a command or a linearizable read. A consumer's stored position from such a restore cannot tell its source
// from a newer history.
#pragma once

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstdint>

#include "keel/base/history.hpp"
#include "keel/base/time.hpp"

namespace keel {

inline constexpr std::uint64_t terms_per_rank = 60'000'000;  // `fencing_term_step`
inline constexpr std::uint64_t highest_counted_rank =
    (std::uint64_t{1} << 37) / terms_per_rank;  // higher ranks are times

[[nodiscard]] constexpr std::uint64_t rank_of(HistoryId recorded, Term term) {
  return std::max(recorded.rank, term.value() / terms_per_rank);
}

[[nodiscard]] constexpr std::uint64_t rank_of_time(WallTime time) {
  const auto since_epoch = std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch());
  return static_cast<std::uint64_t>(std::max<std::int64_t>(since_epoch.count(), 0));
}

// What a restore or recovery writes into a configuration of format level 3. `source` ends at `last`, in this term.
[[nodiscard]] constexpr HistoryRecord history_after(HistoryId source, Term term, Index committed, Index last) {
  return {.id = {.number = 0, .rank = rank_of(source, term) + 1},
          .parent = source.number,
          .shared_until = std::min(committed, last),
          .taken_until = last};
}

[[nodiscard]] constexpr bool is_counted(std::uint64_t rank) { return rank > 0 && rank <= highest_counted_rank; }

// Whether the history is known to come from a restore or recovery. Otherwise its cluster may have been founded empty.
[[nodiscard]] constexpr bool has_source(const HistoryRecord& history) {
  return history.parent != 0 || history.shared_until != Index() || is_counted(history.id.rank);
}

// Compares the age of two histories with different numbers. A time cannot be compared with a count of restores: an old
// backup may have been restored after a cluster of level 3 was founded.
[[nodiscard]] constexpr std::partial_ordering compare_age(HistoryId other, const HistoryRecord& known) {
  if (other.number == known.parent) return std::partial_ordering::less;
  if (other.rank == known.id.rank || (is_counted(other.rank) && known.id.rank > highest_counted_rank))
    return std::partial_ordering::unordered;
  return other.rank <=> known.id.rank;
}

}  // namespace keel
