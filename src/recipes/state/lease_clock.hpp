#pragma once

#include <algorithm>

#include "recipes/format.hpp"

namespace keel::recipes {

// Stops at the beginning of the log time, so that nothing overflows.
[[nodiscard]] inline WallTime moved_back(WallTime time, WallTime::duration by) {
  return std::max(time, WallTime(by)) - by;
}

// The time in which locks, taken jobs and items run out: the log time, without the outages in which nobody could renew.
// Deadlines are stored in lease time, so an outage changes one number, however many leases there are.
//
// A gap in the log may be an outage or a quiet time. To tell them apart, the clock plans checks while any lease runs,
// and the time by which a check is late does not count. A change of term would show less: not how long the outage was,
// and neither a stalled disk nor a paused process.
//
//   log time   lease time
//      0 s        0 s       put(ttl = 8 s); the check is due at 1 s
//      1 s        1 s       the timer fires; the next check is due at 1.875 s
//     30 s        1.875 s   the timer fires late, and the item has 6.125 s left
//
// A lease thus only ever ends later than its holder believes.
class LeaseClock {
 public:
  // Nothing runs out for this long after each outage, because clients need time to find the new leader.
  static constexpr Milliseconds grace = std::chrono::seconds(3);

  [[nodiscard]] WallTime lease_time(WallTime log_time) const { return log_time - paused_; }
  // The log time at which a deadline takes effect, unless an outage comes first.
  [[nodiscard]] WallTime due(WallTime deadline) const;
  [[nodiscard]] WallTime next_check() const { return check_at_; }

  // Call this before each command or timer.
  void skip_outage(WallTime now);
  // Call this afterwards. The entry `seen` had been applied when the one at `index` was appended.
  void plan_check(Index index, Index seen, WallTime now, WallTime first_deadline);
  // The log time has gone back. Returns how far the lease time does.
  [[nodiscard]] WallTime::duration move_back(WallTime::duration by);

  void save(ByteWriter& out) const;
  void load(ByteReader& in);

 private:
  Milliseconds paused_{};
  WallTime grace_end_{};       // in lease time
  WallTime check_at_ = never;  // in log time
  Index probe_;                // the check passes with an entry that was appended after this one was applied
};

}  // namespace keel::recipes
