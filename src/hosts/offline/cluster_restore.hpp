#pragma once

#include <filesystem>

#include "hosts/offline/host_ports.hpp"
#include "keel/replica/fencing.hpp"

namespace keel {

struct ClusterRestoreOptions {
  // For a cluster that has lost only some groups: restores the keys that no range has, and the groups whose ids are free.
  bool only_missing = false;
  FencingOptions fencing = {};
  Duration patience = std::chrono::minutes(1);  // for each group
  bool skips_damaged = false;                   // restores the other groups although some files are missing or damaged
};

struct ClusterRestoreTotals {
  std::uint64_t in_backup = 0;
  std::uint64_t restored = 0;  // by this call
  std::uint64_t bytes = 0;
  std::uint64_t damaged = 0;  // groups whose files cannot be used
  // With `only_missing`: why the cluster still lacks some of the backup's data. The restore is then not complete.
  std::vector<std::string> left_out = {};
};

// Restores a backup of `back_up_cluster`, and waits until all voters have their groups. A repeated call goes on where
// the last one has ended, for which it keeps a RestoreJournal in the directory. Nothing changes if it fails with `not_found` or `corrupt` for a file, with `exists` for a group
// that is in the way, or because the hosts' options do not fit.
[[nodiscard]] Result<ClusterRestoreTotals> restore_cluster(HostPorts& ports, const std::filesystem::path& directory,
                                                           const ClusterRestoreOptions& options,
                                                           const ReportStep& report);

// Only checks and reports the files, as `restore_cluster` does first.
[[nodiscard]] Result<ClusterRestoreTotals> verify_cluster_backup(const std::filesystem::path& directory,
                                                                 const ReportStep& report);

}  // namespace keel
