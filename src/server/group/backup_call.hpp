// A node's part of a backup, whether this process writes the file or a client of the admin port.
#pragma once

#include "keel/replica/backup.hpp"
#include "server/group/call_queue.hpp"

namespace keel {

// The bytes that one request for a part of a backup gets at most.
inline constexpr std::size_t backup_piece_bytes = 1u << 20;

// Waits until the node has what `options` ask for, and makes it save a snapshot. On the node's executor; `calls` are
// that node's.
void take_snapshot_for_backup(Node& node, CallQueue& calls, const BackupOptions& options, Completion<BackupInfo> done);

// Whether the backup is of a group of a keel::Host. Such a state begins with a few bytes that a Replica does not know.
[[nodiscard]] bool is_backup_of_group(const BackupInfo& backup);

}  // namespace keel
