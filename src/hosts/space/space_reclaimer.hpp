#pragma once

#include <cstdint>
#include <map>

#include "hosts/replicas/hosted_group.hpp"

namespace keel::multi {

// Takes snapshots of the groups of one loop whose states may have shrunk. A group takes its regular snapshot when the
// log has grown by the size of the last one, which a state that was deleted may never reach.
//
// Only a snapshot shows the size of a state. So each attempt that frees little doubles the group's next wait, and all
// groups together write at a bounded rate.
class SpaceReclaimer {
 public:
  // The first wait before a snapshot. A deletion is a command for which StateMachine::frees_space holds; a change is
  // any other command.
  static constexpr Duration wait_after_deletion = std::chrono::seconds(2);
  static constexpr Duration wait_after_change = std::chrono::minutes(1);
  static constexpr int max_doublings = 9;
  static constexpr std::int64_t bytes_per_second = 1u << 20;
  // How far the snapshots may run ahead of `bytes_per_second`.
  static constexpr Duration burst = std::chrono::seconds(256);
  static constexpr std::size_t looks_per_tick = 32;

  SpaceReclaimer(const HostedGroups& groups, const Executor& executor) : groups_(groups), executor_(executor) {}

  // Snapshots far below a group's share of the log are left alone.
  // While this disk or a peer's is nearly full, each deletion gets its attempt soon.
  void tick(std::uint64_t share_of_log, bool is_nearly_full);
  void remove(GroupId group) { waits_.erase(group); }

 private:
  struct Wait {
    Instant since;         // since when the group has had a reason for a snapshot
    Index newest;          // the group's newest snapshot at the last check
    Index tried_deletion;  // SplitMachine::shrunk_at at the last attempt
    int doublings_after_deletion = 0;
    int doublings_after_change = 0;
  };

  [[nodiscard]] bool is_due(HostedGroup& group, std::uint64_t share_of_log, bool is_nearly_full);
  void reclaim(HostedGroup& group);

  const HostedGroups& groups_;
  const Executor& executor_;
  std::map<GroupId, Wait> waits_;  // only of groups with large snapshots
  GroupId scan_cursor_;
  Instant paid_at_ = Instant::min();  // when the rate has made up for the snapshots so far
};

}  // namespace keel::multi
