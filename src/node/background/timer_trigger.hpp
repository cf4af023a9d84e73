#pragma once

#include <cstddef>
#include <limits>
#include <optional>
#include <vector>

#include "node/background/timer_chains.hpp"
#include "node/commands/proposer.hpp"
#include "node/state/applier.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/machine_state.hpp"
#include "runtime/machine/timer_machine.hpp"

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

// On a leader: appends an entry for each of the state machine's timers that is due. The entries are appended in rounds.
// A round begins when the previous one is applied, so the trigger need not remember which timers are in flight.
//
// An entry does not fire if an earlier timer was set meanwhile (TimerTable::is_overtaken). Then the rounds change until
// no timer is due any more. They shrink to what has fired and grow again from there, so that few entries are in vain.
// And only timers that the round itself sets can overtake it: commands that keep setting timers in the past must not
// starve the others.
class TimerTrigger : private TimerTriggerNeeds {
 public:
  explicit TimerTrigger(const TimerTriggerNeeds& needs) : TimerTriggerNeeds(needs) {}

  void run();
  [[nodiscard]] std::optional<Instant> next_deadline() const { return look_at_; }

 private:
  static constexpr std::size_t unlimited = std::numeric_limits<std::size_t>::max();

  void end_round();
  void begin_round(WallTime now);
  Result<LogPosition> append(const PendingTimer& timer, Index first_overtaker);

  // The last entry of the current round. At the start of a term this is the end of the log, which may have entries for
  // the same timers.
  LogPosition round_end_;
  TimerChains chains_;  // follows the rounds while `max_round_` is limited
  std::vector<TimerRef> round_;
  std::size_t max_round_ = unlimited;  // timers per round; limited once a round was overtaken
  std::optional<Instant> look_at_;
};

}  // namespace keel
