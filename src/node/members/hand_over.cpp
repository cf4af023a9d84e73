// Fitness has a fixed order because handing over with a backoff would never settle. Becoming leader takes more free
// space than staying leader, so disks that fill alike do not pass the leadership back and forth. A state machine that
// merely lags counts only after a restart, because a slow one is slow on all nodes.
#include "node/members/hand_over.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "core/base/assert.hpp"

namespace keel {
namespace {

Error not_transferred(const TransferEnded& event) {
  const std::string target = fmt::format("leadership was not transferred to node {}: ", event.target.value());
  switch (event.end) {
    case TransferEnd::done: break;
    case TransferEnd::timed_out:
      return {ErrorCode::timed_out, target + "it did not take over within an election timeout"};
    case TransferEnd::replaced: return {ErrorCode::invalid, target + "a newer transfer replaced this one"};
    case TransferEnd::target_gone: return {ErrorCode::not_found, target + "it left the cluster"};
    case TransferEnd::lost_leadership:
      return {ErrorCode::leadership_lost, target + "this node lost its leadership first"};
  }
  return {};
}

}  // namespace

void Transfers::add(NodeId target, Completion<void> done) { waiting_.push_back({target, std::move(done)}); }

// Transfers replace one another and end in order, so the event is about the oldest ones, up to the first with another
// target.
void Transfers::ended(const TransferEnded& event, Instant now, CompletionQueue& completions) {
  const auto end = std::ranges::find_if(waiting_, [&](const Waiting& one) { return one.target != event.target; });
  if (event.end == TransferEnd::done) {
    std::for_each(waiting_.begin(), end, [&](Waiting& transfer) { transfer.deadline = now + patience_; });
    return;
  }
  const Error why = not_transferred(event);
  std::for_each(waiting_.begin(), end,
                [&](Waiting& transfer) { completions.add<void>(std::move(transfer.done), std::unexpected(why)); });
  waiting_.erase(waiting_.begin(), end);
}

// A higher term alone proves nothing, because another node may have started an election at the same time.
void Transfers::leader_changed(NodeId leader, CompletionQueue& completions) {
  if (leader == nobody) return;
  std::erase_if(waiting_, [&](Waiting& transfer) {
    if (!transfer.deadline) return false;
    Result<void> result;
    if (leader != transfer.target) {
      result = fail(ErrorCode::leadership_lost, fmt::format("leadership was not transferred to node {}: node {} leads",
                                                            transfer.target.value(), leader.value()));
    }
    completions.add<void>(std::move(transfer.done), std::move(result));
    return true;
  });
}

void Transfers::expire(Instant now, CompletionQueue& completions) {
  std::erase_if(waiting_, [&](Waiting& transfer) {
    if (!transfer.deadline || now < *transfer.deadline) return false;
    completions.add<void>(std::move(transfer.done),
                          fail(ErrorCode::timed_out,
                               fmt::format("node {} was asked to take over, but no leader has been heard from since",
                                           transfer.target.value())));
    return true;
  });
}

std::optional<Instant> Transfers::next_deadline() const { return earliest_in(waiting_, &Waiting::deadline); }

void Transfers::end_all(const Error& why, CompletionQueue& completions) {
  for (Waiting& transfer : waiting_)
    completions.add<void>(std::move(transfer.done), std::unexpected(why));
  waiting_.clear();
}

bool Transfers::awaits_raft() const {
  return std::ranges::any_of(waiting_, [](const Waiting& transfer) { return !transfer.deadline; });
}

void HandOver::transfer(NodeId target, Completion<void> done) {
  if (change_forwarder.can_forward()) {
    return change_forwarder.forward({.timeout = 2 * raft.options().election_timeout, .successor = target},
                                    [done = std::move(done)](const Result<Index>& result) mutable {
                                      done(result ? Result<void>() : std::unexpected(result.error()));
                                    });
  }
  Result<void> begun = std::unexpected(Error{ErrorCode::stopping, "this node has failed"});
  node.feed([&] { begun = begin_transfer(target); });
  if (!begun)
    return node.refuse(std::move(done), begun.error().code == ErrorCode::not_leader ? node.not_leader_error()
                                                                                    : node.with_cause(begun.error()));
  transfers_.add(target, std::move(done));
}

// Chooses the target if that is `nobody`.
Result<void> HandOver::begin_transfer(NodeId& target) {
  if (raft.role() != RoleName::leader) return raft.transfer_leadership(target);
  const auto pauses_less = [this](NodeId one, NodeId other) { return one != other && other == pausing_peer_; };
  if (target == nobody) {
    target = choose(TransferReason::asked, {.is_better = pauses_less});
  } else if (releases.is_canary(target)) {
    return fail(ErrorCode::invalid, fmt::format("node {} runs another release of the program, which leads only once "
                                                "most voters run it (docs/guide/releases.md)",
                                                target.value()));
  }
  if (target == nobody) return fail(ErrorCode::no_quorum, "no other member can lead now");
  const auto report = peer_fitness_.find(target);
  if (report == peer_fitness_.end() || report->second != Fitness::broken) return raft.transfer_leadership(target);
  return fail(ErrorCode::invalid, fmt::format("node {} could not serve as leader: its state differs or has failed, or "
                                              "its disk or its state machine does not respond",
                                              target.value()));
}

// Another release than the era's comes last, and only if this leader must go.
NodeId HandOver::choose(TransferReason reason, const succession::Preference& preference) const {
  if (!releases.any_needs_take_over()) return succession::choose(reason, facts(), preference);
  succession::Preference current = preference;
  current.accepts = [&](NodeId id) { return !needs_take_over(id) && (!preference.accepts || preference.accepts(id)); };
  const NodeId best = succession::choose(reason, facts(), current);
  const bool must_go =
      reason == TransferReason::asked || reason == TransferReason::refused ||
      (reason == TransferReason::unfit && (own_fitness_ == Fitness::broken || hangs_as_last_of_era())) ||
      (reason == TransferReason::drain && releases.has_only_other_releases());
  return best == nobody && must_go ? succession::choose(reason, facts(), preference) : best;
}

// While a peer of the era's release is left, the command may only be slow in that release.
bool HandOver::hangs_as_last_of_era() const { return health.why_hung() && releases.has_only_other_releases(); }

bool HandOver::must_pass_over(NodeId peer) const {
  if (raft.role() != RoleName::leader || !needs_take_over(peer)) return false;
  const Configuration& members = *raft.configurations().current();
  const Member* const own = members.find(options.raft.id);
  const Member* const other = members.find(peer);
  return own != nullptr && other != nullptr && other->priority > own->priority;
}

void HandOver::run() {
  hand_over_if_unfit();
  transfers_.expire(node.now(), node.completions());
}

std::optional<Instant> HandOver::next_deadline() const {
  if (raft.role() != RoleName::leader) return transfers_.next_deadline();
  const Instant loaded_by = loading_since_ ? *loading_since_ + raft.options().election_timeout : Instant();
  return earliest(transfers_.next_deadline(),
                  node.if_ahead(std::max(pause_of(TransferReason::unfit).until, loaded_by)));
}

void HandOver::became_leader() {
  peer_fitness_.clear();  // reported to an earlier leadership
  releases.clear();
  pausing_peer_ = nobody;
  asked_for_fitness_ = false;
  leading_since_ = raft.now();
  loading_since_.reset();
}

void HandOver::hand_over_if_unfit() {
  if (raft.role() != RoleName::leader || node.now() < pause_of(TransferReason::unfit).until) return;
  own_fitness_ = health.fitness();
  if (own_fitness_ != Fitness::loading) loading_since_.reset();
  if (own_fitness_ == Fitness::fit) return;
  if (own_fitness_ == Fitness::loading) {  // a short replay takes less time than an election
    if (!loading_since_) loading_since_ = node.now();
    if (node.now() < *loading_since_ + raft.options().election_timeout) return;
    if (gate.blocks_followers()) return raft.step_down();
  }
  if (own_fitness_ == Fitness::broken && may_ask_for_reports() && may_begin(TransferReason::unfit)) ask_for_reports();
  begin_for(TransferReason::unfit, {});
  if (hangs_as_last_of_era() && !raft.log().has({raft.term(), raft.last_applied()})) give_up_replay();
}

// The peers cannot compare their states with that of a leader that replays, so they keep reporting that they load, and
// this leader must rank below that. A peer whose state has a rank has applied all that this leader hangs in.
void HandOver::give_up_replay() {
  const auto has_replayed = [this](NodeId id) {
    const MemberRelease* const report = releases.find(id);
    return report != nullptr && report->rank >= StateRank::matching;
  };
  const Fitness own = std::exchange(own_fitness_, Fitness::broken);
  begin_for(TransferReason::unfit, {.accepts = has_replayed});
  own_fitness_ = own;
}

// For urgent reasons. For the others, the next regular heartbeat is early enough.
void HandOver::ask_for_reports() {
  asked_for_fitness_ = true;
  raft.wake();
  raft.expire(Timer::heartbeat);
}

// Most requests lead to nothing, and must cost the node no turn.
NodeId HandOver::request(TransferReason reason, const succession::Preference& preference) {
  if (!node.runs() || raft.role() != RoleName::leader) return nobody;
  if (raft.is_asleep()) raft.advance(node.now());  // only moves its time, by which pauses end
  if (!may_begin(reason)) return nobody;
  NodeId target = nobody;
  if (choose(reason, preference) != nobody) {
    node.feed([&] { target = begin_for(reason, preference); });  // chooses again, because timers may fire first
  } else if (reason == TransferReason::drain && may_ask_for_reports()) {
    node.feed([this] { ask_for_reports(); });
  }
  return target;
}

NodeId HandOver::begin_for(TransferReason reason, const succession::Preference& preference) {
  const NodeId target = may_begin(reason) ? choose(reason, preference) : nobody;
  if (target == nobody) return nobody;
  pauses_[reason] = succession::next_pause(reason, facts(), pause_of(reason));
  const bool has_begun = raft.transfer_with_reason(target, reason).has_value();
  KEEL_ASSERT(has_begun, "a successor is a peer that can lead");
  return target;
}

bool HandOver::may_begin(TransferReason reason) const {
  return raft.role() == RoleName::leader && succession::may_begin(reason, facts(), pause_of(reason));
}

succession::Facts HandOver::facts() const {
  succession::Facts known = succession::facts_of(raft);
  known.reports = &peer_fitness_;
  known.own = own_fitness_;
  known.has_led_for = raft.now() - leading_since_;
  return known;
}

TransferPause HandOver::pause_of(TransferReason reason) const {
  const auto found = pauses_.find(reason);
  return found == pauses_.end() ? TransferPause() : found->second;
}

// The disk has failed, so this node will not serve again. Nothing may be sent that could depend on the failed write. A
// request to take over (TimeoutNow) does not depend on any write.
void HandOver::hand_over_at_once() {
  if (raft.role() != RoleName::leader) return;
  raft.step_down();
  Output last;  // the turn's own may be in use further up the stack
  raft.take_output(last);
  for (RaftEvent& event : last.events)
    node.record(std::move(event));
  for (Message& message : last.send) {
    const NodeId to = message.to;
    if (std::holds_alternative<TimeoutNow>(message.body)) messenger.send(to, std::move(message));
  }
  outbox.flush_transport();
}

void HandOver::check_invariants() const {
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  const bool may_end_one = (leader != nullptr && leader->transfer) || raft.has_output();
  KEEL_ASSERT(!transfers_.awaits_raft() || may_end_one, "each caller's transfer is in progress, or has a deadline");
  KEEL_ASSERT(!loading_since_ || own_fitness_ == Fitness::loading, "the time of a replay counts only while it lasts");
  KEEL_ASSERT(!peer_fitness_.contains(options.raft.id), "only peers report their fitness");
}

}  // namespace keel
