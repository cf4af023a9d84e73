#pragma once

#include "node/shared_node.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::multi {

// Keeps a range from being merged while somebody follows it by its id, because that consumer could not go on in the new
// group. Each replica has one, on its loop.
//
// A consumer may use any replica, and only the leader agrees to a merge. So the replica records the name
// `follow_mark_name` among the range's named consumers, and repeats that now and then. The name holds no entries. Like
// any other, it reaches all replicas and outlasts restarts and moves. It is never released, but loses its effect once a
// leader has seen no renewal for long enough.
class FollowMark {
 public:
  // `merge_after` is 0 for a group that is never merged.
  FollowMark(Executor& loop, Duration merge_after);

  // Call this whenever such a consumer shows that it exists. `node` must live until `stop`.
  void renew(Node& node);
  void stop() {
    is_stopped_ = true;
    retry_.cancel();
  }
  // For a leader. The wait for a renewal begins with the first call in each term.
  [[nodiscard]] bool is_in_force(const Node& node, const SharedNode& shared);

 private:
  void record(Node& node, int attempts_left);

  Executor& loop_;
  const Duration grace_;  // a consumer without a name may be away for so long
  Instant renew_at_ = Instant::min();
  ScopedTimer retry_{loop_};
  LogPosition seen_;  // this leader's term, and the entry with the last renewal
  Instant seen_at_;
  bool is_stopped_ = false;
};

}  // namespace keel::multi
