#pragma once

#include <cstdint>
#include <optional>

#include "node/identity/peers.hpp"
#include "node/state/runtime.hpp"

namespace keel {

struct MetadataStoreNeeds {
  Runtime& node;
  LogStore& log;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Keeps the node's Notes, and writes them in order with its votes and entries.
class MetadataStore : private MetadataStoreNeeds {
 public:
  MetadataStore(const MetadataStoreNeeds& needs, Notes notes);

  [[nodiscard]] const Notes& notes() const { return peers_.notes(); }
  // A `write` must follow each change.
  [[nodiscard]] Notes& edit() { return peers_.notes(); }
  [[nodiscard]] Peers& peers() { return peers_; }
  // The directory that messages to this peer are meant for.
  [[nodiscard]] Incarnation directory_of(NodeId peer) const { return peers_.sender_to(peer).peer; }

  // `then` runs when the notes are durable. An error of the store fails the node.
  void write(Task then = {});
  // Gives `peers` the configuration in force.
  void follow_directories();
  void note_format_level(std::uint32_t level);
  // Fails the node, and records that for its next start: see RecoveryState::was_contradicted.
  void fail_as_contradicted(const ProtocolViolation& violation);

  // While the founding is provisional: the complete founding that an entry of the log proposes. The log keeps it, not
  // the notes.
  struct Proposal {
    LogPosition entry;
    std::uint64_t founding = 0;
  };
  [[nodiscard]] std::optional<Proposal> proposal() const;
  void set_proposal(Proposal proposal) { proposal_ = proposal; }
  // True at the start, until the log was read for an entry that proposes a founding.
  [[nodiscard]] bool awaits_proposal() const { return awaits_proposal_; }
  void set_awaits_proposal(bool awaits) { awaits_proposal_ = awaits; }

 private:
  Peers peers_;
  Proposal proposal_;
  bool awaits_proposal_ = false;
};

}  // namespace keel
