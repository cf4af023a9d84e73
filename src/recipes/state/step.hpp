#pragma once

#include <algorithm>
#include <cstdint>

#include "recipes/format.hpp"
#include "recipes/state/lease_clock.hpp"

namespace keel::recipes {

// What the parts of the state get for one command or timer.
class Step {
 public:
  // `clock` and `last_number` belong to the state. `used_bytes` are those of all maps, queues and counters.
  Step(Index index, WallTime now, const LeaseClock& clock, bool has_level_four, std::uint64_t& last_number,
       std::uint64_t used_bytes)
      : index_(index),
        now_(now),
        clock_(clock),
        has_level_four_(has_level_four),
        last_number_(last_number),
        used_bytes_(used_bytes) {}

  [[nodiscard]] WallTime now() const { return now_; }
  [[nodiscard]] const LeaseClock& clock() const { return clock_; }
  [[nodiscard]] bool has_level_four() const { return has_level_four_; }
  // Both deadlines are in lease time.
  [[nodiscard]] WallTime deadline_in(Milliseconds lease) const { return clock_.lease_time(now_) + lease; }
  [[nodiscard]] bool has_passed(WallTime deadline) const { return clock_.due(deadline) <= now_; }

  // Whether an object may grow by `bytes`. In the reserve it must leave as much free as it takes: after one queue has
  // filled 128 MiB, the next gets 16 of the 32 MiB, and a third 8.
  [[nodiscard]] bool has_room_for(std::uint64_t bytes, std::uint64_t of_object, std::uint64_t of_kind) const {
    if (!has_level_four_) return used_bytes_ + bytes <= RecipeBounds::state_bytes;
    return of_kind + bytes <= RecipeBounds::state_bytes ||
           of_kind + of_object + 2 * bytes <= RecipeBounds::state_bytes + RecipeBounds::reserve_bytes;
  }

  // A new revision, token or id. It follows the log's index, so that it also jumps ahead after a restore.
  std::uint64_t next_number() { return last_number_ = std::max(last_number_ + 1, index_.value()); }

 private:
  const Index index_;
  const WallTime now_;
  const LeaseClock& clock_;
  const bool has_level_four_;
  std::uint64_t& last_number_;
  const std::uint64_t used_bytes_;
};

// So many deadlines of each kind take effect in one step. The timer fires again for the others.
inline constexpr int deadlines_per_step = 1024;

// The time of the first element of a set of tuples that begin with their time.
[[nodiscard]] WallTime first_time(const auto& deadlines) {
  return deadlines.empty() ? never : std::get<0>(*deadlines.begin());
}

}  // namespace keel::recipes
