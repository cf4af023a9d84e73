#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "keel/raft/raft.hpp"

namespace keel::multi {

// Null if `host` is not a peer of this leader.
[[nodiscard]] inline const Progress* progress_of(NodeId host, const Raft& leader) {
  const auto& peers = std::get<Leader>(leader.role_state()).peers;
  const auto peer = std::ranges::find(peers, host, &Progress::id);
  return peer == peers.end() ? nullptr : &*peer;
}

// Slows a group down until its learner has caught up. Under full load the voters take entries as fast as the network or
// the leader's disk allows. A learner is no faster, so it would keep its distance forever, and its move would never end.
//
// If the learner has not gained for a while, the leader appends one command for every two entries that the learner
// stores. A learner that lags by 1,000 entries thus catches up after 1,000 more commands. The group is never slowed down
// for a learner that is less than half as fast as the voters, or that has stalled.
class LearnerPace {
 public:
  // Call on each tick while the leader is awake.
  void look(const Raft& leader, Instant now);
  // Whether the leader must refuse commands for now.
  [[nodiscard]] bool holds_back(const Raft& leader) const { return brake_ && is_ahead_of_learner(leader); }

 private:
  struct Sample {
    Term term;
    NodeId learner;
    Index match;
    Index last;
    Instant at;
  };
  struct Brake {
    Sample from;
    std::uint64_t usual_progress = 0;  // the entries that the learner stored in the period before
    Index match;                       // the learner's, when it last rose
    Instant risen_at;
  };

  [[nodiscard]] bool is_ahead_of_learner(const Raft& leader) const;
  void end_period(const Sample& before, const Sample& now, bool keeps_up);

  std::optional<Sample> period_;  // how the current period began
  std::optional<Brake> brake_;
};

}  // namespace keel::multi
