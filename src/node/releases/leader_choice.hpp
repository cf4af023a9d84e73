#pragma once

#include <algorithm>
#include <optional>
#include <set>

#include "node/releases/state_proof.hpp"

namespace keel {

struct LeaderChoiceNeeds {
  Runtime& node;
  Messenger& messenger;
  const Applier& applier;
  MachineState& state;
  HandOver& hand_over;
  const Seniority& seniority;
  StateReload& reload;
  StateProof& proof;
  Raft& raft = node.raft();
};

// The leader's state counts, so a change of the leader must not change the past. A follower with another release may
// differ unnoticed: in the results that are not recorded yet, and in whatever no result shows.
//
//   how a node gets the lead   what comes first
//   ------------------------   -----------------------------------------------------------------------------------------
//   an election                It gives way to any voter with more Seniority, and serves nobody until it knows.
//   a transfer                 The leader prefers such a voter. If either has restarted, the successor compares its state
//                              with the leader's, and loads that if they differ. No commands are appended meanwhile.
//
// Once a majority runs a bug fix, the leader begins such a transfer. Otherwise all would depend on the last node with the
// old release, which is the next to be stopped.
class LeaderChoice : private LeaderChoiceNeeds {
 public:
  explicit LeaderChoice(const LeaderChoiceNeeds& needs) : LeaderChoiceNeeds(needs) {}

  void run();
  // Call this before a new leader applies its first entry.
  void run_between_batches();
  [[nodiscard]] bool is_steady() const { return !request_ && !waits_until_; }
  [[nodiscard]] std::optional<Instant> next_deadline() const;

  // Returns whether this job keeps the leader's request to take over, and passes it to Raft later.
  [[nodiscard]] bool delays(const Message& message);
  void leader_vouches_for_nothing(Index last) { unvouched_ = {raft.term(), last}; }
  void peer_runs_fix(NodeId peer);
  [[nodiscard]] bool has_yielded_to_fix() const { return hand_overs_ > 0; }
  void peer_restarted(NodeId peer);

 private:
  struct Request {
    NodeId leader;
    Term term;
    LogPosition last;
    Instant compares_until;
    Index applied;  // when the request arrived
  };

  [[nodiscard]] Instant comparing_ends(const Request& request) const {
    return std::max(request.compares_until, proof.leader_waits_until());
  }
  [[nodiscard]] Instant expiry_of(const Request& request) const {
    return comparing_ends(request) + (raft.options().election_timeout / 2);
  }
  void warn_successor();
  void take_over_if_safe(const Request& request);
  [[nodiscard]] bool must_wait(Instant deadline);

  std::optional<Request> request_;
  LogPosition unvouched_;               // the last transfer whose leader had nothing to compare with
  Term checked_term_;                   // this node's leadership in it needs no further check
  std::optional<Instant> waits_until_;  // for the voters' ages, after an election
  bool has_given_way_ = false;          // during that wait
  Term term_of_fixes_;
  std::set<NodeId> peers_with_fix_;
  int hand_overs_ = 0;  // to those peers, since the start
};

}  // namespace keel
