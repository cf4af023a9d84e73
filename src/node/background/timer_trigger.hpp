#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <limits>
#include <optional>
#include <vector>

#include "node/commands/proposer.hpp"
#include "node/state/applier.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/versions.hpp"
#include "runtime/machine/timer_machine.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel {

// Notices a chain of timers, each set by the one before, that will never reach the present. In the strict order of
// their times, all later timers would wait for that chain forever. There are two kinds:
//
//   a timer sets itself for the same time, or for the past            the chain stands still
//   a timer repeats every 10 ms of log time, and a round takes 15 ms   the chain falls further and further behind
//
// A chain that catches up is left alone, however far behind it begins.
class TimerChains {
 public:
  // A round begins with this timer. `log_end`: the last entry before the round.
  void round_begins(const PendingTimer& first, WallTime now, Index log_end) {
    // A long pause between two rounds, such as for a full disk, is not the chain's fault.
    if (first.set_by > reached_after_) lost_ += std::clamp(now - last_round_at_, Span(), longest_round);
    last_round_at_ = now;
    if (first.when > reached_) {
      lost_ = first.when >= reached_ + lost_ ? Span() : lost_ - (first.when - reached_);
      reached_ = first.when;
      reached_after_ = log_end;
      standing_rounds_ = 0;
    } else if (first.set_by > reached_after_) {
      standing_rounds_ = std::min(standing_rounds_ + 1, most_standing_rounds);
    }
    lost_ = std::min(lost_, most_lost);
    if (standing_rounds_ == most_standing_rounds) reached_ = first.when;  // a chain may begin anew in the past
  }

  // Whether this round must fire all timers that are due, whatever they set.
  [[nodiscard]] bool starve_others() const { return standing_rounds_ == most_standing_rounds || lost_ == most_lost; }

 private:
  using Span = WallTime::duration;
  static constexpr int most_standing_rounds = 32;
  static constexpr Span most_lost = std::chrono::seconds(10);
  static constexpr Span longest_round = std::chrono::seconds(1);

  WallTime reached_ = WallTime::min();  // the latest time of a round's first timer
  Index reached_after_;                 // timers of entries after this one were set after `reached_` was reached
  // Rounds whose first timer was set after `reached_after_`, for no later than `reached_`.
  int standing_rounds_ = 0;
  Span lost_{};  // how much further the chain is behind the clock than at its best
  WallTime last_round_at_;
};

struct TimerTriggerNeeds {
  Runtime& node;
  const TimerMachine& timed;
  LogClock& clock;
  const Applier& applier;
  const MachineState& state;
  LogSpace& space;
  Proposer& proposer;
  Versions& versions;
  const Raft& raft = node.raft();
};

// On a leader: appends an entry for each of the state machine's timers that is due. The entries are appended in rounds.
// A round begins when the previous one is applied, so the trigger need not remember which timers are in flight.
//
// An entry does not fire if an earlier timer was set meanwhile (TimerTable::is_overtaken). Then the rounds change until
// no timer is due any more. They shrink to what has fired and grow again from there, so that few entries are in vain.
// And only timers that the round itself sets can overtake it: commands that keep setting timers in the past must not
// starve the others.
//
// Each timer has an entry of its own. Firing at the next command would give several effects one index, and consumers
// would not see them.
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
