#include "node/state/catch_up.hpp"

#include <algorithm>

namespace keel {

void CatchUp::leader_committed(Index commit, bool exact, Instant now) {
  leader_commit_ = std::max(leader_commit_, commit);
  first_heard_ = first_heard_.value_or(now);
  is_exact_ = is_exact_ || exact;
}

void CatchUp::update(const Raft& raft) {
  if (raft.role() != RoleName::follower || raft.leader() == nobody) {
    *this = {};
    return;
  }
  const Instant now = raft.now();
  const Duration patience = raft.options().election_timeout;
  // A leader that has more entries than this follower would have sent them by now.
  is_exact_ = is_exact_ || (first_heard_ && now >= *first_heard_ + patience / 2);
  if (!is_exact_) return;
  const auto has_reached = [&](Index index) { return (is_caught_up_ ? raft.commit() : raft.last_applied()) >= index; };
  if (goal_ && has_reached(goal_->index)) {
    is_caught_up_ = is_caught_up_ || now <= goal_->since + patience;
    goal_.reset();
  }
  if (has_reached(leader_commit_)) {
    is_caught_up_ = true;
  } else if (!goal_) {
    goal_ = {leader_commit_, now};
  } else if (now > goal_->since + 2 * patience) {
    is_caught_up_ = false;
  }
}

}  // namespace keel
