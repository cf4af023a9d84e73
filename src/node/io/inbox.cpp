#include "node/io/inbox.hpp"

#include <algorithm>
#include <utility>

#include "core/wire/message_fields.hpp"

namespace keel {
namespace {

// Whether a steady node can take this message and stay steady. If Raft finds anything unusual in it, Raft's output ends
// the steady state.
bool is_routine(const PeerMessage& message, const Raft& raft) {
  const auto* protocol = std::get_if<Message>(&message.body);
  if (protocol == nullptr) {
    if (const auto* part = std::get_if<DataPart>(&message.body)) return part->tag == result_report_tag;
    return std::holds_alternative<ForwardRequest>(message.body) || std::holds_alternative<ForwardReply>(message.body);
  }
  if (protocol->term != raft.term()) return false;
  if (const auto* append = std::get_if<AppendRequest>(&protocol->body))
    return std::ranges::none_of(append->entries, is_for_raft, &Entry::kind);
  return !is_raft_message<VoteRequest, VoteReply, TimeoutNow>(message.body);
}

}  // namespace

void Inbox::receive(PeerMessage&& message, ReplyPath&& path) {
  if (!node.runs()) return;
  if (path || !is_steady_replication(message)) return receive_checked(std::move(message), std::move(path));
  node.feed_replication([&] { receive_protocol(message, nullptr); });
}

// Whether this is an append or a reply to the leader, which passes all checks of `receive_checked` and keeps the node
// steady.
bool Inbox::is_steady_replication(const PeerMessage& message) const {
  return is_raft_message<AppendRequest, AppendReply, HeartbeatReply>(message.body) && is_for_this_node(message) &&
         node.steady().has_admitted(message.from, message.sender) && is_routine(message, raft);
}

bool Inbox::is_for_this_node(const PeerMessage& message) const {
  return message.group == raft.options().group && message.to == raft.options().id;
}

void Inbox::receive_checked(PeerMessage&& message, ReplyPath&& path) {
  if (path || !is_routine(message, raft)) node.steady().end();
  const std::optional<Route> route =
      path ? std::optional<Route>({message.from, std::make_shared<ReplyPath>(std::move(path))}) : std::nullopt;
  const Route* through = route ? &*route : nullptr;
  const NodeId from = message.from;
  if (!is_for_this_node(message)) return node.reject(from, wire::type_name(message), RejectReason::not_for_us);
  // The sender has restarted. A follower is told by the leader's heartbeats, unless it was the leader that has.
  const auto* introduction = std::get_if<Introduction>(&message.body);
  const bool asks = introduction != nullptr && introduction->wants_answer;
  if (asks) hand_over.peer_restarted(from);
  // No heartbeat would go to a removed node, and one that cannot learn of its removal may ask forever.
  if (raft.is_asleep() && asks &&
      (raft.role() == RoleName::leader ? raft.cluster().is_member(from) : from == raft.leader())) {
    node.feed([this] {
      raft.wake();
      raft.expire(Timer::heartbeat);
    });
  }

  // A promise must not count from before the leader has asked for it.
  const auto* heartbeat = raft_body<Heartbeat>(message.body);
  if (heartbeat != nullptr && heartbeat->promise > Duration()) node.forget_time();

  if (!node.steady().has_admitted(from, message.sender) && !admit(message, through)) return;
  if (asks) node.guard([&] { checker.repeat_report(from); });
  if (introduction != nullptr) return;
  node.feed_routine([&] { dispatch(message, through); });
}

bool Inbox::admit(const PeerMessage& message, const Route* route) {
  bool admitted = false;
  node.guard_routine([&] {
    const bool is_unknown_to_leader = message.from == raft.leader() && !identity.is_known_to(message.from);
    admitted = identity.admits(message, route);
    if (admitted && is_unknown_to_leader && identity.is_known_to(message.from)) raft.repeat_reads();
    if (admitted && message.from == raft.leader()) founding.learn_from_leader(message);
  });
  if (!admitted || !node.runs()) return false;
  gate.observe(message);
  node.steady().remember_admitted(message.from, message.sender);
  return true;
}

void Inbox::dispatch(PeerMessage& message, const Route* route) {
  const NodeId from = message.from;
  const Incarnation directory = message.sender.incarnation;
  if (std::holds_alternative<Message>(message.body)) {
    receive_protocol(message, route);
  } else if (auto* request = std::get_if<ForwardRequest>(&message.body)) {
    forward_server.handle_request(from, std::move(*request), route);
  } else if (const auto* reply = std::get_if<ForwardReply>(&message.body)) {
    submitter.handle_reply(from, directory, *reply);
  } else if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) {
    receiver.handle_offer(from, *offer);
  } else if (const auto* wanted = std::get_if<SnapshotRequest>(&message.body)) {
    sender.handle_request(from, *wanted);
  } else if (const auto* part = std::get_if<SnapshotPart>(&message.body)) {
    receiver.handle_part(from, *part);
  } else if (const auto* change = std::get_if<ChangeRequest>(&message.body)) {
    change_server.handle_request(from, *change);
  } else if (const auto* outcome = std::get_if<ChangeReply>(&message.body)) {
    change_forwarder.handle_reply(from, directory, *outcome);
  } else if (const auto* data = std::get_if<DataRequest>(&message.body)) {
    if (!save_schedule.handle_request(from, *data) && !repair.handle_request(from, *data))
      exchange.handle_request(from, *data);
  } else if (const auto* arrived = std::get_if<DataPart>(&message.body)) {
    if (!results.handle_part(from, *arrived) && !repair.handle_part(from, *arrived))
      exchange.handle_part(from, *arrived);
  } else if (const auto* report = std::get_if<MachineReport>(&message.body)) {
    checker.handle_report(from, message.sender, *report);
  }
}

void Inbox::receive_protocol(PeerMessage& message, const Route* route) {
  Message& protocol = std::get<Message>(message.body);
  if (protocol.from != message.from) return node.reject(message.from, name_of(protocol.body), RejectReason::malformed);
  if (const auto commit = commit_of_leader(message); commit && protocol.term >= raft.term()) {
    catch_up.leader_committed(*commit, std::holds_alternative<AppendRequest>(protocol.body), raft.now());
    checker.heard_leader();
  }
  receive_raft_message(std::move(protocol), route);
}

void Inbox::receive_raft_message(Message&& message, const Route* route) {
  if (!node.steady().holds()) {  // a steady node repairs nothing, and has no gate
    if (std::holds_alternative<AppendRequest>(message.body) && repair.refuses_appends()) return;
    if (!gate.pass(message) || leader_choice.delays(message)) return;
  }
  if (!space.admits(message)) return;
  record_peer_report(message);
  if (auto* answer = std::get_if<HeartbeatReply>(&message.body);
      answer != nullptr && hand_over.must_pass_over(message.from))
    answer->fitness = std::min(answer->fitness, Fitness::damaged);  // Raft prefers only a fit peer
  // A promise begins now, even if this process was suspended during the turn.
  if (raft.options().lease > Duration()) raft.advance(node.now());
  if (route == nullptr) return raft.receive(std::move(message));
  output.receive_through(*route, std::move(message));
}

// Records the clock and the fitness that a peer reports with its replies.
void Inbox::record_peer_report(const Message& message) {
  const bool has_report =
      std::holds_alternative<VoteReply>(message.body) || std::holds_alternative<HeartbeatReply>(message.body);
  if (!has_report || !raft.cluster().is_member(message.from)) return;
  if (const auto* vote = std::get_if<VoteReply>(&message.body)) {
    if (vote->pre_vote || message.term != raft.term()) return;
    clock.hear(raft, message.from, vote->clock, 0);
    if (!raft.is_asleep() && clock.seems_behind(raft.cluster())) raft.expire(Timer::heartbeat);
  } else if (const auto* answer = std::get_if<HeartbeatReply>(&message.body)) {
    if (message.term == raft.term() && answer->round != 0) clock.hear(raft, message.from, answer->clock, answer->round);
    hand_over.peer_reported(message.from, answer->fitness);
  }
}

}  // namespace keel
