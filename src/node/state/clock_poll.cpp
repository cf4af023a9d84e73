#include "node/state/clock_poll.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

// Smaller changes are drift, or delays in the network.
bool is_clock_jump(ClockOffset before, ClockOffset after) {
  return std::chrono::abs(after - before) > std::chrono::seconds(1);
}

// For Cluster::quorum_value, where a voter without an answer must rank lowest.
struct RankedOffset {
  ClockOffset offset = ClockOffset::min();

  auto operator<=>(const RankedOffset&) const = default;
};

}  // namespace

void ClockPoll::read_own(ClockOffset own) {
  if (is_clock_jump(std::exchange(own_, own), own)) own_jumped_at_ = any_jumped_at_ = asked_;
  lowest_own_ = std::min(lowest_own_, own);
}

bool ClockPoll::hear(NodeId member, WallTime clock, std::uint64_t question, Instant now) {
  constexpr WallTime last_possible(std::chrono::milliseconds(std::int64_t{1} << 52));  // so that no sum overflows
  constexpr Duration shortest_pause = std::chrono::milliseconds(10);  // each linearizable read brings answers
  if (clock <= WallTime{} || clock >= last_possible || member == self_ || question > asked_) return false;
  const ClockOffset offset = offset_of(clock, now);
  const auto [known, is_first] = answers_.try_emplace(member);
  Answer& last = known->second;
  if (question <= last.question && !is_first) return false;
  if (is_first || is_clock_jump(last.offset, offset)) any_jumped_at_ = asked_;
  if (last.question > any_jumped_at_ && now < last.received + shortest_pause) return false;
  last = {offset, question, now};
  return true;
}

// Empty unless a majority has answered a question after `after`.
std::optional<ClockPoll::Bounds> ClockPoll::bounds(const Cluster& voters, std::uint64_t after, Instant oldest) const {
  const auto of_majority = [&](int sign) {
    return voters.quorum_value([&](NodeId id) {
      if (id == self_) return RankedOffset{sign * own_};
      const auto found = answers_.find(id);
      const bool counts = found != answers_.end() && found->second.question > after && found->second.received >= oldest;
      return counts ? RankedOffset{sign * found->second.offset} : RankedOffset();
    });
  };
  const RankedOffset low = of_majority(1);
  if (low == RankedOffset()) return std::nullopt;
  return Bounds{low.offset, -of_majority(-1).offset};
}

// This node reads its own clock before and after each answer, so one answer can confirm that clock. Peers outvote it
// only with answers that came after the last jump of any clock.
//
// If two clocks differ and a third is missing, the earlier one counts, because the log's time can catch up but cannot
// go back. But a clock that is far behind a time that has come is the wrong one.
bool ClockPoll::count(const Cluster& voters, Instant oldest, ClockOffset reached) {
  const int far_counts = std::exchange(far_counts_, 0);
  const std::optional<Bounds> heard = bounds(voters, own_jumped_at_, oldest);
  if (!heard) return false;
  const std::optional<Bounds> confirmed = bounds(voters, any_jumped_at_, oldest);
  const ClockOffset low = std::max(std::min(own_, heard->low), confirmed ? confirmed->low : ClockOffset::min());
  const ClockOffset before = agreed_.value_or(std::min(reached, heard->high));
  const ClockOffset next = low + tolerance >= before ? low : std::min(before, confirmed ? confirmed->high : before);
  if (agreed_ && std::chrono::abs(next - before) > tolerance && far_counts < patience_) {
    far_counts_ = far_counts + 1;
  } else {
    agreed_ = next;
    is_settled_ = is_settled_ || (next == low && heard->high <= low + tolerance);
  }
  return true;
}

ClockOffset ClockPoll::earliest() const {
  ClockOffset lowest = lowest_own_;
  for (const auto& [member, answer] : answers_)
    lowest = std::min(lowest, answer.offset);
  return lowest;
}

}  // namespace keel
