#pragma once

#include <algorithm>
#include <atomic>
#include <map>
#include <set>
#include <utility>

#include "core/raft/succession.hpp"
#include "hosts/links/loop_links.hpp"
#include "hosts/replicas/hosted_group.hpp"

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

// Transfers the leaderships of one loop, a few per tick, to hosts that have a higher priority, or the same priority and
// fewer leaderships. A draining host transfers all its leaderships, and so does one behind a slow link. A leader that
// has no space for the snapshot that a peer needs transfers its leadership to a host with more space.
class Balancer {
 public:
  // A host may lead this many more groups than another host, or 5% more. A lower tolerance would pass a leadership back
  // and forth.
  static constexpr std::uint64_t tolerance = 2;
  static constexpr std::size_t transfers_per_tick = 32;
  static constexpr std::size_t transfers_per_tick_of_drain = 512;

  Balancer(const HostedGroups& groups, LoopLinks& links) : groups_(groups), links_(links) {}

  void set_leading(GroupId group, bool leads);
  // Any thread may read the count, because other hosts would transfer too many leaderships if a heartbeat had a stale
  // one.
  [[nodiscard]] std::size_t leads() const { return leads_; }
  // Whether this loop leads only groups that have no other voter.
  [[nodiscard]] bool is_drained() const;
  // Call once per heartbeat interval. `on_other_loops` is the number of groups that this host leads on its other loops.
  // A host whose disk is stalled is also draining.
  void tick(std::uint64_t on_other_loops, bool is_draining, bool is_disk_stalled, Instant now);
  // Call on each tick, for each leader that is awake. `free_bytes` are those of this host.
  void look_for_space(HostedGroup& group, std::uint64_t free_bytes, bool takes_commands);

 private:
  [[nodiscard]] std::uint64_t expected_leads(const PeerState& peer) const;
  [[nodiscard]] bool accepts_leadership(NodeId host, std::uint64_t own) const;
  // Returns the number of groups that this loop still leads while it transfers them.
  std::size_t follow_transfers();
  [[nodiscard]] succession::Preference preference(std::uint64_t own) const;

  const HostedGroups& groups_;
  LoopLinks& links_;
  std::set<GroupId> led_;
  std::map<GroupId, NodeId> successors_;    // of the transfers whose outcome is not known yet
  std::map<NodeId, TransferPause> pauses_;  // for hosts that have failed to take over
  Instant now_{};                           // of the last tick
  std::atomic<std::size_t> leads_ = 0;
  GroupId scan_cursor_;
  bool is_draining_ = false;
  std::ptrdiff_t slow_senders_ = 0;  // peers that were heard slowly at the last tick
};

}  // namespace keel::multi
