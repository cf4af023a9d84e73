#pragma once

#include <cstddef>
#include <cstdint>

#include "hosts/links/loop_links.hpp"
#include "node/shared_node.hpp"

namespace keel::multi {

// Decides which leaders of a loop defer their commit notices (Raft::defer_commit_notices).
//
// A group with one command in flight sends each follower an append, and then a notice. With many such groups the notices
// are a third of all messages. So on a crowded loop, a group whose log keeps growing leaves them to a later append or
// heartbeat, and spaces its heartbeats (Raft::space_heartbeats). That ends after `ticks_between_writes` without new entries.
//
// A follower with a consumer needs them at once. It tells its leader so with the note that wakes a group, at each tick
// with new entries. Release 0.3 takes no harm from that note. A leader begins to defer only when the first such note
// would have arrived.
class CommitNotices {
 public:
  // A loop is crowded if the logs of so many groups have grown in one tick. It stays so through a pause of two ticks, or a
  // load that comes in bursts would pay for the notices at the start of each.
  static constexpr std::size_t usual_crowd = 32;
  // A group that is written at least once in so many ticks counts as busy. Random writes, two per second on
  // average, leave a longer gap once in fifty. Half as many ticks would let a group sleep and wake after every seventh.
  static constexpr int ticks_between_writes = 20;

  // What is remembered of one group, also while it sleeps. The numbers are ticks.
  struct History {
    Index last;  // of the group's log
    std::uint64_t defer_from = 0;
    std::uint64_t defer_until = 0;
  };

  CommitNotices(LoopLinks& links, std::size_t crowd) : links_(links), crowd_(crowd) {}

  // At each tick, call `look` for every group that the tick visits, and then `end_tick` with the number of busy
  // groups that it has skipped.
  void look(const Raft& raft, SharedNode& node, History& history);
  void end_tick(std::size_t skipped);
  [[nodiscard]] bool is_crowded() const { return tick_ < crowded_until_; }

  void on_wake_note(History& history) const;

 private:
  LoopLinks& links_;
  const std::size_t crowd_;
  std::uint64_t tick_ = 0;
  std::size_t grown_ = 0;  // in this tick
  std::uint64_t crowded_until_ = 0;
};

}  // namespace keel::multi
