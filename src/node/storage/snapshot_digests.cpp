#include "node/storage/snapshot_digests.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel {

void SnapshotDigests::note_own(Index index) {
  if (metadata.notes().has_level_two) note(quick_digest_of(machine, index));
}

// Called when a snapshot of `sender` is stored.
void SnapshotDigests::note_received(NodeId sender, Index index) {
  if (const MachineFacts* facts = reports.of({.id = sender}); facts != nullptr && facts->snapshot.index == index)
    note(facts->snapshot);
}

// The digests of the stored snapshots are kept in the notes, because every log store keeps those.
void SnapshotDigests::note(const DigestAt& digest) {
  auto& stored = metadata.edit().snapshot_digests;
  if (!metadata.notes().has_level_two || digest.method == MachineReport::no_digest) return;
  if (std::ranges::count(stored, digest) > 0) return;
  std::erase_if(stored,
                [&](const DigestAt& each) { return each.index == digest.index || !snapshot_set.has(each.index); });
  if (stored.size() == Notes::max_snapshot_digests) stored.erase(stored.begin());
  stored.push_back(digest);
  metadata.write();
}

DigestAt SnapshotDigests::at(Index index) const {
  const auto& stored = metadata.notes().snapshot_digests;
  const auto found = std::ranges::find(stored, index, &DigestAt::index);
  return found == stored.end() ? DigestAt{} : *found;
}

Result<void> SnapshotDigests::check_restored(Index index) const {
  const auto& stored = metadata.notes().snapshot_digests;
  const auto saved = std::ranges::find(stored, index, &DigestAt::index);
  if (saved == stored.end()) return {};
  const DigestAt loaded = quick_digest_of(machine, index);
  if (loaded.method != saved->method || loaded.value == saved->value) return {};
  return fail(
      ErrorCode::invalid,
      fmt::format("the state had digest {:016x} when the snapshot was saved, and has {:016x} now that it is loaded: "
                  "the machine does not save or load all of it, or computes its digest in another way under "
                  "the same StateDigest::method",
                  saved->value, loaded.value));
}

}  // namespace keel
