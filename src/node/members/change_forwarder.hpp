#pragma once

#include <optional>

#include "node/identity/messenger.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/members/forwarded_changes.hpp"
#include "node/state/runtime.hpp"

namespace keel {

struct ChangeForwarderNeeds {
  Runtime& node;
  const MetadataStore& metadata;
  Messenger& messenger;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Sends a caller's change of the members or the leadership to the leader, if this node does not lead.
class ChangeForwarder : private ChangeForwarderNeeds {
 public:
  explicit ChangeForwarder(const ChangeForwarderNeeds& needs) : ChangeForwarderNeeds(needs) {}

  // Longer timeouts of a forwarded change are cut to this.
  static constexpr Duration longest_timeout = std::chrono::hours(24);

  [[nodiscard]] bool can_forward() const;
  void forward(ChangeRequest request, Completion<Index> done);
  void handle_reply(NodeId from, Incarnation directory, const ChangeReply& reply);
  void run();
  [[nodiscard]] std::optional<Instant> next_deadline() const { return waiting_.next_deadline(); }
  void end_all(const Error& why) { waiting_.end_all(why, node.completions()); }
  void follow_settings() { waiting_.set_patience(raft.options().election_timeout); }

 private:
  ForwardedChanges waiting_{options.raft.seed.drawn, options.raft.election_timeout};
};

}  // namespace keel
