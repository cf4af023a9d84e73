#pragma once

#include <variant>

#include "keel/wire/peer_message.hpp"

namespace keel {

// Which of the two connections to a peer a message takes.
//
// By kind, not by size, so that messages of one kind stay in order: a follower refuses appends that are out of order,
// and the commands of one caller must arrive in order too. "Campaign now" follows the entries that were sent before it:
// a target without them would lose the election to a node that has them.
[[nodiscard]] inline bool is_bulk(const PeerMessage& message) {
  if (const auto* raft = std::get_if<Message>(&message.body)) {
    return std::holds_alternative<AppendRequest>(raft->body) || std::holds_alternative<TimeoutNow>(raft->body);
  }
  return std::holds_alternative<ForwardRequest>(message.body) || std::holds_alternative<SnapshotPart>(message.body) ||
         std::holds_alternative<DataPart>(message.body);
}

}  // namespace keel
