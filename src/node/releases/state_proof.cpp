#include "node/releases/state_proof.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/base/assert.hpp"

namespace keel {
namespace {

constexpr int patience_with_comparisons = 10;  // election timeouts
constexpr int time_per_comparison = 100;       // so periodic ones take at most a hundredth of the time
constexpr std::uint32_t name_is_enough = 1;    // the method of a request
// The method of a comparison's entry. With the index 0 it tells a database of Keel 0.5 to yield to this leader.
constexpr std::uint32_t names_age_of_state = 1;

// Keel's own methods, apart from the hash of a snapshot, may give different values for equal states.
bool is_loose(const DigestAt& digest) {
  return digest.method >= 0x8000'0000 && digest.method != MachineReport::hash_of_snapshot;
}

bool are_comparable(const DigestAt& own, const DigestAt& theirs) {
  return own.method == theirs.method && own.method != MachineReport::no_digest;
}

}  // namespace

void StateProof::run() {
  if (!eras.is_guarded() || state.is_broken()) return;
  follow_leader_and_state();
  if (is_asked_ || successor_waits_at_) snapshotter.end_rests();
  conclude();
  answer_peers();
  if (is_due()) return ask_for_comparison();
  waiting_since_ = node.now();
  if (!comparison_) asked_after_.reset();
}

// A new leader finishes no comparison of the last one, and a snapshot may have passed over a comparison.
void StateProof::follow_leader_and_state() {
  const bool was_restored = std::exchange(restores_, state.restores()) != state.restores();
  const bool is_new_term = std::exchange(term_, raft.term()) != raft.term();
  if (was_restored || (is_new_term && comparison_ && !comparison_->theirs)) comparison_.reset();
  if (was_restored || is_new_term) asked_after_.reset();
  if (was_restored && state.release().is_compared) is_wanted_ = false;
  if (eras.has_applied_term()) {
    // A new era is worth a comparison, except to the release that it has replaced.
    const auto before = std::exchange(era_, state.trust().era());
    is_wanted_ = (is_wanted_ || (before && before != era_ && before != options.release)) && !state.trust().is_current();
  }
  if (!is_new_term) return;
  is_asked_ = false;
  can_compare_ = true;
  appended_ = {};
  given_answer_ = {};
  leader_waits_until_ = {};
  prior_.reset();
  waiting_since_ = node.now();
}

bool StateProof::is_due() const {
  const StateTrust& trust = state.trust();
  if (!eras.is_guarded() || state.is_broken() || raft.role() != RoleName::follower || raft.leader() == nobody)
    return false;
  if (!eras.has_applied_term() || state.refuses_callers()) return false;
  if (trust.lacks_only_name()) return true;
  if (trust.is_trusted() || trust.differs() || reload.is_wanted()) return false;
  const bool is_needed = !state.release().is_compared || (can_compare_ && (is_wanted_ || trust.runs_era()));
  return is_needed || node.now() >= next_comparison().value_or(Instant::max());
}

// These find a change that no result shows while the old release still runs.
std::optional<Instant> StateProof::next_comparison() const {
  if (state.trust().rank() != StateRank::matching || !can_compare_ || !node.policy().repeats_comparisons)
    return std::nullopt;
  if (save_schedule.is_slow(digest_cost().blocking)) return std::nullopt;
  return concluded_at_ + std::max(raft.options().election_timeout / 2, time_per_comparison * digest_cost().total);
}

std::optional<Instant> StateProof::next_deadline() const {
  if (!eras.is_guarded() || state.is_broken() || raft.is_asleep()) return std::nullopt;
  if (!is_idle()) return node.now() + raft.options().heartbeat_interval;
  return node.if_ahead(next_comparison().value_or(Instant()));
}

// A digest may take hours, so a leader says when it is still at work.
void StateProof::ask_for_comparison() {
  const Instant now = node.now();
  const auto leader = reports.leader();
  const bool may_ask = catch_up.is_caught_up() && !digester.is_busy() && (!leader || leader->decides);
  if (!may_ask || snapshot_set.is_receiving()) waiting_since_ = now;
  if (now >= waiting_since_ + (patience_with_comparisons * raft.options().election_timeout)) serve_uncompared();
  if (!may_ask || now < next_request_) return;
  next_request_ = now + raft.options().heartbeat_interval;
  asked_after_ = asked_after_.value_or(raft.commit());
  const std::uint32_t method = state.trust().lacks_only_name() ? name_is_enough : 0;
  messenger.send(raft.leader(), message_of({ResultReport::Kind::ask_comparison, *asked_after_, method}));
}

// A full disk, here or on the leader, takes no comparison, and the clients may be needed to make room.
void StateProof::serve_uncompared() {
  if (state.trust().rank() != StateRank::matching || std::exchange(state.release().is_compared, true)) return;
  node.record(OptionsWarning{
      "this node has not compared its state with a peer's, because no comparison with the leader was possible; it "
      "serves because it agrees with all results that the log records"});
  node.wake();
}

void StateProof::peer_asks(NodeId peer, const ResultReport& request) {
  node.steady().end();
  if (request.method == name_is_enough) return eras.peer_needs_name(request.index);
  follow_leader_and_state();
  is_asked_ = is_asked_ || (raft.role() == RoleName::leader && appended_ <= request.index);
  const bool is_at_work =
      eras.decides() && (digester.is_busy() || snapshot_set.is_saving()) && space.fits(SpaceUse::deletion);
  if (is_at_work || (is_asked_ && must_rest()))
    messenger.send(peer, message_of({.kind = ResultReport::Kind::compares_later}));
}

void StateProof::answer_peers() {
  if (raft.role() != RoleName::leader || applier.position() > successor_waits_at_) successor_waits_at_.reset();
  if (applier.position() == successor_waits_at_ && can_digest_now() && save_schedule.may_pause()) {
    successor_waits_at_.reset();
    appended_ = {};  // an open comparison is given up, so whoever has asked for it must get another
    begin_for_transfer();
  }
  if (!is_asked_ || !eras.decides() || comparison_ || digester.is_busy() || snapshot_set.is_saving() || must_rest())
    return;
  if (!eras.append({.kind = ResultReport::Kind::comparison, .method = names_age_of_state, .digest = options.release}))
    return;
  is_asked_ = false;
  appended_ = raft.log().last().index;
  save_schedule.paused_for_peer(digest_cost().blocking);
}

bool StateProof::takes_part_in(Index index) const {
  if (!eras.is_guarded() || !raft.log().has({raft.term(), index})) return false;
  if (raft.role() == RoleName::leader) return state.trust().is_trusted();
  return !state.trust().is_trusted() && !state.trust().differs() && asked_after_ && index > *asked_after_;
}

bool StateProof::take_check(Index index) {
  if (state.trust().is_trusted()) return false;
  const DigestAt recorded = digests.at(index);
  if (recorded.index != index && state.release().is_compared && !state.trust().differs()) return false;
  state.passed_check(index);
  if (recorded.index == index) begin({Comparison::With::record, index, recorded});
  return true;
}

void StateProof::keep_agreed(const DigestAt& digest) {
  if (!eras.is_guarded() || !stack.is_in_memory) return;
  if (!is_loose(digest) && digest.index > snapshot_set.newest() && !snapshot_set.is_saving()) digests.note(digest);
}

// A comparison that is still open would be about an earlier state, so its verdict comes first.
void StateProof::begin(const Comparison& comparison) {
  node.steady().end();
  if (comparison_ && comparison_->theirs) return;
  comparison_ = std::make_unique<Comparison>(comparison);
  if (digester.is_busy()) {
    comparison_->own = DigestAt{.index = comparison.index};
    return;
  }
  is_digesting_ = true;
  digester.begin(comparison.index, raft.base_at(comparison.index).configuration->format_level,
                 !snapshot_set.is_saving());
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
    asked_after_.reset();  // this node has missed that comparison
  }
}

void StateProof::conclude() {
  using enum Comparison::With;
  const bool is_over = comparison_ && comparison_->with == transfer && applier.position() > comparison_->index;
  if (is_over && !comparison_->theirs) comparison_.reset();
  if (!comparison_ || !comparison_->own || !restorer.has_state()) return;
  const Comparison found = *comparison_;
  const DigestAt own = *found.own;
  if (!found.theirs) {
    if (raft.role() != RoleName::leader) return;
    if (found.with == leader && !eras.append({ResultReport::Kind::digest, own.index, own.method, own.value})) return;
    comparison_.reset();
    given_answer_ = own;
    return found.with == transfer ? tell_successor() : void();
  }
  comparison_.reset();
  const bool is_comparable = are_comparable(own, *found.theirs);
  if (found.with == record) {
    if (is_comparable && own == found.theirs) state.trust().matched(own.index);
    if (is_comparable && own != found.theirs && own.index > options.accept_results_up_to)
      admission.found(ReleaseAdmission::Difference::state, own.index);
    return;
  }
  asked_after_.reset();
  concluded_ = own.index;
  is_wanted_ = false;
  if (is_comparable) return compare_with_leader(own, *found.theirs);
  // Only the leader's snapshot gives certainty then. It is not worth repeating while the other release leads.
  can_compare_ = false;
  const bool is_needed = !state.release().is_compared || state.trust().runs_era() || found.with == transfer;
  if (is_needed && reload.is_possible()) return reload.request();
  serve_uncompared();
}

void StateProof::compare_with_leader(const DigestAt& own, const DigestAt& leaders) {
  if (!are_comparable(own, leaders)) return;
  concluded_at_ = node.now();
  node.wake();
  if (own != leaders) return admission.found(ReleaseAdmission::Difference::state, own.index);
  state.trust().matched(own.index);
  state.release().is_compared = true;
}

StateProof::TakeOver StateProof::compare_for_take_over() {
  using enum TakeOver;
  if (comparison_ && (comparison_->with == Comparison::With::transfer || comparison_->theirs)) return pending;
  if (tried_at_ == applier.position()) return skipped;
  const Duration cost = digest_cost().total;
  switch (plan_take_over({.election_timeout = raft.options().election_timeout,
                          .digest_time = cost,
                          .digest_blocks = save_schedule.is_slow(digest_cost().blocking),
                          .has_differed = admission.has_differed() || !can_compare_})) {
    case TakeOverComparison::too_slow: return skipped;
    case TakeOverComparison::beforehand:
      if (const auto outcome = compare_beforehand()) return *outcome;
      break;
    case TakeOverComparison::in_transfer: break;
  }
  keep_leader_waiting(applier.position());
  if (!can_digest_now()) return pending;
  if (asked_at_ != applier.position()) ask_for_digest(applier.position(), cost);
  if (!save_schedule.may_pause()) return pending;  // the request leaves meanwhile, so both digest at the same time
  tried_at_ = applier.position();
  begin_for_transfer();
  return pending;
}

// Returns nothing if the leader has not managed a comparison in time, as on a full disk.
std::optional<StateProof::TakeOver> StateProof::compare_beforehand() {
  const bool is_outdated = prior_ && node.now() >= prior_->expires_at && concluded_ > prior_->after;
  if (!prior_ || is_outdated) prior_ = PriorComparison{applier.position(), node.now() + take_over_time()};
  if (concluded_ > prior_->after) return TakeOver::skipped;
  if (node.now() >= prior_->expires_at) return std::nullopt;
  is_wanted_ = true;
  node.wake();
  return TakeOver::later;
}

// No estimate covers a save in progress, or the copy of a state with a quick digest. So the request is repeated while
// the work goes on, and a leader whose successor dies soon serves again.
void StateProof::keep_leader_waiting(Index last) {
  if (raft.leader() == nobody || raft.log().last().index != last) return;
  if (asked_at_ == last && (node.now() < asks_again_at_ || node.now() >= asks_until_)) return;
  ask_for_digest(last, std::max(digest_cost().blocking, save_schedule.last_save()));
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
  const Duration save = digester.has_own_digest() ? Duration() : save_schedule.last_save();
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
  save_schedule.end_pause(began, false);
}

// A successor that would pass the lead on at once is not worth a pause.
void StateProof::successor_asks(NodeId peer, const ResultReport& request) {
  node.steady().end();
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  const bool can_vouch = eras.is_guarded() && state.trust().is_trusted() && !state.is_broken();
  if (can_vouch && leader != nullptr && leader->transfer && leader->transfer->target == peer &&
      !peers.would_give_way(peer)) {
    const Duration timeout = raft.options().election_timeout;
    const auto longest = static_cast<std::uint64_t>((take_over_time() + timeout) / std::chrono::microseconds(1));
    raft.prolong_transfer(node.now() + (timeout / 2) + std::chrono::microseconds(std::min(request.digest, longest)));
    follow_leader_and_state();
    if (given_answer_.index == request.index) return tell_successor();
    const bool has_begun =
        comparison_ && comparison_->with == Comparison::With::transfer && comparison_->index == request.index;
    if (!has_begun) successor_waits_at_ = request.index;
    return;
  }
  messenger.send(peer, message_of({.kind = ResultReport::Kind::vouches_for_nothing, .index = request.index}));
}

void StateProof::tell_successor() {
  const DigestAt& own = given_answer_;
  if (const auto& transfer = std::get<Leader>(raft.role_state()).transfer)
    messenger.send(transfer->target, message_of({ResultReport::Kind::digest, own.index, own.method, own.value}));
}

void StateProof::check_invariants() const {
  KEEL_ASSERT(!is_digesting_ || digester.is_busy(), "this job waits only for a digest that is being computed");
  KEEL_ASSERT(concluded_ <= raft.commit(), "states are compared at committed entries");
  if (!comparison_) return;
  for (const std::optional<DigestAt>& digest : {comparison_->own, comparison_->theirs})
    KEEL_ASSERT(!digest || digest->index == comparison_->index, "both digests of a comparison are of one entry");
  KEEL_ASSERT(comparison_->own || is_digesting_, "an open comparison gets this node's digest");
  KEEL_ASSERT(comparison_->with != Comparison::With::record || comparison_->theirs, "a record needs no answer");
}

}  // namespace keel
