#pragma once

#include <cstddef>
#include <optional>

#include "node/identity/eligibility.hpp"
#include "node/identity/messenger.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/identity/newcomer.hpp"
#include "node/identity/peer_formats.hpp"
#include "node/state/outbox.hpp"
#include "node/state/runtime.hpp"
#include "node/state/small_map.hpp"

namespace keel {

struct IdentityNeeds {
  Runtime& node;
  MetadataStore& metadata;
  Outbox& outbox;
  Messenger& messenger;
  PeerFormats& formats;
  Eligibility& eligibility;
  Newcomer& newcomer;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
  Peers& peers = metadata.peers();
};

// Introduces this start to the members, and decides whose messages the node accepts. See Peers for the rules.
//
// A peer's new start counts only once that peer has answered a call. A clone counts one start more than the original,
// so a node that believed the clone would tell the original that it is outdated, and that verdict is final. The price
// is one round trip after a restart.
class Identity : private IdentityNeeds {
 public:
  explicit Identity(const IdentityNeeds& needs) : IdentityNeeds(needs) {}

  // Call this before the first turn.
  void introduce();
  void begin_introductions();
  void run();
  [[nodiscard]] static bool is_steady() { return true; }
  // A member that returns introduces itself, so a sleeping node need not.
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    return raft.is_asleep() ? std::nullopt : introduction_due_;
  }

  bool admits(const PeerMessage& message, const Route* route);
  // False while a member has not shown that it knows this start: until then it drops this node's messages.
  [[nodiscard]] bool is_known_to(NodeId peer) const {
    return !introduction_due_ || knows_us_.contains(peer) || !raft.cluster().is_member(peer);
  }
  // The peers whose directory is durable in the notes.
  [[nodiscard]] std::size_t peers_met() const { return metadata.notes().peers.size() - meeting_.size(); }

 private:
  struct Question {
    Run run;  // the start that the peer has claimed
    Instant at;
  };

  [[nodiscard]] bool knows_later_members(const PeerMessage& message) const;
  [[nodiscard]] bool is_from_elected(const PeerMessage& message) const;
  void answer(const PeerMessage& message, const Route* route);
  void meet(const PeerMessage& message, const Route* route);
  void request_introduction(NodeId peer, Run run);
  void refuse(Peers::Verdict verdict, const PeerMessage& message, const Route* route);

  const Instant started_at_ = node.now();
  std::optional<Instant> introduction_due_;  // when to introduce this start again; unset once all members know it
  Duration introduction_pause_{};            // the wait before the next introduction
  SmallSet<NodeId> knows_us_;                // members that know this start
  SmallMap<NodeId, Instant> met_;            // when each peer's current run was first seen, since this start
  SmallSet<NodeId> meeting_;                 // peers whose current run is not recorded on disk yet
  SmallMap<NodeId, Question> asked_;         // the last question to a peer with an unknown run, to limit their rate
  SmallMap<NodeId, Instant> refused_;        // peers that this node refuses, and when an event last reported it
};

}  // namespace keel
