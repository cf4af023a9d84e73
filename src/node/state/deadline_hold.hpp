#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "keel/base/time.hpp"

namespace keel {

// Lets callers wait beyond their deadlines while the state machine is known to work on one long command. They would
// get their results right after it, and a timeout would leave the outcome of their commands unknown.
//
//   With a hold until second 12, a deadline at second 5 ends at second 12, and one at second 13 is not affected.
class DeadlineHold {
 public:
  // A request that was lost must end, even if long commands follow each other without a pause.
  static constexpr Duration longest = std::chrono::minutes(2);

  void extend_to(Instant until) { until_ = std::max(until_, until); }

  // When a call with this deadline ends, unless the hold is extended.
  [[nodiscard]] Instant end_of(Instant deadline) const {
    return deadline >= until_ ? deadline : std::min(until_, deadline + longest);
  }
  [[nodiscard]] std::optional<Instant> end_of(std::optional<Instant> deadline) const {
    return deadline ? std::optional(end_of(*deadline)) : std::nullopt;
  }
  // The latest deadline that has ended at `now`.
  [[nodiscard]] Instant expired_at(Instant now) const { return now >= until_ ? now : now - longest; }

 private:
  Instant until_ = Instant::min();
};

}  // namespace keel
