#pragma once

#include <vector>

#include "node/identity/metadata_store.hpp"
#include "node/state/outbox.hpp"
#include "node/state/runtime.hpp"

namespace keel {

struct MessengerNeeds {
  Runtime& node;
  MetadataStore& metadata;
  Outbox& outbox;
  const NodeOptions& options = node.options();
  Peers& peers = metadata.peers();
};

// Gives outgoing messages this node's identity, and passes them to the Outbox.
class Messenger : private MessengerNeeds {
 public:
  explicit Messenger(const MessengerNeeds& needs) : MessengerNeeds(needs) {}

  using Body = decltype(PeerMessage::body);

  void send(NodeId to, Body&& body, const Route* route = nullptr);
  // A message of Raft names its receiver.
  void send(Message&& message, const Route* route);
  // Sends the message once the write `after` is durable.
  void send_after(WriteId after, Message&& message, const Route* route);
  // Queues a message that a user's call has caused, because the transport is never called from inside such a call.
  void send_next_turn(NodeId to, Body&& body);
  // Call this at the start of a turn.
  void send_queued();
  [[nodiscard]] bool has_queued() const { return !queued_.empty(); }
  void drop_queued() { queued_.clear(); }

 private:
  [[nodiscard]] PeerMessage address(NodeId to, Body&& body);
  [[nodiscard]] Sender sender_to(NodeId to, const Body& body);

  std::vector<PeerMessage> queued_;
};

}  // namespace keel
