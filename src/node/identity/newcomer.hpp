#pragma once

#include <utility>

#include "node/identity/eligibility.hpp"
#include "node/identity/start_stage.hpp"
#include "node/state/small_map.hpp"

namespace keel {

struct NewcomerNeeds {
  Runtime& node;
  MetadataStore& metadata;
  const Outbox& outbox;
  Eligibility& eligibility;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Carries out InternalOptions::waits_for_server. A node without data stays apart: it accepts no message, so it promises
// nothing, and no peer remembers its directory. Its server decides when that ends: see server/start/start_steps.hpp.
class Newcomer : private NewcomerNeeds {
 public:
  explicit Newcomer(const NewcomerNeeds& needs) : NewcomerNeeds(needs) {}

  // Call this before the first turn.
  void start();
  [[nodiscard]] StartStage stage() const;
  [[nodiscard]] bool is_apart() const { return is_apart_; }
  // Whether the state machine has files from an earlier directory.
  [[nodiscard]] bool has_old_state() const { return metadata.notes().recovery_state.distrusts_machine; }
  // Notes the sender of a message that is dropped because this node is apart.
  void overhear(const PeerMessage& message);
  // The senders since the last call, and whether each belongs to a cluster.
  [[nodiscard]] SmallMap<NodeId, bool> take_callers() { return std::exchange(callers_, {}); }

  [[nodiscard]] Founders founders() const;
  // Whether `found` has named this directory, and this node has not met it since.
  [[nodiscard]] bool expects(NodeId id, Incarnation directory) const;

  // These two are for a blank node. A founder accepts only the given directories as the first members.
  void found(const Founders& all);
  void join();
  // Makes a node without data blank again.
  void withdraw();

 private:
  [[nodiscard]] bool has_data() const;
  void stay_apart();

  SmallMap<NodeId, bool> callers_;
  bool is_apart_ = false;
  bool is_writing_ = false;
};

}  // namespace keel
