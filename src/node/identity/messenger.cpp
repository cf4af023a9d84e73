#include "node/identity/messenger.hpp"

#include <utility>

#include "node/identity/proposals.hpp"

namespace keel {

void Messenger::send(NodeId to, Body&& body, const Route* route) { outbox.send(address(to, std::move(body)), route); }

void Messenger::send(Message&& message, const Route* route) {
  const NodeId to = message.to;
  const Sender* const known = route == nullptr ? node.steady().sender_to(to) : nullptr;
  known == nullptr ? send(to, std::move(message), route) : outbox.send(std::move(message), *known);
}

void Messenger::send_after(WriteId after, Message&& message, const Route* route) {
  const NodeId to = message.to;
  const Sender* const known = route == nullptr ? node.steady().sender_to(to) : nullptr;
  if (known == nullptr) return outbox.send_after(after, address(to, std::move(message)), route);
  outbox.send_after(after, std::move(message), *known);
}

void Messenger::send_next_turn(NodeId to, Body&& body) { queued_.push_back(address(to, std::move(body))); }

void Messenger::send_queued() {
  if (queued_.empty()) return;
  for (PeerMessage& message : std::exchange(queued_, {}))  // the transport may submit more from inside `send`
    outbox.send(std::move(message), nullptr);
}

PeerMessage Messenger::address(NodeId to, Body&& body) {
  const Sender* const known = node.steady().sender_to(to);
  const RaftOptions& own = node.raft().options();
  const Sender sender = known != nullptr ? *known : sender_to(to, body);
  return {own.group, own.id, to, std::move(body), sender};
}

Sender Messenger::sender_to(NodeId to, const Body& body) {
  metadata.follow_directories();
  Sender sender = peers.sender_to(to);
  sender.newest_format = options.internal.newest_format;
  sender.founding = metadata.notes().founding;
  if (const auto proposal = metadata.proposal(); proposal && may_carry_proposal(body))
    sender.founding = proposal->founding;
  node.steady().remember_sender_to(to, sender);
  return sender;
}

}  // namespace keel
