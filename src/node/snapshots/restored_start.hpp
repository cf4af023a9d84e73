#pragma once

#include <optional>

#include "node/snapshots/snapshot_receiver.hpp"

namespace keel {

struct RestoredStartNeeds {
  Runtime& node;
  const MetadataStore& metadata;
  const LogClock& clock;
  SnapshotSet& snapshot_set;
  SnapshotReceiver& receiver;
  Raft& raft = node.raft();
};

// Moves a restored cluster to its first position (node/identity/first_position.hpp).
//
// That position depends on the time, and the members are restored at different times. So they all begin at one
// provisional position, where they take no commands, and agree on the real one through the log:
//
//   restored    snapshot at entry 70 of term 2, with Configuration::pending_start
//   chosen      entry 71 completes the founding; entry 72 is a configuration with the position that the leader chose
//   moved       a copy of the snapshot has that position, and replaces the log
//
// Each member moves when it knows that the choice is committed. One that misses it gets the leader's snapshot, like any
// member that lags. After a crash, the next start does it again.
class RestoredStart : private RestoredStartNeeds {
 public:
  explicit RestoredStart(const RestoredStartNeeds& needs) : RestoredStartNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const { return !raft.configurations().current()->pending_start; }
  [[nodiscard]] std::optional<Instant> next_deadline() const { return node.if_ahead(next_try_); }

 private:
  void choose(const PendingStart& pending);
  void copy_snapshot(LogPosition first);
  void copied(const Result<SnapshotInfo>& copy);

  Instant next_try_{};
};

}  // namespace keel
