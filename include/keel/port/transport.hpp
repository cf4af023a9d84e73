#pragma once

#include <span>

#include "keel/raft/configuration.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel {

// Receives what a transport delivers to one group on this node. Called on the node's executor, never from inside a
// Transport call.
class TransportReceiver {
 public:
  virtual ~TransportReceiver() = default;
  virtual void on_message(PeerMessage message) = 0;
  // A message to `peer` was dropped on this side (its queue was full, its connection broke): Raft should probe the
  // peer, because it may be missing entries. Only a hint: it may come late, repeatedly or never.
  virtual void on_unreachable(NodeId peer) = 0;
  // The process of `peer` seems to have ended: no connection from it is left, and its machine refuses a new one. If it
  // led, an election begins without waiting for the timeout. Only a hint: it may come repeatedly or never, and a wrong
  // one is safe.
  virtual void on_stopped(NodeId /*peer*/) {}
};

// Carries messages between nodes. It may lose, delay, reorder and duplicate them; it never alters one and never blocks.
// All calls are made on the node's executor. Queues are bounded: past its limit a transport drops messages and reports
// it through `on_unreachable`.
class Transport {
 public:
  virtual ~Transport() = default;

  // Delivers messages for `group` to `receiver` from now on. One receiver per group.
  virtual void attach(GroupId group, TransportReceiver& receiver) = 0;
  // After it returns, the receiver is not called again.
  virtual void detach(GroupId group) = 0;

  // Queues the message; it may not leave before `flush`.
  virtual void send(PeerMessage message) = 0;
  // Sends everything queued so far, with one write per peer. A node calls it once or twice per turn.
  virtual void flush() = 0;

  // The group's current members, including this node, with their addresses. Called whenever they change. Peers that no
  // group names any more may be disconnected. While a node lacks entries, it may name old addresses: a transport should
  // also try the one at which a peer that connects says it is reached. It may also not name a new member, even its
  // leader: a transport must be able to send to a node from which it receives.
  virtual void members(GroupId group, std::span<const Member> members) = 0;
};

}  // namespace keel
