#pragma once

#include <algorithm>
#include <memory>
#include <optional>

#include "node/members/hand_over.hpp"
#include "node/releases/release_rules.hpp"
#include "node/releases/state_proof.hpp"

namespace keel {

struct LeaderChoiceNeeds {
  Runtime& node;
  const Applier& applier;
  const MachineState& state;
  const PeerReleases& peers;
  const ReleaseReports& reports;
  HandOver& hand_over;
  EraWatch& eras;
  ReleaseAdmission& admission;
  StateReload& reload;
  StateProof& proof;
  Raft& raft = node.raft();
};

// Keeps the lead with the release whose results count: see release_rules.hpp. A leader follows `plan_leadership`, and
// appends no command until it continues or begins an era. A follower takes over only with the leader's state.
class LeaderChoice : private LeaderChoiceNeeds {
 public:
  explicit LeaderChoice(const LeaderChoiceNeeds& needs) : LeaderChoiceNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const { return !request_ && step_ == LeadershipStep::serve; }
  [[nodiscard]] bool is_idle() const { return is_steady() || step_ == LeadershipStep::await_operator; }
  [[nodiscard]] std::optional<Instant> next_deadline() const;

  // Returns whether this job keeps the leader's request to take over, and passes it to Raft later.
  [[nodiscard]] bool delays(const Message& message);
  void leader_vouches_for_nothing(Index last) { unvouched_ = {raft.term(), last}; }

 private:
  struct Request {
    NodeId leader;
    Term term;
    LogPosition last;
    Instant compares_until;
    Index applied;  // when the request arrived
  };
  // This node has taken over with the leader's state, or has skipped the comparison.
  struct Succession {
    Term term;
    NodeId predecessor;
  };

  [[nodiscard]] Instant comparing_ends(const Request& request) const {
    return std::max(request.compares_until, proof.leader_waits_until());
  }
  [[nodiscard]] Instant expiry_of(const Request& request) const {
    return comparing_ends(request) + (raft.options().election_timeout / 2);
  }
  [[nodiscard]] Claim own_claim() const;
  [[nodiscard]] const MemberRelease* report_of(NodeId peer) const;
  [[nodiscard]] bool may_load() const;
  [[nodiscard]] Claim claim_of(NodeId peer) const;
  [[nodiscard]] bool succeeds(NodeId peer) const;
  [[nodiscard]] LeadershipFacts facts_for(const Leader& leader) const;
  void lead(const Leader& leader);
  void hand_over_to_majority();
  void begin_forced_era();
  void take_over_if_safe(const Request& request);
  void campaign(const Request& request, bool succeeds_leader);

  const Instant started_at_ = node.now();
  LeadershipStep step_ = LeadershipStep::serve;
  Term led_term_;
  Instant leads_since_{};
  TransferPause pause_;                     // between attempts at a hand-over
  std::unique_ptr<const Request> request_;  // null unless this node delays its take-over
  LogPosition unvouched_;                   // the last transfer whose leader had nothing to compare with
  Succession succession_{};
};

}  // namespace keel
