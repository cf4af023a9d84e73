#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "keel/port/append_gate.hpp"
#include "node/state/runtime.hpp"

namespace keel {

// Gets the data outside the log (AppendGate) to which an arriving snapshot may refer.
//
// The snapshot is stored only after its data, as an entry is. Until then the leader sees a peer that needs a snapshot,
// so it neither promotes that peer nor counts on it. After a restart the transfer begins again, and the data that has
// arrived is kept.
//
// The sender has all that the snapshot needs, unless it has lost some, so it is asked until it answers. Each other
// member is then asked once for the rest. A member that is down thus delays the snapshot, but cannot block it.
class SnapshotData : public std::enable_shared_from_this<SnapshotData> {
 public:
  SnapshotData(Runtime& node, AppendGate& gate, LogPosition snapshot, const Configuration& members);

  // Call this once a turn, with the snapshot's present sender. Returns whether the snapshot may be stored.
  [[nodiscard]] bool fetch(NodeId sender);
  [[nodiscard]] std::optional<Instant> next_deadline() const;

 private:
  void ask(NodeId member);
  void answered(const Result<void>& result);

  Runtime& node_;
  AppendGate& gate_;
  LogPosition snapshot_;
  std::vector<NodeId> unasked_;  // the other members that have not been asked yet
  std::size_t asking_ = 0;       // the gate's calls that are in progress
  bool has_senders_data_ = false;
  std::optional<Instant> next_try_;  // set once the sender has failed
};

}  // namespace keel
