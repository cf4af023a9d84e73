#pragma once

#include <algorithm>
#include <optional>

#include "node/members/hand_over.hpp"
#include "node/releases/result_report.hpp"

namespace keel {

struct SeniorityNeeds {
  Runtime& node;
  Messenger& messenger;
  MachineState& state;
  Health& health;
  HandOver& hand_over;
  const Raft& raft = node.raft();
};

// Keel cannot see which release a member runs. But a release changes only at a start, so the member that has run and
// agreed for longest is the likeliest to have what callers were told. Each follower exchanges these ages with its leader,
// as indexes of the log.
class Seniority : private SeniorityNeeds {
 public:
  static constexpr Index never = unknown_end.index;

  explicit Seniority(const SeniorityNeeds& needs) : SeniorityNeeds(needs) {}

  // Only the first call counts.
  void note_start(Index index) { started_at_ = started_at_.value_or(index); }
  void note_difference() {
    note_start(raft.commit());
    differed_at_ = state.is_barred() ? never : std::max(differed_at_, raft.commit());
  }
  void tell_leader();
  void peer_told(NodeId peer, const ResultReport& age);

  [[nodiscard]] bool knows_start() const { return started_at_.has_value(); }
  [[nodiscard]] Index agrees_since() const {
    return state.is_suspect() ? never : std::max(started_at_.value_or(never), differed_at_);
  }
  // Whether this node and its leader have both run since the cluster was founded.
  [[nodiscard]] bool are_both_founders() const { return started_at_ == Index() && leaders_start_ == Index(); }
  // Whether this node has started after its leader. Until the leader has answered, the last one counts.
  [[nodiscard]] bool is_newer() const { return started_at_.value_or(never) > leaders_start_.value_or(Index()); }
  // Whether the leader was running before this node last stopped.
  [[nodiscard]] bool leader_kept_running() const {
    return is_newer() && leaders_start_.value_or(never) <= node.last_index_at_start();
  }

 private:
  void send_age(NodeId to, Index since);

  std::optional<Index> started_at_;
  Index differed_at_;
  std::optional<Index> leaders_start_;
  Term told_in_;
  Index told_;
};

}  // namespace keel
