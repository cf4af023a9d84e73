#pragma once

#include <filesystem>

#include "hosts/offline/host_ports.hpp"

namespace keel {

struct ClusterBackupOptions {
  // For a cluster whose catalogue has lost its majority: saves the most complete replica of each group, as
  // BackupOptions::whole_log does. The directory must have no backup yet, because this one may lack groups.
  bool whole_log = false;
  Duration patience = std::chrono::minutes(1);  // for each group
};

struct ClusterBackupTotals {
  std::uint64_t groups = 0;
  std::uint64_t unchanged = 0;  // their files were there already
  std::uint64_t bytes = 0;
  std::vector<KeyRange> gaps = {};        // keys that are not in the backup, if it has any range
  std::vector<std::string> missing = {};  // with `whole_log`: why groups were left out
};

// Saves all groups into a directory, while the cluster goes on splitting and moving them. Each key is saved once, with
// all writes that were acknowledged before the call. After an error, the directory still has its last complete backup.
// Errors: `exists` if that is of another cluster, or has keys that no range has now; those of BackupDirectory and of the hosts.
[[nodiscard]] Result<ClusterBackupTotals> back_up_cluster(HostPorts& ports, const std::filesystem::path& directory,
                                                          const ClusterBackupOptions& options,
                                                          const ReportStep& report);

}  // namespace keel
