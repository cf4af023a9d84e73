#include "node_rules.hpp"

#include <algorithm>

#include "keel/raft/invariants.hpp"

namespace keel::check {

std::string node_text(const Replica& replica) { return "node " + std::to_string(replica.raft.options().id.value()); }

std::optional<std::string> judge_timer(Kind kind, const Raft& raft) {
  if (kind == Kind::election) return check_expired(Timer::election, raft);
  if (kind == Kind::check_quorum) return check_expired(Timer::check_quorum, raft);
  if (kind == Kind::stall) return check_expired(Timer::write_stall, raft);
  if (kind == Kind::transfer_ends) return check_expired(Timer::transfer, raft);
  return {};
}

std::optional<std::string> judge_reads(const Replica& replica) {
  for (const ReadId read : replica.asked) {
    bool known = false;
    if (const auto* leader = std::get_if<Leader>(&replica.raft.role_state())) {
      for (std::size_t i = 0; i < leader->reads.size(); ++i)
        known = known || leader->reads[i].id == read;
    } else if (const auto* follower = std::get_if<Follower>(&replica.raft.role_state())) {
      known = std::ranges::find(follower->reads, read, &FollowerRead::id) != follower->reads.end();
    }
    if (!known) return node_text(replica) + " has forgotten read " + std::to_string(read.value());
  }
  return {};
}

std::optional<std::string> judge_lagging(const Raft& before, const Raft& after, const Turn& turn) {
  for (const PeerStatus& peer : after.status().peers) {
    if (peer.state != ReplicationState::snapshot) continue;
    const std::vector<PeerStatus> was = before.status().peers;
    const auto known = std::ranges::find(was, peer.id, &PeerStatus::id);
    const bool waited = known != was.end() && known->state == ReplicationState::snapshot;
    if (waited || std::ranges::find(turn.lagging, peer.id) != turn.lagging.end()) continue;
    return "node " + std::to_string(after.options().id.value()) + " waits for a snapshot to reach node " +
           std::to_string(peer.id.value()) + ", but never asked for one to be sent";
  }
  return {};
}

std::optional<std::string> judge_event(const RaftEvent& event, const Replica& replica) {
  const auto* rejected = std::get_if<MessageRejected>(&event);
  const bool forgot = replica.raft.log().last() < replica.disk.acknowledged;
  const bool malformed = rejected != nullptr && rejected->reason == RejectReason::malformed && !forgot;
  const bool misaddressed = rejected != nullptr && rejected->reason == RejectReason::not_for_us;
  const bool lost = std::holds_alternative<EntriesLost>(event) && !forgot;
  if (!malformed && !misaddressed && !lost && !std::holds_alternative<ProtocolViolation>(event)) return {};
  return node_text(replica) + " reported " + describe(event);
}

std::optional<std::string> judge_message(const Message& message, const Disk& disk) {
  const auto says = [&](const char* what) { return std::string(what) + ": " + short_form(message); };
  const HardState& durable = disk.hard_state;
  const auto* asks = std::get_if<VoteRequest>(&message.body);
  const auto* votes = std::get_if<VoteReply>(&message.body);
  // A pre-vote request names the next term, which no node has entered yet; its grant echoes that term.
  const bool echoes = votes != nullptr && votes->pre_vote && votes->granted;
  const bool ahead = asks != nullptr && asks->pre_vote;
  if (!echoes && durable.term + (ahead ? 1 : 0) < message.term)
    return says("a message was sent before its term was durable");
  if (durable.term != message.term) return {};
  if (asks != nullptr && !asks->pre_vote && durable.vote != message.from) {
    return says("a candidate requested a vote before its own vote was durable");
  }
  if (votes != nullptr && !votes->pre_vote && votes->granted && durable.vote != message.to) {
    return says("a vote was sent before it was durable");
  }
  const auto* holds = std::get_if<AppendReply>(&message.body);
  if (holds != nullptr && holds->accepted && disk.last() < holds->index) {
    return says("an acknowledgement was sent before its entries were durable");
  }
  return {};
}

std::optional<std::string> judge_store(const Replica& replica) {
  const Raft& raft = replica.raft;
  const std::string node = node_text(replica);
  const Disk issued = replica.issued();
  if (issued.hard_state != raft.hard_state())
    return node + " wrote a term or vote to its store that differs from its own";
  const LogPosition last = raft.log().last();
  if (issued.last() != last.index || issued.term_at(last.index) != last.term)
    return node + " wrote a log to its store that ends differently from its own";
  if (issued.base.position != raft.log().base())
    return node + " wrote a log to its store that begins differently from its own";
  const Index stable = raft.log().stable();
  if (stable == raft.log().base().index) return {};  // a durable snapshot has these entries
  if (stable > replica.disk.last()) return node + " considers entries durable that its disk does not have";
  if (replica.disk.term_at(stable) != raft.log().term_at(stable)) {
    return node + " considers an entry durable that differs from the one on its disk";
  }
  return {};
}

}  // namespace keel::check
