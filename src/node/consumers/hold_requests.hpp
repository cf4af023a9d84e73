#pragma once

#include <string>

#include "node/commands/proposer.hpp"
#include "node/commands/submitter.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/holds.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

struct HoldRequestsNeeds {
  Runtime& node;
  const Holds& holds;
  SnapshotSet& snapshot_set;
  LogSpace& space;
  Proposer& proposer;
  Submitter& submitter;
  const Raft& raft = node.raft();
};

// Appends the table of named consumers to the log: when a caller changes it, and again when a peer gets a snapshot that
// replaces the entry with the table.
class HoldRequests : private HoldRequestsNeeds {
 public:
  explicit HoldRequests(const HoldRequestsNeeds& needs) : HoldRequestsNeeds(needs) {}

  // For Node::hold_log.
  void hold(std::string consumer, Index from, Duration timeout, Completion<void> done);
  void run();
  [[nodiscard]] bool is_steady() const { return !is_table_due(); }

 private:
  [[nodiscard]] bool is_table_due() const;
};

}  // namespace keel
