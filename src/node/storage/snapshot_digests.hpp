#pragma once

#include "node/identity/metadata_store.hpp"
#include "node/state/machine_reports.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

struct SnapshotDigestsNeeds {
  Runtime& node;
  const StateMachine& machine;
  MetadataStore& metadata;
  const MachineReports& reports;
  const SnapshotSet& snapshot_set;
};

// Remembers the digest that the state had when a snapshot was saved, and compares it with the state that is loaded.
class SnapshotDigests : private SnapshotDigestsNeeds {
 public:
  explicit SnapshotDigests(const SnapshotDigestsNeeds& needs) : SnapshotDigestsNeeds(needs) {}

  // Call this when the machine's snapshot has been taken.
  void note_own(Index index);
  void note_received(NodeId sender, Index index);
  // The digest of the newest snapshot; empty if there is none.
  [[nodiscard]] DigestAt newest() const { return at(snapshot_set.newest()); }
  // One digest without a snapshot is kept too, until the next one is noted.
  void note(const DigestAt& digest);
  [[nodiscard]] DigestAt at(Index index) const;
  // Error: `invalid`.
  [[nodiscard]] Result<void> check_restored(Index index) const;
};

}  // namespace keel
