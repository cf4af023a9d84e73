#pragma once

#include <algorithm>
#include <cstdint>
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

// Ranks the members by how likely they are to have what callers were told. Those that run the release which gave the
// last results come first. But equal names of releases prove nothing, because a library or a setting may differ. Those
// change only at a start, so the member that has run and agreed for longest comes next. Each follower exchanges this
// rank with its leader, as an index of the log.
class Seniority : private SeniorityNeeds {
 public:
  static constexpr Index never = unknown_end.index;

  explicit Seniority(const SeniorityNeeds& needs) : SeniorityNeeds(needs) {}

  // Only the first call counts.
  void note_start(Index index) { started_at_ = started_at_.value_or(index); }
  void note_difference() {
    note_start(raft.commit());
    disputed_at_ = {};  // the state is being replaced
    differed_at_ = state.is_barred() ? never : std::max(differed_at_, raft.commit());
  }
  // The entry at `index` names the release of the leader that has appended it.
  void note_release(Index index, std::uint64_t release);
  // The entry with which a leader begins a comparison. It names the release, and says since when the leader's state has
  // been running: here, or on a member that had an equal one.
  [[nodiscard]] ResultReport comparison() const;
  void note_comparison(const ResultReport& entry);
  // The leader had the same digest at the last comparison.
  void note_agreement();
  // A node that has started after its leader, and differs from it, ranks last. Its state then replaces no database.
  void note_dispute(Index index) {
    if (is_newer()) disputed_at_ = index;
  }
  // The majority had this node's digest at this entry.
  void note_majority(Index index) {
    if (index > disputed_at_) disputed_at_ = {};
  }
  [[nodiscard]] bool is_disputed() const { return disputed_at_ != Index(); }
  void tell_leader();
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    return repeats_left_ > 0 ? node.if_ahead(repeats_at_) : std::nullopt;
  }
  void peer_told(NodeId peer, const ResultReport& age);

  [[nodiscard]] bool knows_start() const { return started_at_.has_value(); }
  [[nodiscard]] bool runs_other_release() const { return runs_other_release_; }
  [[nodiscard]] Index agrees_since() const;
  // Whether this node and its leader have both run since the cluster was founded.
  [[nodiscard]] bool are_both_founders() const { return started_at_ == Index() && leaders_start_ == Index(); }
  // Whether this node has started after its leader. Until the leader has answered, the last one counts.
  [[nodiscard]] bool is_newer() const { return started_at_.value_or(never) > leaders_start_.value_or(Index()); }
  // Whether no leader has said yet when it has started, and an answer may still come.
  [[nodiscard]] bool awaits_leader() const { return !leaders_start_ && (told_in_ != raft.term() || repeats_left_ > 0); }
  // Whether the leader's state, as of the last comparison, was running before this node last stopped.
  [[nodiscard]] bool leader_kept_running() const {
    return is_newer() && leaders_state_since_ <= node.last_index_at_start();
  }

 private:
  void send_age(NodeId to, Index since);

  std::optional<Index> started_at_;
  Index differed_at_;
  std::optional<Index> leaders_start_;
  Index disputed_at_;
  Index leaders_state_since_ = never;
  Index agreed_state_since_ = never;  // that of a leader which had the same digest
  Term told_in_;
  Index told_;
  Instant repeats_at_{};
  int repeats_left_ = 0;
  bool runs_other_release_ = false;
};

}  // namespace keel
