#pragma once

#include <optional>

#include "node/identity/messenger.hpp"
#include "node/members/peer_releases.hpp"
#include "node/state/result_report.hpp"

namespace keel {

// What a leader answers to a MemberRelease.
struct LeaderRelease {
  bool is_trusted = true;
  bool decides = true;  // its results are those that callers get
  bool has_snapshots = true;
  bool hands_over = false;  // to the follower's release
  bool awaits_operator = false;
  bool accepts = false;  // the follower's release
};

struct ReleaseReportsNeeds {
  Runtime& node;
  Messenger& messenger;
  const Raft& raft = node.raft();
};

// Carries a follower's MemberRelease to its leader, and the answer back. A report is repeated until it is answered. The
// leader sends nothing unasked, so a follower that depends on the answer keeps asking.
class ReleaseReports : private ReleaseReportsNeeds {
 public:
  explicit ReleaseReports(const ReleaseReportsNeeds& needs) : ReleaseReportsNeeds(needs) {}

  // Call this in each turn, with nothing if there is nothing to report.
  void report(const std::optional<MemberRelease>& own);
  [[nodiscard]] std::optional<Instant> next_deadline() const { return due_; }
  // Whether the leader has the last report, or will never answer.
  [[nodiscard]] bool is_delivered() const { return !due_ || repeats_left_ == 0; }
  // The last answer in this term.
  [[nodiscard]] std::optional<LeaderRelease> leader() const { return term_ == raft.term() ? answer_ : std::nullopt; }
  // Whether the leader knows that this node serves, and stays the leader all the same.
  [[nodiscard]] bool leader_stays() const;

  // Returns the report of a follower of this leader, which `answer` must follow.
  [[nodiscard]] std::optional<MemberRelease> receive(NodeId from, const ResultReport& age);
  void answer(NodeId peer, const ResultReport& age, const LeaderRelease& own);

 private:
  void take_answer(const ResultReport& age);

  Term term_;
  std::optional<MemberRelease> told_;
  std::optional<LeaderRelease> answer_;
  bool is_answered_ = false;
  bool has_warned_of_old_peer_ = false;
  int repeats_left_ = 0;
  std::optional<Instant> due_;
};

}  // namespace keel
