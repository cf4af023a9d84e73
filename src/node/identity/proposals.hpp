// How the members of a restored cluster keep two restores of one backup apart before their founding is committed.
//
// Both restores begin at the same index and elect their first leader in the same term, so Raft takes their entries for
// equal:
//
//   first restore, node 3    backup at 70, then entry 71 of term 5, which proposes the founding A
//   second restore, node 1   backup at 70, then entry 71 of term 5, which proposes the founding B
//
// So the messages of a leader or candidate name the founding that its log proposes. In one history, entries of equal
// index and term have equal entries before them. A node whose log matches such a message, but proposes another
// founding, is of another history.
#pragma once

#include "keel/raft/log.hpp"
#include "keel/wire/peer_message.hpp"
#include "node/identity/metadata_store.hpp"

namespace keel {

// Whether Sender::founding of a message with this body may be a mere proposal. Other messages have the founding of the
// sender's notes, so that a member can answer its leader while it still has the proposal of an earlier leader.
[[nodiscard]] bool may_carry_proposal(const decltype(PeerMessage::body)& body);

// Whether the message shows that its sender is of another history than the log with this proposal.
[[nodiscard]] bool contradicts(const PeerMessage& message, const MetadataStore::Proposal& proposal, const Log& log);

}  // namespace keel
