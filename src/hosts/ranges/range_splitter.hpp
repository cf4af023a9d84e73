#pragma once

#include <functional>
#include <map>
#include <string>

#include "hosts/replicas/hosted_group.hpp"

namespace keel::multi {

// Finds the ranges that one loop leads and that have outgrown RangeOptions::split_bytes, and has them split, one at a
// time. Lives on that loop.
class RangeSplitter {
 public:
  // Asks the host for a split. `done` must run on this loop.
  using Split = std::function<void(GroupId group, std::string key, Completion<void> done)>;
  using Warn = std::function<void(const std::string& line)>;

  RangeSplitter(const Executor& executor, Duration election_timeout, Split split, Warn warn)
      : executor_(executor), timeout_(election_timeout), split_(std::move(split)), warn_(std::move(warn)) {}

  void look(const HostedGroup& group);
  void remove(GroupId group);

 private:
  // Of a range whose attempts have failed.
  struct Retry {
    Instant failing_since;
    Instant at = {};
    Duration pause = {};
  };

  // Of a range that waits for its turn.
  struct Wait {
    Instant since;
    Instant seen_at = {};
  };

  [[nodiscard]] bool take_turn(GroupId group);
  void end(GroupId group, Instant began, const Result<void>& result);

  const Executor& executor_;
  const Duration timeout_;
  const Split split_;
  const Warn warn_;
  GroupId measured_;  // the group that is being measured; 0: none
  GroupId splitting_;
  std::map<GroupId, Retry> retries_;
  std::map<GroupId, Wait> waiting_;
  Instant next_warning_ = Instant::min();
};

}  // namespace keel::multi
