#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "server/multi/loop_links.hpp"

namespace keel::multi {

// Says when a sleeping leader tries again to catch up a follower whose host is short of space. Nobody can predict what
// will fit there, so each wake-up is an attempt, and the pauses between failed attempts double. A snapshot may take
// several attempts, because the follower first makes room. Entries that were refused twice more just need space.
class CatchUpRetries {
 public:
  static constexpr int first_pause = 4;  // ticks
  static constexpr int longest_pause = 512;

  struct Gap {
    NodeId peer;
    Index match;
    Index base;  // of the leader's log
    Index last;

    bool operator==(const Gap&) const = default;
  };

  // Call when the group has gone to sleep while a follower lags by `gap`.
  void schedule(GroupId group, const Gap& gap, std::uint64_t free_bytes) {
    Lag& lag = lags_[group];
    if (lag.gap != gap) lag = {gap, free_bytes};
    if (lag.ticks_left == 0) lag.ticks_left = lag.pause;
  }
  void forget(GroupId group) { lags_.erase(group); }

  // Returns the groups to wake. A pause ends early if the follower's host has gained space since the earlier attempts.
  [[nodiscard]] std::vector<GroupId> tick(const PeerStates& hosts) {
    std::vector<GroupId> due;
    for (auto& [group, lag] : lags_) {
      if (lag.ticks_left == 0) continue;
      const auto host = hosts.find(lag.gap.peer);
      if (host != hosts.end() && host->second.free_bytes / 9 * 8 > lag.free_bytes) {
        lag = {lag.gap, host->second.free_bytes};
      } else if (--lag.ticks_left == 0) {
        const bool needs_space = lag.gap.match >= lag.gap.base && lag.pause > first_pause;
        lag.pause = needs_space ? longest_pause : std::min(2 * lag.pause, longest_pause);
      }
      if (lag.ticks_left == 0) due.push_back(group);
    }
    return due;
  }

 private:
  struct Lag {
    Gap gap;
    std::uint64_t free_bytes = 0;  // of the peer
    int pause = first_pause;
    int ticks_left = 0;  // 0 during an attempt
  };

  std::map<GroupId, Lag> lags_;
};

}  // namespace keel::multi
