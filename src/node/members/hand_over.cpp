// Fitness has a fixed order because handing over with a backoff would never settle. Becoming leader takes more free
// space than staying leader, so disks that fill alike do not pass the leadership back and forth. A state machine that
// merely lags counts only after a restart, because a slow one is slow on all nodes.
#include "node/members/hand_over.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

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

std::optional<Instant> Transfers::next_deadline() const {
  std::optional<Instant> next;
  for (const Waiting& transfer : waiting_) {
    if (transfer.deadline) next = next ? std::min(*next, *transfer.deadline) : transfer.deadline;
  }
  return next;
}

void Transfers::end_all(const Error& why, CompletionQueue& completions) {
  for (Waiting& transfer : waiting_)
    completions.add<void>(std::move(transfer.done), std::unexpected(why));
  waiting_.clear();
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
  const auto is_broken = [this](NodeId id) {
    const auto report = peer_fitness_.find(id);
    return report != peer_fitness_.end() && report->second == Fitness::broken;
  };
  if (target == nobody) {
    target = raft.best_successor();
    if (is_broken(target)) target = fitter_peer(Fitness::broken, raft.status());
    if (target == nobody) return fail(ErrorCode::no_quorum, "no other member can lead now");
  }
  if (!is_broken(target)) return raft.transfer_leadership(target);
  return fail(ErrorCode::invalid, fmt::format("node {} could not serve as leader: its state differs or has failed, or "
                                              "its disk or its state machine does not respond",
                                              target.value()));
}

void HandOver::run() {
  hand_over_if_unfit();
  transfers_.expire(node.now(), node.completions());
}

std::optional<Instant> HandOver::next_deadline() const {
  if (raft.role() != RoleName::leader) return transfers_.next_deadline();
  const Instant loaded_by = loading_since_ ? *loading_since_ + raft.options().election_timeout : Instant();
  return earliest(transfers_.next_deadline(), node.if_ahead(std::max(next_hand_over_, loaded_by)));
}

void HandOver::became_leader() {
  peer_fitness_.clear();  // reported to an earlier leadership
  asked_for_fitness_ = false;
  loading_since_.reset();
}

// A hand-over is retried only after a while, because nothing can be appended during a transfer.
void HandOver::hand_over_if_unfit() {
  if (raft.role() != RoleName::leader || node.now() < next_hand_over_) return;
  const Fitness own = health.fitness();
  if (own != Fitness::loading) loading_since_.reset();
  is_fit_ = own == Fitness::fit;
  if (is_fit_) return;
  if (own == Fitness::loading) {  // a short replay takes less time than an election
    if (!loading_since_) loading_since_ = node.now();
    if (node.now() < *loading_since_ + raft.options().election_timeout) return;
    if (gate.blocks_followers()) return raft.step_down();
  }
  const RaftStatus status = raft.status();
  if (status.transferring_to != nobody) return;
  if (own == Fitness::broken && peer_fitness_.empty() && !std::exchange(asked_for_fitness_, true)) {
    raft.expire(Timer::heartbeat);  // the replies contain it; in other cases the next regular heartbeat is early enough
  }
  const NodeId best = fitter_peer(own, status);
  if (best == nobody) return;
  next_hand_over_ = node.now() + 2 * raft.options().election_timeout;
  (void)raft.transfer_leadership(best);  // fails only if the peer cannot lead, which fitter_peer has checked
}

NodeId HandOver::fitter_peer(Fitness own, const RaftStatus& status) const {
  NodeId best = nobody;
  Fitness most = own;
  Index match;
  for (const PeerStatus& peer : status.peers) {
    const auto report = peer_fitness_.find(peer.id);
    if (report == peer_fitness_.end() || !raft.cluster().can_lead(peer.id)) continue;
    const bool is_alive = peer.last_heard && raft.now() < *peer.last_heard + raft.options().election_timeout;
    // Under load a peer that is a little slower than the majority never has all committed entries.
    const bool keeps_up = peer.synced_at && raft.now() < *peer.synced_at + raft.options().election_timeout / 2;
    if (!is_alive || (peer.match < raft.commit() && !keeps_up)) continue;
    if (report->second > most || (best != nobody && report->second == most && peer.match > match)) {
      best = peer.id;
      most = report->second;
      match = peer.match;
    }
  }
  return best;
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

}  // namespace keel
