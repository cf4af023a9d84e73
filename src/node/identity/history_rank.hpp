// How histories are ordered (HistoryId::rank).
//
// From format level 3 on, the rank is the time at which the history began, so that the later of two restores of one backup is the
// newer. It is always above the source's rank, whatever the clocks say. Below that level only the term shows how often a cluster
// was restored or recovered.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "keel/base/history.hpp"
#include "keel/base/time.hpp"

namespace keel {

inline constexpr std::uint64_t terms_per_rank = 60'000'000;  // `fencing_term_step`

[[nodiscard]] constexpr std::uint64_t rank_of(HistoryId recorded, Term term) {
  return std::max(recorded.rank, term.value() / terms_per_rank);
}

[[nodiscard]] constexpr std::uint64_t rank_of_time(WallTime time) {
  const auto since_epoch = std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch());
  return static_cast<std::uint64_t>(std::max<std::int64_t>(since_epoch.count(), 0));
}

// What a restore or recovery writes into a configuration of format level 3. `source` ends at `last`, in this term.
[[nodiscard]] constexpr HistoryRecord history_after(HistoryId source, Term term, Index last) {
  return {.id = {.number = 0, .rank = rank_of(source, term) + 1}, .parent = source.number, .shared_until = last};
}

}  // namespace keel
