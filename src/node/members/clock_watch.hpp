#pragma once

#include <optional>

#include "node/state/log_clock.hpp"
#include "node/state/runtime.hpp"

namespace keel {

struct ClockWatchNeeds {
  Runtime& node;
  LogClock& clock;
  const Raft& raft = node.raft();
};

// Lets a leader report the members whose wall clocks differ from the others'.
class ClockWatch : private ClockWatchNeeds {
 public:
  explicit ClockWatch(const ClockWatchNeeds& needs) : ClockWatchNeeds(needs) {}

  void became_leader();
  void run();
  // The first turn from this time on compares the clocks. Heartbeats cause one long before the deadline does.
  [[nodiscard]] Instant rests_until() const;
  [[nodiscard]] std::optional<Instant> next_deadline() const;

 private:
  Instant next_comparison_{};
};

}  // namespace keel
