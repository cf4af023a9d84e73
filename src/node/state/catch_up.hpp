#pragma once

#include <optional>

#include "keel/raft/raft.hpp"

namespace keel {

// Whether a follower is so close to its leader that a command submitted there is answered soon.
//
// A follower has caught up when it has applied what the leader had committed a moment ago. After that only its log must
// keep up: under load all state machines may lag alike, and clients must not lose all nodes at once.
class CatchUp {
 public:
  // A message of the leader has arrived. A heartbeat's commit index is capped at the entries that the follower has, so
  // it is not `exact`.
  void leader_committed(Index commit, bool exact, Instant now);
  // Call this once a turn.
  void update(const Raft& raft);
  [[nodiscard]] bool is_caught_up() const { return is_caught_up_; }

 private:
  struct Goal {
    Index index;
    Instant since;
  };
  Index leader_commit_;
  std::optional<Instant> first_heard_;  // when the current leader was first heard
  bool is_exact_ = false;               // `leader_commit_` can be trusted
  std::optional<Goal> goal_;
  bool is_caught_up_ = false;
};

}  // namespace keel
