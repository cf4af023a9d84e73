#include "recipes/state/lease_clock.hpp"

#include <algorithm>
#include <utility>

namespace keel::recipes {
namespace {

// A check is due after this part of the time to the first deadline, and so much of an outage may go unnoticed. Without
// other commands, a lease of ten seconds costs 21 entries, and one of a year about 130.
constexpr int checks_per_deadline = 8;
constexpr Milliseconds shortest_check_interval{250};
constexpr Milliseconds tolerated_lateness{500};
// Graces keep a lease at most this long after its deadline. Otherwise none would end in a cluster that is always late.
constexpr Milliseconds longest_overtime = 2 * LeaseClock::grace;
constexpr WallTime end_of_lease_time{Milliseconds::max() / 4};  // keeps sums from overflowing

}  // namespace

WallTime LeaseClock::due(WallTime deadline) const {
  return deadline >= end_of_lease_time ? never
                                       : std::clamp(grace_end_, deadline, deadline + longest_overtime) + paused_;
}

void LeaseClock::skip_outage(WallTime now) {
  if (now - tolerated_lateness <= check_at_) return;
  paused_ += now - std::exchange(check_at_, now);
  grace_end_ = lease_time(now) + grace;
}

// A leader that cannot commit still appends commands for a while, so an entry alone proves nothing.
void LeaseClock::plan_check(Index index, Index seen, WallTime now, WallTime first_deadline) {
  const WallTime end = std::max(due(first_deadline), now);
  if (end == never || check_at_ == never || seen >= probe_) {
    check_at_ = never;
    probe_ = index;
  }
  if (end == never) return;
  check_at_ = std::min({check_at_, end, now + std::max((end - now) / checks_per_deadline, shortest_check_interval)});
}

// The jump ahead that is being repaired has usually counted as an outage.
WallTime::duration LeaseClock::move_back(WallTime::duration by) {
  const Milliseconds unpaused = std::min(paused_, by);
  paused_ -= unpaused;
  grace_end_ = moved_back(grace_end_, by - unpaused);
  if (check_at_ != never) check_at_ = moved_back(check_at_, by);
  return by - unpaused;
}

void LeaseClock::save(ByteWriter& out) const { write(out, paused_, grace_end_, check_at_, probe_); }

void LeaseClock::load(ByteReader& in) {
  read(in, paused_, grace_end_, check_at_, probe_);
  in.require(std::min({WallTime(paused_), grace_end_, check_at_}) >= WallTime());
  in.require(std::max(WallTime(paused_), grace_end_) < end_of_lease_time);
}

}  // namespace keel::recipes
