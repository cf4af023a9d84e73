#include "node/releases/leader_choice.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace keel {
namespace {

// After a power cut, the members with the era's release may need this many election timeouts more to start.
constexpr int patience_with_silent_members = 10;
// A leader that hands over in order to close is gone after this many.
constexpr int time_for_predecessor_to_leave = 3;

}  // namespace

void LeaderChoice::run() {
  if (!eras.is_guarded()) return;
  if (request_) take_over_if_safe(Request(*request_));
  step_ = LeadershipStep::serve;
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr || state.is_broken()) return;
  if (std::exchange(led_term_, raft.term()) != raft.term()) leads_since_ = node.now();
  if (eras.has_applied_term() && (state.trust().is_current() || state.awaits_era())) lead(*leader);
}

void LeaderChoice::lead(const Leader& leader) {
  using enum LeadershipStep;
  const LeadershipFacts facts = facts_for(leader);
  step_ = plan_leadership(facts);
  admission.leader_awaits_operator(step_ == await_operator);
  reload.use_source(step_ == load_state ? facts.source : nobody);
  if (raft.is_asleep() && !is_idle()) raft.wake();
  if (leader.transfer) return;
  if (step_ == pass_to_majority) {
    hand_over_to_majority();
  } else if (step_ == give_way) {
    const auto is_best = [&](NodeId id) {
      return raft.cluster().can_still_lead(id) && claim_of(id) == facts.best_peer;
    };
    hand_over.request(TransferReason::asked, {.accepts = is_best});
  } else if (step_ == begin_era || step_ == force_era) {
    state.trust().is_trusted() ? (void)eras.name_era(EraMark::begins) : begin_forced_era();
  }
}

std::optional<Instant> LeaderChoice::next_deadline() const {
  if (request_) {
    const Instant end = node.if_ahead(comparing_ends(*request_)).value_or(expiry_of(*request_));
    return std::min(end, node.now() + raft.options().heartbeat_interval);
  }
  if (is_steady() || raft.is_asleep()) return std::nullopt;
  return node.now() + raft.options().heartbeat_interval;
}

// A successor that has skipped its comparison stands in for the trusted leader before it.
Claim LeaderChoice::own_claim() const {
  StateRank rank = state.release().is_held ? StateRank::unfit : state.trust().claim();
  if (rank == StateRank::matching && succession_.term == raft.term()) rank = StateRank::trusted;
  return {.ends_era = rank == StateRank::trusted && peers.has_majority(node.options().release),
          .rank = rank,
          .trusted_until = rank == StateRank::matching ? state.trust().trusted_until() : Index()};
}

// A leader that has just handed over does not want the lead back, so it counts as silent.
const MemberRelease* LeaderChoice::report_of(NodeId peer) const {
  const bool is_leaving = succession_.term == raft.term() && succession_.predecessor == peer &&
                          node.now() < leads_since_ + (time_for_predecessor_to_leave * raft.options().election_timeout);
  return is_leaving ? nullptr : peers.find_alive(peer);
}

Claim LeaderChoice::claim_of(NodeId peer) const {
  const MemberRelease* const report = report_of(peer);
  if (report == nullptr) return {};
  const auto fitness = hand_over.peer_fitness().find(peer);
  if (fitness != hand_over.peer_fitness().end() && fitness->second == Fitness::broken)
    return {.rank = StateRank::unfit};
  return {report->rank == StateRank::trusted && peers.has_majority(report->name), report->rank, report->trusted_until};
}

bool LeaderChoice::succeeds(NodeId peer) const {
  const MemberRelease* const report = peers.find(peer);
  return report != nullptr && report->serves && raft.cluster().can_lead(peer) && peers.succeeds_own(report->name);
}

LeadershipFacts LeaderChoice::facts_for(const Leader& leader) const {
  LeadershipFacts facts{.own = own_claim(), .best_peer = {}};
  const Duration timeout = raft.options().election_timeout;
  // While most voters may run the era's release, a restart of its only possible leader must not end the era. Where no
  // era is known, as in a new cluster, no silent member could continue one.
  const std::optional<std::uint64_t> era = state.trust().era();
  const bool may_end = !era || peers.is_outnumbered(*era);
  const Instant waits_until = (may_end ? started_at_ : leads_since_) + (patience_with_silent_members * timeout);
  const bool may_return = (era || !state.trust().is_trusted()) && node.now() < waits_until;
  for (const Progress& peer : leader.peers) {
    facts.other_has_majority = facts.other_has_majority || succeeds(peer.id);
    if (facts.own.rank == StateRank::current) continue;
    const Claim claim = claim_of(peer.id);
    const bool is_silent = report_of(peer.id) == nullptr;
    const bool is_leaving = is_silent && peers.find_alive(peer.id) != nullptr;
    facts.awaits_reports =
        facts.awaits_reports || (is_silent && !is_leaving && node.now() < leads_since_ + (timeout / 2));
    facts.awaits_members = facts.awaits_members || claim.rank == StateRank::replaying;
    if (!raft.cluster().can_still_lead(peer.id)) {
      if (claim.rank >= StateRank::trusted && may_load()) facts.source = peer.id;
      continue;
    }
    if (claim.rank != StateRank::replaying) facts.best_peer = std::max(facts.best_peer, claim);
    facts.awaits_members = facts.awaits_members || (is_silent && may_return && !(is_leaving && may_end));
  }
  return facts;
}

// The member may be unable to save a snapshot.
bool LeaderChoice::may_load() const {
  return !state.trust().is_trusted() && (node.now() < leads_since_ + proof.take_over_time() || reload.is_receiving());
}

// Each attempt holds up all callers, so failed ones become rarer. The successor waits for an open comparison anyway.
void LeaderChoice::hand_over_to_majority() {
  if (node.now() < pause_.until || proof.is_comparing()) return;
  const auto has_better_state = [this](NodeId one, NodeId other) { return claim_of(one) > claim_of(other); };
  const succession::Preference successors{[this](NodeId id) { return succeeds(id); }, has_better_state};
  if (hand_over.request(TransferReason::asked, successors) == nobody) return;
  pause_ = succession::pause_after(TransferReason::balance, node.now(), raft.options().election_timeout, pause_);
}

void LeaderChoice::begin_forced_era() {
  const Index trusted = state.trust().trusted_until();
  if (!eras.name_era(EraMark::forced)) return;
  const bool is_accepted = eras.accepted() > trusted;
  node.record(OptionsWarning{
      fmt::format("this node's release now leads from its own replay of the entries after {}, because {}. {} "
                  "(docs/guide/releases.md)",
                  trusted.value(),
                  succession_.term == raft.term() ? "a comparison with the last leader was too slow or impossible"
                                                  : "no member has the earlier release's state",
                  is_accepted ? "KEEL_ACCEPT_RESULTS lets it change their results"
                              : "Their recorded results are unchanged, but other effects may differ")});
}

bool LeaderChoice::delays(const Message& message) {
  const auto* const asked = std::get_if<TimeoutNow>(&message.body);
  if (asked == nullptr || message.term != raft.term() || message.from != raft.leader()) return false;
  if (!eras.is_guarded() || state.trust().is_current()) return false;
  const Duration timeout = raft.options().election_timeout;
  if (!request_ || request_->term != message.term || request_->last != asked->last) {
    request_ = std::make_unique<const Request>(
        Request{message.from, message.term, asked->last, node.now() + (timeout / 2), applier.position()});
  }
  return true;
}

// A node that cannot finish the comparison in time takes over as if it were elected. One that is known to differ, or
// whose machine is stuck, lets the transfer fail.
void LeaderChoice::take_over_if_safe(const Request& request) {
  if (request.term != raft.term() || node.now() >= expiry_of(request) || state.release().is_held)
    return request_.reset();
  if (applier.is_applying() && applier.position() == request.applied) return;
  const auto leader = reports.leader();
  if (unvouched_ == request.last || (leader && !leader->is_trusted)) return campaign(request, false);
  const bool has_applied = eras.has_applied_term() && applier.position() >= request.last.index;
  if (has_applied && state.trust().is_trusted()) return campaign(request, true);
  const bool reloads = reload.is_wanted() || state.fetch() == StateFetch::state;
  if (reloads) reload.hurry();
  if (has_applied && !reloads && !state.trust().differs()) {
    const StateProof::TakeOver compared = proof.compare_for_take_over();
    if (compared == StateProof::TakeOver::later) return request_.reset();
    if (compared == StateProof::TakeOver::skipped && state.is_confirmed(request.last.index))
      return campaign(request, true);
    if (compared == StateProof::TakeOver::pending) proof.keep_leader_waiting(request.last.index);
  }
  if (reloads) return proof.keep_leader_waiting(request.last.index);
  if (node.now() >= comparing_ends(request) && !state.trust().differs()) campaign(request, false);
}

void LeaderChoice::campaign(const Request& request, bool succeeds_leader) {
  if (succeeds_leader) succession_ = {raft.term().next(), request.leader};
  request_.reset();
  node.wake();
  raft.receive({.group = raft.options().group,
                .from = request.leader,
                .to = raft.options().id,
                .term = request.term,
                .body = TimeoutNow{request.last}});
}

}  // namespace keel
