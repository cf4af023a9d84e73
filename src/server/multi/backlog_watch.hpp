#pragma once

#include <algorithm>
#include <map>
#include <utility>

#include "server/multi/hosted_group.hpp"

namespace keel::multi {

// Notices that a loop is too busy for more leaderships: its ticks come late, or one of its groups is working through a
// backlog, as after a restart. A group that applies nothing at all costs the others no time, and does not count.
class BacklogWatch {
 public:
  explicit BacklogWatch(const HostOptions& options) : options_(options) {}

  // On each tick, call `look` for each group that is awake, and then `end_tick`.
  void look(const HostedGroup& group) {
    const Raft* const raft = group.raft();
    if (raft == nullptr) return;
    const Backlog now{raft->last_applied(), std::min(raft->commit(), raft->log().stable())};
    if (now.applied >= now.end) return;
    backlogs_.emplace(group.id(), now);
    const auto before = last_backlogs_.find(group.id());
    if (before != last_backlogs_.end() && before->second.applied < now.applied && now.applied < before->second.end)
      has_backlog_ = true;
  }
  void end_tick(Instant now) {
    const bool is_late =
        now > std::exchange(late_at_, now + options_.heartbeat_interval + options_.election_timeout / 2);
    if (std::exchange(has_backlog_, false) || is_late) busy_until_ = now + options_.election_timeout;
    last_backlogs_ = std::exchange(backlogs_, {});
  }
  [[nodiscard]] bool is_busy(Instant now) const { return now < busy_until_; }

 private:
  struct Backlog {
    Index applied;
    Index end;
  };

  const HostOptions& options_;
  std::map<GroupId, Backlog> backlogs_;
  std::map<GroupId, Backlog> last_backlogs_;  // at the tick before
  bool has_backlog_ = false;
  Instant late_at_ = Instant::max();
  Instant busy_until_ = Instant::min();
};

}  // namespace keel::multi
