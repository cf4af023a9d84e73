#pragma once

#include <memory>

#include "hosts/replicas/replica_reconciler.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::multi {

// Makes the backups with BackupOptions::whole_log, one at a time. Such a state may have entries that were never
// committed, so it must not be among the replica's snapshots. It stays in memory until it was read. Lives on the host's
// executor.
class LogBackups {
 public:
  // A backup is dropped after this long without a read, because its reader may have gone.
  static constexpr Duration patience = std::chrono::seconds(30);

  LogBackups(const HostOptions& options, shared::SharedLog& log, const ReplicaReconciler& reconciler, Loops& loops)
      : options_(options), log_(log), reconciler_(reconciler), loops_(loops) {}

  // `done` may run at once.
  void save(GroupId group, Index last, Completion<BackupInfo> done);
  [[nodiscard]] bool has(GroupId group, Index index) const;
  // Returns a piece of the backup in memory. Check with `has` first.
  [[nodiscard]] std::vector<std::byte> read(std::uint64_t offset);
  // Takes the whole state of the backup that `save` has just made.
  [[nodiscard]] std::vector<std::byte> take();
  void stop();

 private:
  [[nodiscard]] Result<void> check(GroupId group) const;
  void copy(GroupId group, Index last, Completion<BackupInfo> done);
  void replay(GroupId group, LogCopy copy);
  void end(Result<BackupInMemory> result);
  void extend_expiry();
  void forget();

  const HostOptions& options_;
  shared::SharedLog& log_;
  const ReplicaReconciler& reconciler_;
  Loops& loops_;
  Completion<BackupInfo> done_;  // of the backup that is being made
  std::unique_ptr<LogCopier> copier_;
  BackupInMemory made_;  // its `state` is empty if no backup is held
  ScopedTimer expiry_{log_.executor()};
  bool is_stopped_ = false;
};

}  // namespace keel::multi
