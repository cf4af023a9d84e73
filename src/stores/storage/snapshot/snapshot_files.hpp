#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "stores/storage/snapshot/snapshot_format.hpp"

namespace keel {

// A complete snapshot on the disk.
struct StoredSnapshot {
  std::uint64_t number = 0;
  SnapshotHead head = {};
  bool dropped = false;

  [[nodiscard]] std::vector<std::string> part_names() const;
};

struct SnapshotsOnDisk {
  std::map<Index, std::shared_ptr<StoredSnapshot>> snapshots;
  std::vector<std::string> damaged;        // one message for each damaged snapshot
  std::vector<std::string> damaged_files;  // the remaining files of the damaged snapshots
  std::vector<std::string> unfinished;     // files that a crash left of saves and drops
  std::uint64_t last_number = 0;
};
// Blocks. Errors: as SnapshotStore::open.
[[nodiscard]] Result<SnapshotsOnDisk> find_snapshots(Disk& disk, const LogIdentity& identity);

// Removes files one after the other, so that the log can create files in between. What cannot be removed stays until
// the next open.
void remove_files(Disk& disk, std::vector<std::string> names, Task done);

}  // namespace keel
