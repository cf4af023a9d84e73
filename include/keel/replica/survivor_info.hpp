// What a recovery finds, and its options. They need no Boost; keel/replica/recover.hpp includes them.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel/port/snapshot_store.hpp"
#include "keel/replica/fencing.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel {

// What a stopped replica has, as far as it can be read.
struct SurvivorInfo {
  std::string cluster;                           // its name
  LogIdentity owner;                             // cluster id and node
  std::shared_ptr<const Configuration> members;  // the newest in its log
  Term term;                                     // the latest that it has heard of
  // The last entry that a recovered cluster has. Of several survivors, recover the one where this is the highest: it
  // has every committed entry that any of them has.
  LogPosition last;
  Index committed;                       // certainly committed; later entries may be, too
  std::optional<SnapshotInfo> snapshot;  // the newest that is intact; the entries after it come from the log
  std::vector<std::string> problems;     // what is damaged or missing, one sentence each
  bool lacks_log = false;                // there is only the snapshot: the log is in another store, or lost
};

// Options of `recover_replica`.
struct RecoveryOptions {
  // Where the recovered cluster's indexes and terms begin: see FencingOptions.
  FencingOptions fencing = {};
  // Accepts a survivor that lacks its log, and with that the loss of all writes after its snapshot.
  bool snapshot_only = false;
};

}  // namespace keel
