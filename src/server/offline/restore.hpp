#pragma once

#include <memory>

#include "keel/replica/backup.hpp"
#include "keel/replica/fencing.hpp"
#include "keel/replica/options.hpp"
#include "server/group/platform.hpp"

namespace keel {

// As restore_replica, on any platform. `state` has the bytes of the backup.
Result<void> restore_directory(Platform& platform, const ReplicaOptions& options, const BackupInfo& backup,
                               std::unique_ptr<SnapshotSource> state, const FencingOptions& fencing);

}  // namespace keel
