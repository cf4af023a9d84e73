#pragma once

#include <algorithm>

#include "keel/base/time.hpp"

namespace keel::multi {

// Decides when a host that has failed may get leaderships again: after a time of good health, which grows with each
// relapse. With an election timeout of 1 s that time is 1 s, 4 s, 16 s and then 64 s. A host that has stayed well for
// 128 s begins again at 1 s.
class Probation {
 public:
  // Call when the host has been silent for an election timeout, or has restarted.
  void fail(Instant now) {
    const bool was_long_well = now >= unwell_at_ + 2 * longest * timeout_;
    timeouts_ = was_long_well ? 1 : std::clamp(4 * timeouts_, 1, longest);
    unwell_at_ = now;
  }
  // Call when the host's beat has arrived, `silence` after its previous beat. A host whose beats come late is too busy
  // to lead.
  void hear(Instant now, Duration silence) {
    if (silence > timeout_ / 2 && timeouts_ > 0 && !is_over(now - silence)) unwell_at_ = now;
  }
  [[nodiscard]] bool is_over(Instant now) const { return now >= unwell_at_ + timeouts_ * timeout_; }
  void set_election_timeout(Duration timeout) { timeout_ = timeout; }

 private:
  static constexpr int longest = 64;

  Duration timeout_{};
  Instant unwell_at_{};
  int timeouts_ = 0;
};

}  // namespace keel::multi
