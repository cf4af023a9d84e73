#include "node/background/timer_trigger.hpp"

#include <algorithm>
#include <utility>

#include "core/base/try.hpp"
#include "core/wire/arena.hpp"
#include "runtime/machine/timer_format.hpp"

namespace keel {
namespace {

constexpr std::uint64_t timer_round_bytes = 256u << 10;  // about a thousand small timers
constexpr Index no_overtaker{~std::uint64_t{0}};

}  // namespace

void TimerTrigger::run() {
  look_at_.reset();
  if (raft.role() != RoleName::leader) return;
  if (round_end_.term != raft.term()) {
    round_end_ = {raft.term(), raft.log().last().index};
    round_.clear();
    max_round_ = unlimited;
  }
  if (applier.position() < round_end_.index || state.is_broken() || !clock.known()) return;
  end_round();
  const std::optional<WallTime> next = timed.table().next_time();
  if (!next) max_round_ = unlimited;
  if (!next || timed.table().is_paused()) return;
  const WallTime now = clock.stamp(raft.cluster());
  // The wall clock may be adjusted at any time, so waits are kept short.
  constexpr WallTime::duration longest_wait = std::chrono::seconds(1);
  if (*next > now) {
    max_round_ = unlimited;
    look_at_ = node.now() + (std::min(*next, now + longest_wait) - now);
    return;
  }
  begin_round(now);
  // Retry later if nothing was appended: the disk is full, or leadership is moving.
  if (round_end_.index <= applier.position()) look_at_ = node.now() + raft.options().heartbeat_interval;
}

void TimerTrigger::end_round() {
  if (round_.empty()) return;
  const std::vector<TimerRef> round = std::exchange(round_, {});
  const std::size_t overtaken = timed.table().count_pending(round);
  if (overtaken > 0) {
    max_round_ = std::max<std::size_t>(round.size() - overtaken, 1);
  } else if (max_round_ != unlimited) {
    max_round_ = std::max(max_round_, 2 * round.size());
  }
}

// A round that the log refuses does not count for the chains.
void TimerTrigger::begin_round(WallTime now) {
  const bool has_order = raft.configurations().current()->format_level >= format_with_histories;
  const Index first_overtaker = has_order && max_round_ != unlimited ? raft.log().last().index.next() : Index();
  std::vector<TimerRef> due = timed.table().due(now, timer_round_bytes);
  // A command that still runs may set its timer again, and consumers would get the earlier data.
  if (applier.is_applying())
    std::erase_if(due, [this](const TimerRef& each) { return each->set_by > applier.applied(); });
  if (due.empty()) return;
  TimerChains chains = max_round_ == unlimited ? TimerChains() : chains_;
  chains.round_begins(*due.front(), now, raft.log().last().index);
  const bool fires_all = chains.starve_others();
  for (TimerRef& timer : due) {
    if (round_.size() == max_round_ && !fires_all) break;
    const auto position = append(*timer, fires_all && has_order ? no_overtaker : first_overtaker);
    if (!position && position.error().code != ErrorCode::too_large) break;
    if (!position) continue;
    round_end_ = *position;
    round_.push_back(std::move(timer));
  }
  if (!round_.empty()) chains_ = chains;
}

Result<LogPosition> TimerTrigger::append(const PendingTimer& timer, Index first_overtaker) {
  auto entry = encode_timer_entry({timer.set_by.value(), timer.id, timer.data});
  if (entry.size() > raft.options().max_entry_bytes) entry = encode_timer_entry({timer.set_by.value(), timer.id, {}});
  if (auto refused = space.check_command(EntryKind::timer, entry)) return std::unexpected(std::move(*refused));
  KEEL_TRY(versions.check_timer(timer.data));
  return proposer.propose(EntryKind::timer, wire::copy_command(entry), {.origin_tag = first_overtaker.value()},
                          std::nullopt);
}

}  // namespace keel
