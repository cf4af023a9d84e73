#include "node/identity/first_position.hpp"

#include <algorithm>
#include <chrono>

#include "node/identity/history_rank.hpp"

namespace keel {
namespace {

static_assert(terms_per_rank == fencing_term_step && most_fencing_steps < highest_counted_rank);

constexpr std::uint64_t indexes_per_millisecond = 1000;
constexpr std::uint64_t terms_per_second = 15;
constexpr std::chrono::milliseconds time_of_step(fencing_index_step / indexes_per_millisecond);
static_assert(fencing_term_step * 1000 == time_of_step.count() * terms_per_second);

constexpr std::chrono::sys_days first_day = std::chrono::year(2026) / 1 / 1;
constexpr std::chrono::years plausible_age(250);
// Right after its start a cluster may have used terms faster than the clock adds them.
constexpr std::uint64_t terms_ahead_of_right_clock = 1000;

// A clock with an impossible date still runs, and so still orders the restores of some weeks.
LogPosition position_of_clock(WallTime now) {
  auto age = std::chrono::floor<std::chrono::milliseconds>(now.time_since_epoch()) - first_day.time_since_epoch();
  if (age.count() < 0 || age > plausible_age) age = (age % time_of_step + time_of_step) % time_of_step;
  const auto milliseconds = static_cast<std::uint64_t>((age + time_of_step).count());
  return {Term(milliseconds * terms_per_second / 1000), Index(milliseconds * indexes_per_millisecond)};
}

// How many steps take `from` at least half a step beyond `other`.
std::uint64_t steps_beyond(std::uint64_t from, std::uint64_t other, std::uint64_t step) {
  return (std::max(from, other) - from + (step / 2) + step - 1) / step;
}

}  // namespace

LogPosition first_position_after(LogPosition used, WallTime now) {
  const LogPosition clock = position_of_clock(now);
  const bool is_behind = clock.index <= used.index || clock.term + terms_ahead_of_right_clock <= used.term;
  const std::uint64_t steps = is_behind
                                  ? std::max(steps_beyond(clock.index.value(), used.index.value(), fencing_index_step),
                                             steps_beyond(clock.term.value(), used.term.value(), fencing_term_step))
                                  : 0;
  return {std::max(clock.term + (steps * fencing_term_step), used.term.next()),
          clock.index + ((steps * fencing_index_step) + (used.index.value() % indexes_per_millisecond))};
}

bool may_come_from(LogPosition first, LogPosition used) {
  return first.index > used.index && first.term > used.term && may_have_same_source(first, used);
}

bool may_have_same_source(LogPosition one, LogPosition other) {
  return one.index.value() % indexes_per_millisecond == other.index.value() % indexes_per_millisecond;
}

}  // namespace keel
