#pragma once

#include <atomic>
#include <filesystem>
#include <list>
#include <memory>
#include <optional>

#include "keel/port/session_machine.hpp"
#include "keel/replica/fencing.hpp"
#include "keel/storage/snapshot_file.hpp"
#include "runtime/net/worker.hpp"
#include "server/multi/catalogue/management.hpp"

namespace keel::multi {

// The state in a backup, as a new group must have it. All calls block.
//
//   of a Replica   timers           [sessions]  the machine's bytes
//   of a group     timers  a split  [sessions]  the machine's bytes
//   imported       timers  0        [sessions]  the machine's bytes
class ImportedState {
 public:
  // Reads and checks the whole file, unless `is_cancelled` is set meanwhile. `sessions`: HostOptions::sessions. Errors:
  // those of SnapshotFile; `unsupported` if the file has sessions and the host has none; `stopping`.
  static Result<std::shared_ptr<ImportedState>> open(const std::filesystem::path& path,
                                                     const std::optional<SessionLimits>& sessions,
                                                     const std::atomic<bool>& is_cancelled);

  explicit ImportedState(SnapshotFile file) : file_(std::move(file)) {}

  [[nodiscard]] const LogBase& base() const { return file_.info().base; }
  // Empty unless the backup is of a range.
  [[nodiscard]] const std::optional<KeyRange>& range() const { return range_; }
  // The size of the state if it is of a range, and otherwise 0.
  [[nodiscard]] std::uint64_t range_bytes() const { return range_ ? file_.info().bytes : 0; }
  // The next bytes; none at the end.
  [[nodiscard]] Result<std::vector<std::byte>> read(std::size_t max_bytes);

 private:
  using Bytes = std::vector<std::byte>;

  [[nodiscard]] Result<void> find_layout(const std::optional<SessionLimits>& sessions);
  [[nodiscard]] Result<Bytes> bytes_at(std::uint64_t offset, std::size_t size) const;

  const SnapshotFile file_;
  const std::unique_ptr<SnapshotSource> source_ = file_.source();
  std::uint64_t timers_left_ = 0;  // unread bytes of the timers, which precede the replaced part
  std::size_t to_drop_ = 0;
  Bytes to_insert_;
  std::optional<KeyRange> range_;
};

// The calls of Host::import_group. A worker checks the file before anything changes. Then the catalogue lists the group
// as unborn, this host saves its state, and the ChangeDriver does the rest. Lives on the host's executor.
class Imports {
 public:
  static constexpr std::size_t max_active = 8;  // each active import has a file open

  Imports(Executor& executor, net::Worker::Kind kind, const HostOptions& options, const Raft& catalogue,
          Management& management, ReplicaReconciler& reconciler)
      : executor_(executor),
        options_(options),
        catalogue_(catalogue),
        management_(management),
        reconciler_(reconciler),
        worker_(executor, kind) {}

  void add(NewGroup group, std::filesystem::path path, const FencingOptions& fencing, Duration timeout,
           Completion<void> done);
  // Call when the catalogue has changed, or time has passed.
  void run();
  void stop();

 private:
  struct Job {
    NewGroup group;
    std::filesystem::path path;
    FencingOptions fencing;
    Instant deadline;
    Completion<void> done;  // empty once passed to Management
    net::Worker::Ticket checking = {};
  };
  using Jobs = std::list<Job>;

  [[nodiscard]] Result<LogPosition> first_position(const LogBase& backup, const FencingOptions& fencing) const;
  void checked(Jobs::iterator job, const Result<std::shared_ptr<ImportedState>>& state);
  void save(Jobs::iterator job, const Listing* listing, std::shared_ptr<ImportedState> state);
  void end(Jobs::iterator job);

  Executor& executor_;
  const HostOptions& options_;
  const Raft& catalogue_;
  Management& management_;
  ReplicaReconciler& reconciler_;
  std::atomic<bool> is_stopped_ = false;  // declared before the worker, which reads it
  net::Worker worker_;
  Jobs waiting_;
  Jobs active_;
};

}  // namespace keel::multi
