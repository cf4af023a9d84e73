#pragma once

#include <algorithm>

#include "keel/base/time.hpp"
#include "keel/raft/entry.hpp"

namespace keel {

// Decides when a leader appends the next check.
class CheckSchedule {
 public:
  CheckSchedule(Duration interval, Instant now) : interval_(interval), regular_(after(now, interval)) {}

  // This node has finished a digest. Regular checks use at most a hundredth of its time, and stop its loop for at most
  // a ten-thousandth.
  void finished(Instant now, Duration total, Duration blocking) {
    regular_ = after(now, std::max({interval_, 100 * total, 10'000 * blocking}));
  }
  void appended(LogPosition check, Instant now) {
    appended_ = check;
    appended_at_ = now;
    regular_ = std::max(regular_, after(now, interval_));
  }
  // Raft has refused a check, for example during a transfer of the leadership.
  void pause_until(Instant when) { retry_at_ = when; }
  [[nodiscard]] Instant retry_at() const { return retry_at_; }
  [[nodiscard]] Instant regular_at() const { return regular_; }
  // The last check that this node has appended in this term; 0: none.
  [[nodiscard]] Index appended_in(Term term) const { return appended_.term == term ? appended_.index : Index(); }
  [[nodiscard]] Instant appended_at() const { return appended_at_; }
  [[nodiscard]] bool is_due(Instant now) const { return interval_ > Duration() && now >= regular_; }

 private:
  static Instant after(Instant now, Duration pause) { return now + std::min(pause, Duration::max() / 4); }

  Duration interval_;
  Instant regular_;
  LogPosition appended_;
  Instant appended_at_{};
  Instant retry_at_{};
};

}  // namespace keel
