#include "node/identity/proposals.hpp"

#include <algorithm>

#include "node/identity/founding_number.hpp"

namespace keel {

bool may_carry_proposal(const decltype(PeerMessage::body)& body) {
  return is_raft_message<AppendRequest, Heartbeat, VoteRequest>(body);
}

bool contradicts(const PeerMessage& message, const MetadataStore::Proposal& proposal, const Log& log) {
  if (may_be_same_founding(message.sender.founding, proposal.founding)) return false;
  const auto matches = [&](LogPosition position) {
    return position.index >= proposal.entry.index && log.has(position);
  };
  if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) return matches(offer->id.position);
  const auto* append = raft_body<AppendRequest>(message.body);
  if (append == nullptr) return false;
  return matches(append->previous) ||
         std::ranges::any_of(append->entries, [&](const Entry& entry) { return matches({entry.term, entry.index}); });
}

}  // namespace keel
