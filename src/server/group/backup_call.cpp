#include "server/group/backup_call.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "node/node_internals.hpp"

namespace keel {
namespace {

Result<BackupInfo> backup_at(const Node& node, Index index) {
  const RaftOptions& self = node.raft().options();
  for (const SnapshotInfo& info : node.snapshots()) {
    if (info.base.position.index == index)
      return BackupInfo{info, {info.base.genesis->cluster_id(), self.group, self.id}};
  }
  return fail(ErrorCode::not_found, "newer snapshots have replaced the one for the backup");
}

}  // namespace

void take_snapshot_for_backup(Node& node, CallQueue& calls, const BackupOptions& options, Completion<BackupInfo> done) {
  if (options.whole_log) {
    return done(fail(ErrorCode::unsupported,
                     "`BackupOptions::whole_log` is for a group of a keel::Host: stop this replica and recover it "
                     "(docs/guide/backup-and-recovery.md)"));
  }
  if (options.last_index != 0)
    return done(fail(ErrorCode::invalid, "`BackupOptions::last_index` needs `BackupOptions::whole_log`"));
  calls.read(
      {.level = options.local ? ReadLevel::local : ReadLevel::linearizable, .timeout = options.timeout},
      [&node, &calls, timeout = options.timeout, done = std::move(done)](Result<ReadPoint> point) mutable {
        // A durable machine is ahead of the commit index until a leader is heard, and the node takes no snapshot there.
        if (point &&
            (point->applied <= Index(1) || point->applied > std::max(node.raft().commit(), node.status().snapshot))) {
          point = fail(ErrorCode::no_leader,
                       "this replica has not learned since its start how far the log is committed: use another one, or "
                       "recover it (docs/guide/backup-and-recovery.md); for a group of a keel::Host, use "
                       "`BackupOptions::whole_log`");
        }
        if (!point) return done(std::unexpected(std::move(point).error()));
        calls.take_snapshot(timeout, [&node, done = std::move(done)](const Result<Index>& saved) mutable {
          Result<BackupInfo> backup = saved ? backup_at(node, *saved) : std::unexpected(saved.error());
          // Under load, newer snapshots could replace this one before the backup's first read.
          if (backup) NodeInternals::keep_snapshot(node, *saved);
          done(std::move(backup));
        });
      });
}

// A group's cluster is named after the hosts' cluster and its id.
bool is_backup_of_group(const BackupInfo& backup) {
  return backup.from.group != GroupId() &&
         backup.snapshot.base.genesis->cluster_name.ends_with(fmt::format("/{}", backup.from.group.value()));
}

}  // namespace keel
