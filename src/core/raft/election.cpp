// Elections: who may campaign, who may vote for whom, and what follows (Raft, section 5.2; thesis 3.4, 4.2.3, 9.6).
//
// A pre-candidate may vote, because refusing would only delay an election that another node is winning. A node that
// lacks entries does not wait longer after each refusal, because that would delay a later election that only it can
// win.
//
// Priorities have no part in ordinary elections. If nodes with a low priority waited before they campaign, the death of
// the preferred node would mean a longer outage. Any node may win, and hands over later.
//
// When a failed leader names a successor, only a voter with a longer log campaigns in the successor's place. Asking
// every follower to campaign would split the votes.
#include <algorithm>

#include "core/base/assert.hpp"
#include "core/raft/sole_voter.hpp"
#include "keel/raft/raft.hpp"

namespace keel {

// Voters that could lead only for a moment (see may_lead) leave the others time to campaign first.
bool Raft::is_reluctant() const { return !cluster().can_still_lead(options_.id) && cluster().is_voter(options_.id); }

void Raft::reset_election_deadline() {
  const int patience = leader() == nobody && (is_reluctant() || has_given_way()) ? 4 : 1;
  election_due_ = now_ + patience * options_.election_timeout + random_.below(options_.election_timeout);
}

// Whether this node hears a live leader other than `id`.
// Deviation: thesis 4.2.3 and 9.6 refuse every candidate while a leader is heard. But if the leader itself asks for a
// vote, it has lost its role; refusing it could leave two live nodes without a leader (H17).
bool Raft::hears_leader_other_than(NodeId id) const {
  if (role() == RoleName::leader) return true;
  const auto* follower = std::get_if<Follower>(&role_);
  return follower != nullptr && follower->leader != nobody && follower->leader != id &&
         now_ < follower->last_heard + options_.election_timeout;
}

// Whether this node must not help to elect `id` now.
bool Raft::is_loyal_to_other_than(NodeId id) const {
  return has_promised_other_than(id) || (options_.stickiness && hears_leader_other_than(id));
}

// Deviation: four extra conditions. A node that has lost entries would lead without them, a leader with a hanging disk
// would delay the whole cluster (H53), a removed node cannot win (H26), and the genesis sets a minimum number of voters
// for elections.
bool Raft::may_campaign() const {
  const Genesis* genesis = configurations_.genesis().get();
  return !lacks_entries() && !stalled_ && !is_suspended_ && !was_removed() && may_lead() && genesis != nullptr &&
         cluster().incoming().size() >= genesis->min_election_voters;
}

// A witness, or a node that is being removed, may be the only one with the last entries, and nobody without them can
// win. It must be able to lead until another node has them (thesis 4.2.2; H23). Then it hands over: see
// continue_change.
bool Raft::may_lead() const {
  if (cluster().is_voter(options_.id)) return true;
  const Configuration* before = configurations_.previous();
  return before != nullptr && commit_ < configurations_.current_index() && Cluster(*before).is_voter(options_.id);
}

void Raft::campaign(bool for_transfer) {
  stop_waiting_if_due();
  if (!for_transfer && has_promised_other_than(options_.id)) {
    election_due_ = promised_until_ + (is_sole_voter(*this) ? Duration() : random_.below(options_.election_timeout));
    return;
  }
  const bool waits = (is_reluctant() || has_given_way()) && leader() != nobody && !for_transfer;
  if (!may_campaign() || waits) {
    // This node cannot campaign yet, but it must not keep following a leader that has gone silent. It asks for
    // pre-votes all the same: from the answers it learns if it was removed. As a follower it does not count them.
    if (!for_transfer) become_follower(hard_state_.term, nobody);
    const bool asks = !for_transfer && !may_campaign() && is_member();
    if (asks) send_vote_requests({.pre_vote = true, .ballots = {}}, hard_state_.term.next());
    return reset_election_deadline();
  }
  if (is_in_fast_failover() && !for_transfer) return campaign_in_fast_failover();
  reset_election_deadline();
  if ((options_.pre_vote || campaigns_in_vain()) && !for_transfer) {
    start_pre_vote();
  } else {
    start_election(for_transfer);
  }
}

// Deviation: without PreVote, Figure 2 raises the term with every campaign. A node that lacks entries cannot win. But
// if it campaigns more often than the others, because its log has older settings, their terms are always out of date,
// and nobody wins. So after a few such terms it asks for pre-votes, until there is a leader again.
bool Raft::campaigns_in_vain() const {
  constexpr std::uint64_t wasted_terms = 4;
  return behind_since_ != Term() && hard_state_.term >= behind_since_ + wasted_terms;
}

// PreVote (thesis 9.6): asks who would vote for this node before raising the term. Writes nothing.
void Raft::start_pre_vote() {
  become_candidate({.pre_vote = true, .ballots = {}});
  emit(CampaignStarted{true, false, hard_state_.term.next()});
  send_vote_requests(std::get<Candidate>(role_), hard_state_.term.next());
  record_ballot({options_.id, true, options_.id});
}

void Raft::start_election(bool for_transfer) {
  hard_state_ = {hard_state_.term.next(), options_.id};
  writes_.save(hard_state_);
  emit(TermChanged{hard_state_.term});
  become_candidate({.for_transfer = for_transfer, .ballots = {}});
  emit(CampaignStarted{false, for_transfer, hard_state_.term});
  send_vote_requests(std::get<Candidate>(role_), hard_state_.term);
}

void Raft::become_candidate(Candidate candidate) {
  fail_reads();
  const bool had_leader = leader() != nobody;
  role_ = std::move(candidate);
  emit(RoleChanged{RoleName::candidate, hard_state_.term});
  if (had_leader) emit(LeaderChanged{nobody, hard_state_.term});
}

void Raft::send_vote_requests(const Candidate& candidate, Term term) {
  const VoteRequest request{candidate.pre_vote, candidate.for_transfer, log_.last()};
  for (const NodeId peer : cluster().members()) {
    if (peer == options_.id) continue;
    if (!cluster().is_voter(peer)) {
      // This peer has no vote in our configuration. But if all voters were removed, and this node with them, only such
      // a peer can report the removal.
      if (!candidate.for_transfer)
        post(writes_.hard_state_gate(), peer, VoteRequest{.pre_vote = true, .last = log_.last()}).term = term;
      continue;
    }
    // A vote request implies a vote for ourselves, which must be durable first (H12). A pre-vote request implies none.
    post(candidate.pre_vote ? writes_.hard_state_gate() : writes_.gate(), peer, request).term = term;
  }
}

// RequestVote, receiver side (Raft, Figure 2; PreVote: thesis 9.6). The candidate need not be in our configuration, nor
// need we be a voter in it: our configuration may be older than the candidate's (thesis 4.2.2).
void Raft::handle_vote_request(const Message& message, const VoteRequest& request) {
  stop_waiting_if_due();
  if (message.term > hard_state_.term && !request.pre_vote) return refuse_vote(message, Refusal::leader_alive);
  // Deviation: in the thesis a server never loses durable state. A node that has lost entries which it may have
  // acknowledged votes as if it still had them. So it never helps to elect a leader without them, and a cluster of
  // three with one dead node still gets a leader if the other one has everything.
  const bool is_behind = request.last < std::max(log_.last(), vote_floor_);
  const Refusal behind = lacks_entries() ? Refusal::not_ready : Refusal::log_behind;
  if (request.pre_vote) {
    const bool has_leader = hears_leader_other_than(message.from) || has_promised_other_than(message.from);
    if (has_leader) return refuse_vote(message, Refusal::leader_alive);
    if (message.term == hard_state_.term) return refuse_vote(message, Refusal::old_term);
    if (is_behind) return refuse_vote(message, behind);
    // A granted pre-vote is no promise: nothing is recorded, and our own election timer keeps running (H17).
    post(writes_.hard_state_gate(), message.from, vote_for(message, request)).term = message.term;
    return;
  }
  if (!request.for_transfer && is_loyal_to_other_than(message.from)) return refuse_vote(message, Refusal::leader_alive);
  if (hard_state_.vote != nobody && hard_state_.vote != message.from)
    return refuse_vote(message, Refusal::voted_for_another);
  if (is_behind) {
    refuse_vote(message, behind);
    // Deviation: thesis 3.10 only asks up-to-date nodes to campaign. But a leader whose disk fails has no time to
    // choose well, and then it is gone. Without us its successor may be unable to win, so we start an ordinary
    // election, as if our timer had expired now. That cannot depose a leader that others hear.
    if (request.for_transfer && role() == RoleName::follower && leader() == nobody && may_campaign()) campaign(false);
    return;
  }
  if (hard_state_.vote == nobody) {
    if (role() == RoleName::candidate) become_follower(hard_state_.term, nobody);  // ends our pre-vote
    KEEL_ASSERT(role() == RoleName::follower, "a leader or candidate has voted for itself");
    hard_state_.vote = message.from;
    writes_.save(hard_state_);
    emit(VoteCast{message.from, hard_state_.term});
  }
  reset_election_deadline();
  send_when_durable(message.from, vote_for(message, request));
}

void Raft::refuse_vote(const Message& request, Refusal why) {
  const auto* asked = std::get_if<VoteRequest>(&request.body);
  KEEL_ASSERT(asked != nullptr, "only vote requests are refused here");
  // The candidate can only use our choice if it is in the same term. Its own name would make this a vote under
  // reservation.
  const bool is_of_use = !asked->pre_vote && request.term == hard_state_.term && hard_state_.vote != request.from;
  const NodeId chosen = is_of_use ? hard_state_.vote : nobody;
  send_when_durable(
      request.from,
      VoteReply{
          .pre_vote = asked->pre_vote, .refusal = why, .voted_for = chosen, .removed_at = removal_of(request.from)});
}

// A committed entry after which node `id` is not a member; empty if it is a member, or a change is still in progress.
LogPosition Raft::removal_of(NodeId id) const {
  const bool is_committed = configurations_.has_any() && configurations_.current_index() <= commit_;
  if (!is_committed || cluster().is_member(id)) return {};
  return {log_.term_at(commit_).value(), commit_};
}

// A node that lacks the committed entry `at` cannot win, whoever its members are. If the node has the entry, the report
// is out of date: the node may have been added again since.
void Raft::learn_removal(LogPosition at) {
  removed_at_ = std::max(removed_at_, at);
  if (was_removed() && role() == RoleName::candidate) become_follower(hard_state_.term, nobody);
}

void Raft::handle_vote_reply(const Message& message, const VoteReply& reply) {
  const auto* candidate = std::get_if<Candidate>(&role_);
  if (candidate == nullptr || candidate->pre_vote != reply.pre_vote) return reject(message, RejectReason::stale);
  const Term asked = candidate->pre_vote && reply.granted ? hard_state_.term.next() : hard_state_.term;
  if (message.term != asked) return reject(message, RejectReason::stale);
  // A late reply to a request of an earlier term: it says nothing about the voter's choice in this term.
  if (reply.refusal == Refusal::old_term) return reject(message, RejectReason::stale);
  if (!cluster().is_voter(message.from)) {
    if (!cluster().is_member(message.from)) reject(message, RejectReason::non_member);
    return;
  }
  const bool is_behind = reply.refusal == Refusal::log_behind || reply.refusal == Refusal::not_ready;
  if (is_behind && !options_.pre_vote && behind_since_ == Term()) behind_since_ = hard_state_.term;
  record_ballot(read_ballot(message.from, reply));
}

void Raft::record_ballot(Ballot ballot) {
  auto& ballots = std::get<Candidate>(role_).ballots;
  const auto known = std::ranges::find(ballots, ballot.voter, &Ballot::voter);
  if (known != ballots.end()) return;  // a duplicate; voters never change their vote within a term
  ballots.push_back(ballot);
  decide_election();
}

void Raft::decide_election() {
  const auto& candidate = std::get<Candidate>(role_);
  const auto ballot_of = [&](NodeId id) { return std::ranges::find(candidate.ballots, id, &Ballot::voter); };
  const Tally tally = cluster().tally([&](NodeId id) -> std::optional<bool> {
    const auto ballot = ballot_of(id);
    if (ballot == candidate.ballots.end()) return std::nullopt;
    return ballot->granted;
  });
  if (tally == Tally::won && !has_all_committed(candidate)) return;
  if (tally == Tally::won && candidate.pre_vote) {
    reset_election_deadline();  // the election gets a full timeout (Figure 2), however long the pre-vote took
    return start_election(false);
  }
  if (tally == Tally::won) return become_leader();
  if (tally == Tally::pending || candidate.pre_vote || !options_.split_vote_detection) return;

  // Deviation: Figure 2 waits for the election timeout. A refusal names the voter's choice, so a candidate can see that
  // nobody can win any more and retry early. Only the ballot that settles this shortens the timer, not the ones after
  // it.
  const auto nobody_can_win = [&](std::size_t ballots) {
    const auto counted = candidate.ballots.begin() + static_cast<std::ptrdiff_t>(ballots);
    return !cluster().can_anyone_win([&](NodeId id) {
      const auto ballot = ballot_of(id);
      return ballot < counted ? ballot->chosen : nobody;
    });
  };
  if (!nobody_can_win(candidate.ballots.size()) || nobody_can_win(candidate.ballots.size() - 1)) return;
  emit(SplitVote{hard_state_.term});
  election_due_ = std::min(election_due_, now_ + random_.below(options_.election_timeout / 2));
}

// Adopting a higher term does not reset the election timer, or a slow node could never campaign (H19).
void Raft::become_follower(Term term, NodeId leader) {
  if (role() == RoleName::leader) leave_leadership(StepDownReason::higher_term);
  const bool was_follower = role() == RoleName::follower;
  fail_reads();
  if (term > hard_state_.term) {
    hard_state_ = {term, nobody};
    writes_.save(hard_state_);
    emit(TermChanged{term});
  }
  const NodeId before = this->leader();
  role_ = Follower{.leader = leader, .last_heard = now_, .reads = {}};
  if (!was_follower) emit(RoleChanged{RoleName::follower, term});
  if (before != leader) emit(LeaderChanged{leader, term});
}

// Called for messages that only the leader of this term can send. Returns false if the term already has another leader.
bool Raft::accept_leader(NodeId leader) {
  if (role() == RoleName::leader) {
    emit(ProtocolViolation{"two leaders in term " + std::to_string(hard_state_.term.value()) + ": this node and node " +
                           std::to_string(leader.value())});
    return false;
  }
  if (role() == RoleName::candidate) become_follower(hard_state_.term, leader);
  auto& follower = std::get<Follower>(role_);
  if (follower.leader == nobody) {
    follower.leader = leader;
    emit(LeaderChanged{leader, hard_state_.term});
  } else if (follower.leader != leader) {
    emit(ProtocolViolation{"two leaders in term " + std::to_string(hard_state_.term.value()) + ": nodes " +
                           std::to_string(follower.leader.value()) + " and " + std::to_string(leader.value())});
    return false;
  }
  behind_since_ = Term();
  fast_campaigns_ = 0;
  follower.last_heard = now_;
  // A promise of the last run was made to this leader, or to an earlier one, whose lease has ended.
  if (promised_to_ == nobody) promised_to_ = leader;
  reset_election_deadline();
  return true;
}

// Raft, Figure 2, "Leaders": the new leader appends an entry of its own term at once; committing it also commits the
// entries of earlier terms (section 8; H2).
void Raft::become_leader() {
  // Only a member that has moved to the chosen position can have spread such a term, so the choice is committed, and the
  // winner of an election has it. An entry of this term in the provisional log would count as newer than that position.
  if (const auto& pending = configurations_.current()->pending_start;
      pending && pending->is_chosen && hard_state_.term >= pending->term) {
    become_follower(hard_state_.term, nobody);
    return commit_to(configurations_.current_index());
  }
  behind_since_ = Term();
  led_term_ = hard_state_.term;
  Leader leader;
  leader.term_start = log_.last().index.next();
  leader.released = log_.last().index;
  leader.heartbeat_due = now_ + options_.heartbeat_interval;
  update_peers(leader);
  role_ = std::move(leader);
  emit(RoleChanged{RoleName::leader, hard_state_.term});
  emit(LeaderChanged{options_.id, hard_state_.term});
  append(EntryKind::term_start, Payload::with_size(0));
}

void Raft::leave_leadership(StepDownReason reason) {
  auto& leader = std::get<Leader>(role_);
  if (leader.transfer) {
    const bool worked = reason == StepDownReason::higher_term && leader.transfer->asked;
    end_transfer(leader, worked ? TransferEnd::done : TransferEnd::lost_leadership);
  }
  fail_reads();
  role_ = Follower{.reads = {}};
  reset_election_deadline();
  emit(SteppedDown{hard_state_.term, reason});
  emit(RoleChanged{RoleName::follower, hard_state_.term});
  emit(LeaderChanged{nobody, hard_state_.term});
}

void Raft::step_down() {
  has_input_ = true;
  if (role() == RoleName::leader) hand_over_and_step_down(StepDownReason::asked);
}

// Deviation: thesis 3.10 brings the target up to date before asking it to campaign. This leader leaves at once, so it
// asks the best successor as it is; the voters decide whether it can win.
void Raft::hand_over_and_step_down(StepDownReason reason) {
  auto& leader = std::get<Leader>(role_);
  if (Progress* best = leader.find(best_successor())) {
    // The successor may need this node's vote, and so the gathered entries. Newer entries may be truncated before they
    // are ever written.
    leader.gathered.reset();
    if (!writes_.has_pending() && best->next >= log_.cache_first()) replicate_to(leader, *best);
    send_now(best->id, TimeoutNow{match_position(*best)});
  }
  leave_leadership(reason);
}

// CheckQuorum (thesis 6.2) without a separate timer: the time when a quorum was last heard, plus an election timeout.
std::optional<Instant> Raft::quorum_deadline(const Leader& leader) const {
  if (!options_.check_quorum) return std::nullopt;
  const Instant since = cluster().quorum_value([&](NodeId id) {
    if (id == options_.id) return Instant::max() - options_.election_timeout;
    const auto peer = std::ranges::find(leader.peers, id, &Progress::id);
    return peer == leader.peers.end() ? Instant() : peer->last_heard;
  });
  return std::max(since + options_.election_timeout, excused_until_);
}

bool Raft::lost_quorum(const Leader& leader, Instant at) const {
  const auto due = quorum_deadline(leader);
  return due && at >= *due;
}

}  // namespace keel
