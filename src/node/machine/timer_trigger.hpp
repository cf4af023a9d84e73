#pragma once

#include <optional>

#include "machine/timer_machine.hpp"
#include "node/commands/log_space.hpp"
#include "node/commands/proposer.hpp"
#include "node/log_clock.hpp"
#include "node/machine/applier.hpp"
#include "node/machine/machine_state.hpp"
#include "node/runtime.hpp"

namespace keel {

struct TimerTriggerNeeds {
  Runtime& node;
  const TimerMachine& timed;
  LogClock& clock;
  const Applier& applier;
  const MachineState& state;
  LogSpace& space;
  Proposer& proposer;
  const Raft& raft = node.raft();
};

// On a leader: appends an entry for each of the state machine's timers that is due. It does so in rounds, and begins one when the
// last is applied, so it need not remember which timers are on their way.
class TimerTrigger : private TimerTriggerNeeds {
 public:
  explicit TimerTrigger(const TimerTriggerNeeds& needs) : TimerTriggerNeeds(needs) {}

  void run();
  [[nodiscard]] std::optional<Instant> next_deadline() const { return look_at_; }

 private:
  Result<LogPosition> append(const PendingTimer& timer);

  LogPosition round_end_;  // at the start of a term, the end of the log: it may have entries for the same timers
  std::optional<Instant> look_at_;
};

}  // namespace keel
