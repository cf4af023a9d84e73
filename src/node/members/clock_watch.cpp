#include "node/members/clock_watch.hpp"

namespace keel {

void ClockWatch::became_leader() { next_comparison_ = node.now() + raft.options().election_timeout; }

// Compares the clocks once per election timeout. By the first comparison, all reachable nodes have reported their
// clocks to this leader.
void ClockWatch::run() {
  if (raft.role() != RoleName::leader || node.now() < next_comparison_) return;
  next_comparison_ = node.now() + raft.options().election_timeout;
  for (const ClockDiffers& change : clock.take_changes(raft.cluster()))
    node.record(change);
}

Instant ClockWatch::rests_until() const { return raft.role() == RoleName::leader ? next_comparison_ : Instant::max(); }

std::optional<Instant> ClockWatch::next_deadline() const {
  if (raft.role() != RoleName::leader || raft.is_asleep()) return std::nullopt;
  return next_comparison_ + (raft.options().election_timeout / 2);
}

}  // namespace keel
