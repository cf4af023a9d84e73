#pragma once

#include "stores/storage/wal/wal_recovery.hpp"

namespace keel {

// What remains of a node's promises when its log is damaged: its vote, its notes, and the last entry that it may have
// acknowledged. `RecoveredLog::state` is an empty log, and `damaged` are the old segments. Changes nothing in them.
//
// That entry is the highest that `vote`, an intact record or an intact frame shows. If the newest records are missing,
// the end counts as lost. The node stores the position in its notes before it writes anything else.
//
// The node then begins a new log, in a segment with a higher number than all others. Its first record is a reset to the
// newest snapshot, or else to the genesis in `notes`. Only once that record is durable are the old segments renamed.
//
// Errors: as WriteAheadLog::open; `corrupt` also if the file `vote` is damaged, because then the last vote may be lost.
Result<RecoveredLog> recover_damaged_log(Disk& disk, const LogIdentity& identity);

}  // namespace keel
