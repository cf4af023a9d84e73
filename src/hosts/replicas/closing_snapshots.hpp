#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <vector>

#include "hosts/replicas/hosted_group.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::multi {

// Saves the replicas of one loop when their host closes, so that the next release executes no old commands. A replica
// whose turn does not come, or whose save fails, replays its log as after a kill.
class ClosingSnapshots {
 public:
  // Enough to share the syncs of the log. Each save may hold a copy of its state in memory.
  static constexpr std::size_t max_saving = 128;

  ClosingSnapshots(const HostOptions& options, const HostedGroups& groups, Executor& executor)
      : options_(options), groups_(groups), executor_(executor) {}

  // Call this when a replica has started.
  void look(const HostedGroup& group) {
    if (is_for(group)) is_needed_ = true;
  }
  // Any thread may ask.
  [[nodiscard]] bool is_needed() const { return is_needed_; }
  // Begins no save after `deadline`. `done` runs when all have ended, which may be never.
  void begin(Instant deadline, Task done);
  void stop();

 private:
  [[nodiscard]] bool is_for(const HostedGroup& group) const;
  [[nodiscard]] Node* take_next();
  void save_next_soon();
  void save_next();

  const HostOptions& options_;
  const HostedGroups& groups_;
  Executor& executor_;
  std::atomic<bool> is_needed_ = false;
  std::deque<GroupId> waiting_;
  std::vector<GroupId> second_round_;  // for commands that were in flight during the first
  std::size_t saving_ = 0;
  Instant deadline_{};
  Task done_;
  ScopedTimer next_{executor_};
};

}  // namespace keel::multi
