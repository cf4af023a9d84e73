#include "node/machine/timer_trigger.hpp"

#include <algorithm>

#include "machine/timer_entry.hpp"
#include "wire/arena.hpp"

namespace keel {
namespace {

constexpr std::uint64_t timer_round_bytes = 256u << 10;  // about a thousand small timers

}  // namespace

void TimerTrigger::run() {
  look_at_.reset();
  if (raft.role() != RoleName::leader) return;
  if (round_end_.term != raft.term()) round_end_ = {raft.term(), raft.log().last().index};
  if (applier.position() < round_end_.index || state.is_broken() || !clock.known()) return;
  const std::optional<WallTime> next = timed.table().next_time();
  if (!next || timed.table().is_paused()) return;
  const WallTime now = clock.stamp(raft.cluster());
  // The wall clock may be set, so no wait is long.
  constexpr WallTime::duration longest_wait = std::chrono::seconds(1);
  if (*next > now) {
    look_at_ = node.now() + (std::min(*next, now + longest_wait) - now);
    return;
  }
  for (const TimerRef& timer : timed.table().due(now, timer_round_bytes)) {
    const auto position = append(*timer);
    if (position) round_end_ = *position;
    if (!position && position.error().code != ErrorCode::too_large) break;
  }
  // The disk is full, or leadership is moving.
  if (round_end_.index <= applier.position()) look_at_ = node.now() + raft.options().heartbeat_interval;
}

Result<LogPosition> TimerTrigger::append(const PendingTimer& timer) {
  auto entry = encode_timer_entry({timer.set_by.value(), timer.id, timer.data});
  if (entry.size() > raft.options().max_entry_bytes) entry = encode_timer_entry({timer.set_by.value(), timer.id, {}});
  if (auto refused = space.check_command(EntryKind::timer, entry)) return std::unexpected(std::move(*refused));
  return proposer.propose(EntryKind::timer, wire::copy_command(entry), {}, std::nullopt);
}

}  // namespace keel
