#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/log_store.hpp"
#include "keel/port/observer.hpp"
#include "keel/raft/raft.hpp"
#include "node/state/clock_poll.hpp"
#include "node/state/small_map.hpp"

namespace keel {

// The time that the hosts agree on, for the groups on all threads of one host.
class SharedClock {
 public:
  void set(std::optional<ClockOffset> agreed) { agreed_ = agreed.value_or(unknown); }
  [[nodiscard]] std::optional<ClockOffset> get() const {
    const ClockOffset agreed = agreed_;
    return agreed == unknown ? std::nullopt : std::optional(agreed);
  }

 private:
  static constexpr ClockOffset unknown = ClockOffset::min();

  std::atomic<ClockOffset> agreed_ = unknown;
};

// The log's own time, which the leader stamps on its entries. It never goes back, unless `may_go_back` is set for a
// repair.
//
// The log's time is the leader's wall clock while that is within `tolerance` of the time that the voters agree on, and
// never further from it. So one wrong clock cannot move it years ahead, where it would stay. Voters report their
// clocks with their votes and heartbeat replies, so a leader knows those of a majority from the start. Time that has
// really passed, even a year in which all nodes were off, shows on all clocks. A single node uses its own clock.
class LogClock {
 public:
  static constexpr WallTime::duration tolerance = ClockPoll::tolerance;

  LogClock(const Executor& executor, NodeId self, bool may_go_back)
      : executor_(executor), self_(self), may_go_back_(may_go_back) {}

  // Reads the time of the log's last entry. If no entry has a time, the time of the log's base is used. Nothing may be
  // stamped before the time is known. `alive` guards the store's completion.
  void start(LogStore& log, IndexRange entries, WallTime base, const std::weak_ptr<const void>& alive);
  [[nodiscard]] bool known() const { return known_; }

  // Takes the time of an entry from another leader. Call it in log order.
  void observe(const Entry& entry);
  void observe(WallTime time) { last_ = std::max(last_, time); }
  // Prefers the hosts' time while it is known, because a sleeping group hears no clocks. `hosts` must outlive the node.
  void use(const SharedClock& hosts) { hosts_ = &hosts; }
  // Call this before a request for votes (round 0) or a round of heartbeats is sent, and `hear` with each reply.
  void ask(Term term, std::uint64_t round);
  void hear(const Raft& raft, NodeId member, WallTime clock, std::uint64_t round);
  // Whether most voters seem ahead of the agreed time, which another round would confirm.
  [[nodiscard]] bool seems_behind(const Cluster& cluster) const;
  void forget_member(NodeId member);
  // The time for new entries. It does not change within a turn.
  [[nodiscard]] WallTime stamp(const Cluster& cluster);
  // The median of the clocks that this leader has heard and its own; the later of two. Unlike `stamp`, it keeps running
  // while it is behind the log's time.
  [[nodiscard]] WallTime median_clock() const;
  void end_turn() { now_.reset(); }

  // Clocks that have started to differ, or agree again, since the last call.
  [[nodiscard]] std::vector<ClockDiffers> take_changes(const Cluster& cluster);

 private:
  void find_last_time(LogStore& log, IndexRange entries, int tries, const std::weak_ptr<const void>& alive);
  [[nodiscard]] WallTime agreed_time(const Cluster& cluster, WallTime own);

  const Executor& executor_;
  const NodeId self_;
  const bool may_go_back_;
  WallTime base_{};
  WallTime last_{};              // the time of the last entry that has a time
  std::optional<WallTime> now_;  // this turn's stamp
  bool known_ = false;
  const SharedClock* hosts_ = nullptr;
  Term polled_term_;  // the last term in which this node has campaigned or led
  std::optional<ClockPoll> poll_;
  SmallSet<NodeId> differing_;  // as last reported by `take_changes`; `nobody` stands for the log's time
};

}  // namespace keel
