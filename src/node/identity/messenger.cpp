#include "node/identity/messenger.hpp"

#include <utility>

#include "node/identity/proposals.hpp"

namespace keel {

void Messenger::send(NodeId to, Body body, const Route* route) { outbox.send(address(to, std::move(body)), route); }

void Messenger::send_after(WriteId after, NodeId to, Body body, const Route* route) {
  outbox.send_after(after, address(to, std::move(body)), route);
}

void Messenger::send_next_turn(NodeId to, Body body) { queued_.push_back(address(to, std::move(body))); }

void Messenger::send_queued() {
  for (PeerMessage& message : std::exchange(queued_, {}))  // the transport may submit more from inside `send`
    outbox.send(std::move(message), nullptr);
}

PeerMessage Messenger::address(NodeId to, Body body) {
  metadata.follow_directories();
  Sender sender = peers.sender_to(to);
  sender.newest_format = options.newest_format;
  sender.founding = metadata.notes().founding;
  if (const auto proposal = metadata.proposal(); proposal && may_carry_proposal(body))
    sender.founding = proposal->founding;
  return {options.raft.group, options.raft.id, to, std::move(body), sender};
}

}  // namespace keel
