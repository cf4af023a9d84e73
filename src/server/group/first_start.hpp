// What a restore or a recovery leaves to the first start, because only the program has the log store and the state
// machine. The files in directory_plan.hpp say how far that is.
#pragma once

#include <memory>
#include <string_view>

#include "keel/replica/options.hpp"
#include "keel/storage/data_directory.hpp"
#include "node/identity/peers.hpp"
#include "server/group/directory_plan.hpp"
#include "server/group/platform.hpp"
#include "server/group/store_record.hpp"

namespace keel {

// A replica's directory, locked, before the replica starts.
class StartingDirectory {
 public:
  // Returns null if the directory is not this replica's: the start itself then says what is wrong. `waiting` must
  // outlive the result.
  static Result<std::unique_ptr<StartingDirectory>> open(Platform& waiting, const ReplicaOptions& options,
                                                         RunUntil run);
  StartingDirectory(Platform& platform, std::filesystem::path path, RunUntil run)
      : platform_(platform), path_(std::move(path)), run_(std::move(run)) {}

  [[nodiscard]] Disk& disk() { return *disk_; }
  [[nodiscard]] Executor& executor() { return platform_.executor(); }
  [[nodiscard]] const RunUntil& run() const { return run_; }
  [[nodiscard]] const LogIdentity& owner() const { return owner_; }
  Result<void> remove(std::string_view name) { return remove_and_wait(run_, *disk_, name); }
  // Call this between closing a store and opening the next. A closed store may leave writes, renames and removals in
  // progress, which end only with their Disk.
  Result<void> reopen();

 private:
  Platform& platform_;
  const std::filesystem::path path_;
  const RunUntil run_;
  std::unique_ptr<Disk> disk_;
  LogIdentity owner_;
};

// Reads the node's notes without opening its log. They are empty if that fails, which the node reports when it starts.
[[nodiscard]] Notes stored_notes(Disk& disk, const ReplicaOptions& options);

// Opens the store from `make_log` for a new member. It must be empty, or have these notes, which only an interrupted
// move of this member's log can have written. Errors: `exists`, and those of LogStore::open.
Result<void> open_unused_store(LogStore& store, ByteView own_notes = {});

// Moves the log into the store from `options.make_log`, if there is one. The directory must have the file `unstarted`.
// After a crash at any point, the next call completes the move.
Result<void> move_unstarted_log(Platform& platform, const ReplicaOptions& options);

}  // namespace keel
