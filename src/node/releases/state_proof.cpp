#include "node/releases/state_proof.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "node/releases/comparison_rules.hpp"

namespace keel {
namespace {

// In election timeouts.
constexpr int patience_with_comparisons = 10;
// A digest that blocks the loop may cost the leader its lead, and so may each further one.
constexpr int attempts_at_comparing = 3;
// After a reload, the node first applies the commands of this many heartbeats. A release that gets most commands wrong
// thus never becomes ready under load, and a rolling update stops at it.
constexpr int heartbeats_of_probation = 3;

// Keel's own methods, apart from the hash of a snapshot, may give different values for equal states.
bool is_loose(const DigestAt& digest) {
  return digest.method >= 0x8000'0000 && digest.method != MachineReport::hash_of_snapshot;
}

using Digests = ComparisonFacts::Digests;

Digests relate(const DigestAt& own, const DigestAt& theirs) {
  if (own.method == MachineReport::no_digest || theirs.method == MachineReport::no_digest) return Digests::missing;
  if (own.method != theirs.method) return Digests::other_methods;
  return own.value == theirs.value ? Digests::equal : Digests::differ;
}

}  // namespace

StateProof::StateProof(const StateProofNeeds& needs) : StateProofNeeds(needs) {
  if (is_on_) doubt();
  // The node writes its notes when it starts.
  const bool might_differ = std::exchange(metadata.edit().recovery_state.may_differ, may_differ());
  if (!stack.is_in_memory && !(is_on_ && might_differ)) state.set_trust(StateTrust::proven);
}

bool StateProof::may_differ() const {
  if (!is_on_ || stack.is_in_memory || raft.configurations().current()->format_level < format_with_host_facts)
    return false;
  const bool is_unproven = state.trust() == StateTrust::unproven || state.trust() == StateTrust::changed;
  return !decides() && (is_unproven || attempts_left_ > 0 || seniority.runs_other_release() ||
                        state.has_other_release() || seniority.is_disputed());
}

void StateProof::record_risk() {
  const bool is_at_risk = may_differ();
  if (std::exchange(metadata.edit().recovery_state.may_differ, is_at_risk) != is_at_risk) metadata.write();
}

void StateProof::doubt() {
  state.set_trust(StateTrust::unproven);
  attempts_left_ = attempts_at_comparing;
  waiting_since_ = node.now();
}

void StateProof::run_between_batches() {
  if (!is_on_ || !restorer.has_state() || state.is_broken()) return;
  if (std::exchange(restores_, state.restores()) != restores_) state_was_loaded();
  // Before the first command there is no past, and below format level 4 nobody can be asked.
  const bool is_empty = state.last_command() == Index() && state.restores() == 0 &&
                        state.applied_at_start() == Index() && !applier.is_applying();
  const bool is_current = (catch_up.is_caught_up() || raft.role() == RoleName::leader) && has_applied_term();
  if (!is_current) return;
  seniority.note_start(is_empty && node.last_index_at_start() <= Index(1) ? Index() : raft.commit());
  if (!is_empty && raft.configurations().current()->format_level >= format_with_host_facts) return;
  attempts_left_ = 0;
  if (state.trust() == StateTrust::unproven) prove();
}

void StateProof::run() {
  if (!is_on_ || state.is_broken()) return;
  follow_term();
  run_between_batches();
  if (is_asked_ || successor_waits_at_ || attempts_left_ > 0) snapshotter.end_rests();
  answer_successor();
  conclude();
  seniority.tell_leader();
  record_risk();
  if (state.trust() == StateTrust::suspended) return;
  if (state.trust() == StateTrust::changed) {
    if (!reload.ask_for_snapshot()) ask_for_comparison();
    return;
  }
  if (node.now() >= next_comparison().value_or(Instant::max())) {
    agreed_at_ = node.now();
    compare_again();
  }
  if (state.trust() == StateTrust::unproven || attempts_left_ > 0)
    raft.role() == RoleName::leader ? prove_as_leader() : prove_as_follower();
  const bool can_digest = !comparison_ && !digester.is_busy() && !snapshot_set.is_saving();
  if (is_asked_ && decides() && can_digest && !must_rest() && append(seniority.comparison())) {
    is_asked_ = false;
    appended_ = raft.log().last().index;
    turns.paused_for_peer(digest_cost().blocking);
  }
}

void StateProof::compare_again() {
  if (attempts_left_ > 0 || comparison_) return;
  asked_after_.reset();
  attempts_left_ = 1;
  node.wake();
}

std::optional<Instant> StateProof::next_deadline() const {
  if (state.is_broken() || raft.is_asleep()) return std::nullopt;
  if (is_steady()) return earliest(next_comparison(), seniority.next_deadline());
  return earliest(node.now() + raft.options().heartbeat_interval, node.if_ahead(reload.due_at()));
}

// A release on trial keeps comparing, so that a change which no result shows is found while the old release still runs.
// That takes at most a hundredth of the time. A host has too many groups for it.
std::optional<Instant> StateProof::next_comparison() const {
  if (!is_on_trial() || !agreed_at_ || !can_compare_ || !is_steady() || !has_uncompared_commands()) return std::nullopt;
  if (options.shares_space || turns.is_slow(digest_cost().blocking)) return std::nullopt;
  return *agreed_at_ + std::max(raft.options().election_timeout / 2, 100 * digest_cost().total);
}

// A new leader finishes no comparison of the last one, and may run another release.
void StateProof::follow_term() {
  if (std::exchange(term_, raft.term()) == term_) return;
  is_asked_ = false;
  can_compare_ = true;
  state.leader_changed();
  reload.hurry();
  appended_ = {};
  given_answer_ = {};
  leader_waits_until_ = {};
  prior_.reset();
  end_attempt();
  // Only the successor has compared with the last leader. This node may have changed the state unnoticed too.
  if (seniority.runs_other_release() && seniority.is_newer() && has_uncompared_commands() && !options.shares_space)
    attempts_left_ = std::max(attempts_left_, 1);
  waiting_since_ = node.now();
  if (comparison_ && !comparison_->theirs) comparison_.reset();
}

void StateProof::end_attempt() {
  if (std::exchange(asked_after_, std::nullopt) && attempts_left_ > 0) --attempts_left_;
}

void StateProof::prove() {
  state.set_trust(StateTrust::proven);
  has_reloaded_ = false;
  // The next start must not meet the accepted entries again.
  if (std::min(options.accept_results_up_to, node.last_index_at_start()) > snapshot_set.newest())
    snapshotter.want(applier.position());
  node.wake();
}

void StateProof::go_by_records(std::string_view because) {
  if (state.trust() != StateTrust::unproven) return;
  const bool has_replayed = stack.is_in_memory && state.last_command() > snapshot_set.newest();
  if ((has_replayed || !stack.is_in_memory) && !state.is_proven() && raft.cluster().members().size() > 1) {
    node.record(
        OptionsWarning{fmt::format("this node has not compared its state with a peer's, because {}; {}", because,
                                   has_replayed ? "it serves because it agrees with all results that the log records"
                                                : "it serves its database as it is, so run `keelctl verify`")});
  }
  prove();
}

// HandOver gives the lead to a fitter peer meanwhile.
void StateProof::prove_as_leader() {
  if (!has_applied_term() || comparison_ || !restorer.has_state()) {
    waiting_since_ = node.now();
    return;
  }
  const Duration timeout = raft.options().election_timeout;
  const auto may_be_proven = [&](const Progress& peer) {
    if (!raft.cluster().can_lead(peer.id)) return false;
    const auto report = hand_over.peer_fitness().find(peer.id);
    if (report == hand_over.peer_fitness().end()) return node.now() < waiting_since_ + timeout;
    return report->second > Fitness::loading && node.now() < waiting_since_ + (patience_with_comparisons * timeout);
  };
  if (!state.is_proven() && std::ranges::any_of(std::get<Leader>(raft.role_state()).peers, may_be_proven)) return;
  attempts_left_ = 0;
  go_by_records("no member that has kept running can lead");
}

// A full disk, here or on the leader, takes no comparison, and only a snapshot would make room for one. So the node
// does not wait forever, but it goes on asking. A digest may take hours, so a leader says when it is still at work.
void StateProof::prove_as_follower() {
  const bool has_moved = std::exchange(seen_position_, applier.position()) != seen_position_;
  const bool is_busy = applier.position() < raft.commit() || digester.is_busy() || snapshot_set.is_receiving();
  if (has_moved || is_busy || raft.leader() == nobody || !restorer.has_state()) waiting_since_ = node.now();
  const bool is_current = catch_up.is_caught_up() && has_applied_term() && restorer.has_state() && !comparison_;
  const bool is_late = node.now() >= waiting_since_ + (patience_with_comparisons * raft.options().election_timeout);
  if (is_late || (is_current && attempts_left_ == 0)) go_by_records("no comparison with the leader was possible");
  const bool awaits_digest =
      !state.is_proven() && asked_after_ && comparison_ && comparison_->own && !comparison_->theirs;
  if ((is_current && attempts_left_ > 0) || awaits_digest) ask_for_comparison();
}

void StateProof::ask_for_comparison() {
  if (node.now() < next_request_ || raft.leader() == nobody || raft.role() == RoleName::leader) return;
  next_request_ = node.now() + raft.options().heartbeat_interval;
  if (!asked_after_) asked_after_ = raft.commit();
  messenger.send(raft.leader(), message_of({.kind = ResultReport::Kind::ask_comparison, .index = *asked_after_}));
}

void StateProof::peer_asks(NodeId peer, Index after) {
  node.steady().end();
  follow_term();
  is_asked_ = is_asked_ || (raft.role() == RoleName::leader && appended_ <= after);
  const bool is_at_work =
      decides() && (digester.is_busy() || snapshot_set.is_saving()) && space.fits(SpaceUse::deletion);
  if (is_at_work || (is_asked_ && must_rest()))
    messenger.send(peer, message_of({.kind = ResultReport::Kind::compares_later}));
}

bool StateProof::append(const ResultReport& report) {
  return space.fits(SpaceUse::deletion) && proposer.propose(EntryKind::check, encode(report), {}, std::nullopt);
}

// Members with a proven state take part too. So the last restart of a rolling update leaves all with one state.
void StateProof::compare_at(Index index) {
  if (!is_on_) return;
  follow_term();
  const bool is_awaited = state.is_proven() || (asked_after_ && index > *asked_after_);
  if (is_awaited && raft.log().has({raft.term(), index})) begin({Comparison::With::leader, index});
}

bool StateProof::take_check(Index index) {
  if (state.is_proven()) return false;
  state.passed_check(index);
  if (const DigestAt recorded = digests.at(index); recorded.index == index)
    begin({Comparison::With::record, index, recorded});
  return true;
}

void StateProof::keep_agreed(const DigestAt& digest) {
  seniority.note_majority(digest.index);
  const bool has_level = raft.configurations().current()->format_level >= format_with_host_facts;
  if (!is_on_ || !stack.is_in_memory) return;
  if (has_level && !is_loose(digest) && digest.index > snapshot_set.newest() && !snapshot_set.is_saving())
    digests.note(digest);
}

// A comparison that is still open would be about an earlier state, so its verdict comes first.
void StateProof::begin(const Comparison& comparison) {
  node.steady().end();
  if (comparison_ && comparison_->theirs) return;
  comparison_ = comparison;
  if (digester.is_busy()) {
    comparison_->own = DigestAt{.index = comparison.index};
    return;
  }
  is_digesting_ = true;
  digester.begin(comparison.index, raft.configurations().current()->format_level, !snapshot_set.is_saving());
}

bool StateProof::take_digest(const DigestAt& digest) {
  if (!std::exchange(is_digesting_, false)) return false;
  if (comparison_ && comparison_->index == digest.index) comparison_->own = digest;
  node.wake();
  return true;
}

void StateProof::leader_reported(const ResultReport& digest) {
  if (comparison_ && comparison_->index == digest.index) {
    comparison_->theirs = DigestAt{digest.index, digest.method, digest.digest};
  } else if (digest.index == asked_at_) {
    early_answer_ = {digest.index, digest.method, digest.digest};
  } else if (asked_after_ && digest.index > *asked_after_) {
    end_attempt();  // this node has missed that comparison
  }
}

void StateProof::conclude() {
  using enum Comparison::With;
  const bool is_over = comparison_ && comparison_->with == transfer && applier.position() > comparison_->index;
  if (is_over && !comparison_->theirs) comparison_.reset();
  if (!comparison_ || !comparison_->own || !restorer.has_state()) return;
  const DigestAt own = *comparison_->own;
  if (comparison_->with == transfer && raft.role() == RoleName::leader) return conclude_transfer(own);
  if (!comparison_->theirs) {
    if (decides() && append({ResultReport::Kind::digest, own.index, own.method, own.value})) comparison_.reset();
    return;
  }
  const DigestAt theirs = *comparison_->theirs;
  const Comparison::With with = comparison_->with;
  if (with == leader) return conclude_with_leader(own, theirs);
  comparison_.reset();
  const Digests digests = relate(own, theirs);
  if (digests == Digests::equal) compared_at_ = own.index;
  if (with == snapshot) {
    can_compare_ = digests != Digests::differ && !is_loose(own);
  } else if (with == transfer) {
    if (digests == Digests::differ || digests == Digests::other_methods) found_change("the state", own.index, true);
  } else if (digests == Digests::differ && own.index > options.accept_results_up_to) {
    found_change("the state", own.index, verdict_.is_fix());
  }
}

void StateProof::conclude_with_leader(const DigestAt& own, const DigestAt& theirs) {
  using enum ComparisonFacts::Leader;
  // A result that differs says more about this release than the state does, so the results come first.
  if (state.is_proven() && raft.role() == RoleName::follower && own != theirs && !state.is_confirmed(own.index)) return;
  const Digests digests = relate(own, theirs);
  const ComparisonFacts::Leader leader = seniority.leader_kept_running() ? kept_running : restarted;
  const ComparisonVerdict verdict = judge_comparison({.digests = digests,
                                                      .leader = seniority.awaits_leader() ? not_known_yet : leader,
                                                      .is_in_memory = stack.is_in_memory,
                                                      .can_compare = can_compare_,
                                                      .is_certain = state.is_proven() || has_reloaded_});
  if (verdict == ComparisonVerdict::wait) return;
  comparison_.reset();
  concluded_at_ = own.index;
  if (verdict == ComparisonVerdict::repeat) return end_attempt();
  agreed_at_ = digests == Digests::equal ? std::optional(node.now()) : std::nullopt;
  if (digests == Digests::equal) {
    compared_at_ = own.index;
    seniority.note_agreement();
  }
  if (verdict == ComparisonVerdict::reload) {
    const bool differs = digests == Digests::differ;
    return found_change(differs ? "the state" : "the kind of digest", own.index, differs && verdict_.is_fix());
  }
  if (verdict == ComparisonVerdict::dispute) {
    seniority.note_dispute(own.index);
    node.record(OptionsWarning{
        fmt::format("this node's database differs from the leader's at entry {}, and either may be right; run `keelctl "
                    "verify` before you restart another node (docs/guide/upgrades.md)",
                    own.index.value())});
  }
  attempts_left_ = 0;
  prove();
}

void StateProof::result_differs(Index index, ReleaseVerdict::Difference difference) {
  if (state.trust() == StateTrust::changed || !restorer.has_state()) return;
  follow_term();
  verdict_.differed(difference);
  if (difference == ReleaseVerdict::Difference::own_crash && seniority.is_newer()) state.set_barred(true);
  found_change("the result", index, may_serve());
  // To a leader with a bad release, the older one is the fix.
  const bool is_of_this_leader = raft.leader() != nobody && raft.log().has({raft.term(), index});
  if (may_serve() && !state.is_barred() && raft.role() == RoleName::follower && is_of_this_leader)
    messenger.send(raft.leader(), message_of({.kind = ResultReport::Kind::runs_fix}));
}

StateProof::TakeOver StateProof::compare_for_take_over() {
  using enum TakeOver;
  if (comparison_ && (comparison_->with == Comparison::With::transfer || comparison_->theirs)) return pending;
  if (!has_uncompared_commands() || tried_at_ == applier.position() || raft.leader() == nobody) return ready;
  const Duration cost = digest_cost().total;
  switch (plan_take_over({.election_timeout = raft.options().election_timeout,
                          .digest_time = cost,
                          .digest_blocks = turns.is_slow(digest_cost().blocking),
                          .is_other_release = seniority.runs_other_release(),
                          .has_differed = state.has_other_release() || !agreed_at_})) {
    case TakeOverComparison::too_slow:
      node.record(OptionsWarning{
          "this node takes over from another release without comparing states, because its digest takes too long. "
          "Keep the old leader's data until `keelctl verify` has passed (docs/guide/upgrades.md)"});
      return ready;
    case TakeOverComparison::none: return ready;
    case TakeOverComparison::beforehand:
      if (const auto outcome = compare_beforehand()) return *outcome;
      break;
    case TakeOverComparison::in_transfer: break;
  }
  snapshotter.end_rests();
  keep_leader_waiting(applier.position());
  if (!can_digest_now()) return pending;
  if (asked_at_ != applier.position()) ask_for_digest(applier.position(), cost);
  if (!turns.may_pause()) return pending;  // the request leaves meanwhile, so both digest at the same time
  tried_at_ = applier.position();
  begin_for_transfer();
  return pending;
}

// Returns nothing if the leader has not managed a comparison in time, as on a full disk.
std::optional<StateProof::TakeOver> StateProof::compare_beforehand() {
  const bool is_outdated = prior_ && node.now() >= prior_->expires_at && concluded_at_ > prior_->after;
  if (!prior_ || is_outdated) prior_ = PriorComparison{applier.position(), node.now() + take_over_time()};
  if (concluded_at_ > prior_->after) return TakeOver::ready;
  if (node.now() >= prior_->expires_at) return std::nullopt;
  compare_again();
  return TakeOver::later;
}

// No estimate covers a save in progress, or the copy of a state with a quick digest. So the request is repeated while
// the work goes on, and a leader whose successor dies soon serves again.
void StateProof::keep_leader_waiting(Index last) {
  if (!seniority.runs_other_release() || raft.leader() == nobody || raft.log().last().index != last) return;
  const bool is_loading = state.wanted_snapshot() || restorer.is_installing();
  if (state.trust() == StateTrust::changed && !is_loading) return;
  if (asked_at_ == last && (node.now() < asks_again_at_ || node.now() >= asks_until_)) return;
  ask_for_digest(last, std::max(digest_cost().blocking, turns.last_save()));
}

// The request says for how long the leader should wait without a further one.
void StateProof::ask_for_digest(Index index, Duration cost) {
  const Duration timeout = raft.options().election_timeout;
  const Instant now = node.now();
  if (std::exchange(asked_at_, index) != index) asks_until_ = now + take_over_time();
  asks_again_at_ = now + raft.options().heartbeat_interval;
  const Duration time = (timeout / 2) + std::min<Duration>(digests_per_transfer * cost, asks_until_ - now);
  leader_waits_until_ = std::max(leader_waits_until_, now + time);
  const auto microseconds = static_cast<std::uint64_t>(time / std::chrono::microseconds(1));
  messenger.send(raft.leader(),
                 message_of({.kind = ResultReport::Kind::ask_digest, .index = index, .digest = microseconds}));
}

// The state may have grown since the last digest, which a later save shows.
MachineDigester::Cost StateProof::digest_cost() const {
  const Duration save = digester.has_own_digest() ? Duration() : turns.last_save();
  return {.total = std::max(digester.cost().total, save), .blocking = std::max(digester.cost().blocking, save)};
}

bool StateProof::can_digest_now() const {
  return restorer.has_state() && !applier.is_applying() && !digester.is_busy() && !snapshot_set.is_saving();
}

void StateProof::begin_for_transfer() {
  const Instant began = node.executor().now();
  const Index index = applier.position();
  begin(
      {Comparison::With::transfer, index, early_answer_.index == index ? std::optional(early_answer_) : std::nullopt});
  turns.end_pause(began, false);
}

void StateProof::successor_asks(NodeId peer, const ResultReport& request) {
  node.steady().end();
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  if (is_on_ && leader != nullptr && leader->transfer && leader->transfer->target == peer && state.is_proven() &&
      !state.is_broken()) {
    const Duration timeout = raft.options().election_timeout;
    const auto longest = static_cast<std::uint64_t>((take_over_time() + timeout) / std::chrono::microseconds(1));
    raft.prolong_transfer(node.now() + (timeout / 2) + std::chrono::microseconds(std::min(request.digest, longest)));
    follow_term();
    if (given_answer_.index == request.index) return tell_successor();
    const bool has_begun =
        comparison_ && comparison_->with == Comparison::With::transfer && comparison_->index == request.index;
    if (!has_begun) successor_waits_at_ = request.index;
    return;
  }
  if (is_on_)
    messenger.send(peer, message_of({.kind = ResultReport::Kind::vouches_for_nothing, .index = request.index}));
  messenger.send(peer, message_of({.kind = ResultReport::Kind::digest, .index = request.index}));
}

void StateProof::answer_successor() {
  if (raft.role() != RoleName::leader || applier.position() > successor_waits_at_) successor_waits_at_.reset();
  if (applier.position() != successor_waits_at_ || !decides() || !can_digest_now() || !turns.may_pause()) return;
  successor_waits_at_.reset();
  appended_ = {};  // an open comparison is given up, so whoever has asked for it must get another
  begin_for_transfer();
}

void StateProof::conclude_transfer(const DigestAt& own) {
  comparison_.reset();
  given_answer_ = own;
  tell_successor();
}

void StateProof::tell_successor() {
  const DigestAt& own = given_answer_;
  if (const auto& transfer = std::get<Leader>(raft.role_state()).transfer)
    messenger.send(transfer->target, message_of({ResultReport::Kind::digest, own.index, own.method, own.value}));
}

void StateProof::found_change(std::string_view what, Index index, bool may_serve) {
  if (state.trust() == StateTrust::changed || !restorer.has_state()) return;
  const std::string_view next =
      state.is_barred()
          ? "The command has crashed here, so restart this node with a release that works. If no member has the state"
          : "That is expected during a bug fix, and this node loads the state of a member that has kept running. If "
            "there is none";
  const Error why{ErrorCode::failed,
                  fmt::format("this release changes the past: {} at entry {} differs from what callers were given. {}, "
                              "start the earlier release, or accept the new results with KEEL_ACCEPT_RESULTS={} "
                              "(docs/guide/upgrades.md)",
                              what, index.value(), next, advised_number_.value_or(raft.log().last().index.value()))};
  comparison_.reset();
  asked_after_.reset();
  seniority.note_difference();
  may_serve_ = may_serve;
  const bool holds_callers = may_serve && state.is_proven() && !state.is_barred() && raft.role() != RoleName::leader;
  reload.begin(why, holds_callers);
  if (may_serve && !holds_callers) reload.hurry();
  if (!stack.is_in_memory && !std::exchange(metadata.edit().recovery_state.distrusts_machine, true)) metadata.write();
}

// The snapshot may have passed over a comparison. And a release may save equal states as other bytes: saving what was
// just loaded shows that.
void StateProof::state_was_loaded() {
  comparison_.reset();
  asked_after_.reset();
  if (state.trust() != StateTrust::changed) return;
  reload.finished();
  compared_at_ = applier.applied();
  attempts_left_ = 0;
  if (may_serve_) return prove();
  doubt();
  has_reloaded_ = true;
  next_request_ = node.now() + (heartbeats_of_probation * raft.options().heartbeat_interval);
  const Index index = applier.applied();
  if (index != snapshot_set.newest() || !stack.is_in_memory) return;
  const DigestAt saved{index, MachineReport::hash_of_snapshot, snapshot_set.stored().back().checksum};
  const Instant began = node.executor().now();
  begin({Comparison::With::snapshot, index, saved});
  turns.end_pause(began, false);
}

}  // namespace keel
