#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/log_store.hpp"
#include "keel/port/observer.hpp"
#include "keel/raft/cluster.hpp"

namespace keel {

// The log's own time, which the leader stamps on its entries. It never goes back, unless `may_go_back` is set for a
// repair.
//
// The log's time is the leader's wall clock, but never more than `tolerance` away from what most voters' clocks show.
// Otherwise one wrong clock could move it years ahead, and there it would stay. Voters report their clocks with their
// votes and heartbeat replies, so a leader knows those of a majority from the start. Time that has really passed, even
// a year in which all nodes were off, shows on all clocks. A single node uses its own clock.
//
// "What most clocks show" is the median, or the earlier of the two middle values. If the clocks show 12:00, 12:00 and
// ten years later, it is 12:00. If there are only two clocks and they differ, nobody knows which one is right; the
// earlier one counts, because the log's time can catch up but cannot go back.
class LogClock {
 public:
  static constexpr WallTime::duration tolerance = std::chrono::seconds(10);

  LogClock(const Executor& executor, NodeId self, bool may_go_back)
      : executor_(executor), self_(self), may_go_back_(may_go_back) {}

  // Reads the time of the log's last entry. If no entry has a time, the time of the log's base is used. Nothing may be
  // stamped before the time is known. `alive` guards the store's completion.
  void start(LogStore& log, IndexRange entries, WallTime base, const std::weak_ptr<const void>& alive);
  [[nodiscard]] bool known() const { return known_; }

  // Takes the time of an entry from another leader. Call it in log order.
  void observe(const Entry& entry);
  void observe(WallTime time) { last_ = std::max(last_, time); }
  // Takes a member's clock, as it has just reported it.
  void set_member_clock(NodeId member, WallTime clock);
  void forget_member(NodeId member);
  // The time for new entries. It does not change within a turn.
  [[nodiscard]] WallTime stamp(const Cluster& cluster);
  void end_turn() { now_.reset(); }

  // Clocks that have started to differ, or agree again, since the last call.
  [[nodiscard]] std::vector<ClockDiffers> take_changes(const Cluster& cluster);

 private:
  void find_last_time(LogStore& log, IndexRange entries, int tries, const std::weak_ptr<const void>& alive);
  [[nodiscard]] WallTime::duration uptime() const;
  void find_extremes();
  [[nodiscard]] bool is_near_all_clocks(WallTime own) const;
  [[nodiscard]] WallTime median_clock(const Cluster& cluster, WallTime own) const;

  const Executor& executor_;
  const NodeId self_;
  const bool may_go_back_;
  WallTime base_{};
  WallTime last_{};              // the time of the last entry that has a time
  std::optional<WallTime> now_;  // this turn's stamp
  bool known_ = false;
  // What each member's clock showed when this node's monotonic clock was at 0.
  std::map<NodeId, WallTime> clock_at_start_;
  WallTime earliest_at_start_{};  // of `clock_at_start_`, unless that is empty
  WallTime latest_at_start_{};
  std::set<NodeId> differing_;  // as last reported by `take_changes`; `nobody` stands for the log's time
};

}  // namespace keel
