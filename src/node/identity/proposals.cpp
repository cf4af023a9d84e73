#include "node/identity/proposals.hpp"

#include <algorithm>

#include "node/identity/founding_number.hpp"

namespace keel {

bool may_carry_proposal(const decltype(PeerMessage::body)& body) {
  const auto* protocol = std::get_if<Message>(&body);
  return protocol != nullptr &&
         (std::holds_alternative<AppendRequest>(protocol->body) || std::holds_alternative<Heartbeat>(protocol->body) ||
          std::holds_alternative<VoteRequest>(protocol->body));
}

bool contradicts(const PeerMessage& message, const MetadataStore::Proposal& proposal, const Log& log) {
  if (may_be_same_founding(message.sender.founding, proposal.founding)) return false;
  const auto matches = [&](LogPosition position) {
    return position.index >= proposal.entry.index && log.has(position);
  };
  if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) return matches(offer->id.position);
  const auto* protocol = std::get_if<Message>(&message.body);
  const auto* append = protocol == nullptr ? nullptr : std::get_if<AppendRequest>(&protocol->body);
  if (append == nullptr) return false;
  return matches(append->previous) ||
         std::ranges::any_of(append->entries, [&](const Entry& entry) { return matches({entry.term, entry.index}); });
}

}  // namespace keel
