// Backups: see Replica::backup, and `keelctl backup` for a replica in another process.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <vector>

#include "keel/port/snapshot_store.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel {

// Options of one backup.
struct BackupOptions {
  // Saves what this replica has applied, which may be old, without asking the others: for a cluster without a leader.
  bool local = false;
  // A backup has the state, but not the data that a gate keeps beside the log, such as the files of a ContentStore. So
  // a replica with a gate refuses it, unless this says that you save that data yourself
  // (docs/guide/backup-and-recovery.md).
  bool without_gate_data = false;
  // How long to wait for a leader, and for this replica to catch up. Saving and copying take as long as they need,
  // unless the state machine hangs: the backup fails with `no_leader` after `max_machine_stall`, or after six times
  // that in a save, but not before this timeout.
  Duration timeout = std::chrono::seconds(10);
  // Only for `keelctl backup`, which asks a keel::Host that must have a replica of this group.
  std::uint64_t group = 0;
  // Only for a group of a keel::Host, when its majority is lost: saves the effect of every entry in this replica's log,
  // without asking the others. So it has the writes that were acknowledged at the last moment or before a restart,
  // which `local` lacks, and perhaps some that never were. The replica does not change. A second machine applies them
  // (GroupInfo::is_copy), so the state must be in memory (StateMachine::state_is_in_memory). Errors: `corrupt` if
  // entries are damaged or known to be missing; `no_data`; `overloaded` if another such backup is in progress, or the
  // group's log and snapshots exceed HostOptions::memory_bytes; `unsupported`.
  bool whole_log = false;
  // With `whole_log`: takes no entry after this one, and accepts that later ones are lost. 0: all. Error: `compacted`.
  std::uint64_t last_index = 0;
};

// What a backup contains.
struct BackupInfo {
  SnapshotInfo snapshot;
  LogIdentity from;  // the node that saved it
};

// A running node from which `write_backup` copies. Both calls may block. Their error `not_found` means that newer
// snapshots have replaced this one.
class BackupSource {
 public:
  virtual ~BackupSource() = default;
  // Makes the node save a snapshot.
  virtual Result<BackupInfo> begin() = 0;
  // The next bytes of the snapshot at `index`, at least one.
  virtual Result<std::vector<std::byte>> read(Index index, std::uint64_t offset) = 0;
};

// Gets the number of bytes copied so far, and how many there are.
using BackupProgress = std::function<void(std::uint64_t done, std::uint64_t total)>;

// Copies a snapshot into a new file, piece by piece, and blocks until that is durable. If the snapshot is replaced
// meanwhile, it begins again, five times at most. After an error there is no file. Errors: those of the source and of
// SnapshotFileWriter.
[[nodiscard]] Result<BackupInfo> write_backup(BackupSource& source, const std::filesystem::path& path,
                                              const BackupProgress& progress = {});

}  // namespace keel
