#pragma once

#include <algorithm>
#include <cstdint>

#include "recipes/format.hpp"

namespace keel::recipes {

// What the parts of the state get for one command or timer.
class Step {
 public:
  // `last_number` belongs to the state. `used_bytes` counts against RecipeBounds::state_bytes.
  Step(Index index, WallTime now, std::uint64_t& last_number, std::uint64_t used_bytes)
      : index_(index), now_(now), last_number_(last_number), used_bytes_(used_bytes) {}

  [[nodiscard]] WallTime now() const { return now_; }
  [[nodiscard]] bool has_room_for(std::uint64_t bytes) const {
    return used_bytes_ + bytes <= RecipeBounds::state_bytes;
  }

  // A new revision, token or id. It follows the log's index, so that it also jumps ahead after a restore.
  std::uint64_t next_number() { return last_number_ = std::max(last_number_ + 1, index_.value()); }

 private:
  const Index index_;
  const WallTime now_;
  std::uint64_t& last_number_;
  const std::uint64_t used_bytes_;
};

// So many deadlines of each kind take effect in one step. The timer fires again for the others.
inline constexpr int deadlines_per_step = 1024;

// Stops at the beginning of the log time, so that nothing overflows.
[[nodiscard]] inline WallTime moved_back(WallTime time, WallTime::duration by) {
  return std::max(time, WallTime(by)) - by;
}

// The time of the first element of a set of tuples that begin with their time.
[[nodiscard]] WallTime first_time(const auto& deadlines) {
  return deadlines.empty() ? never : std::get<0>(*deadlines.begin());
}

}  // namespace keel::recipes
