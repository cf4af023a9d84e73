// What a restore or a recovery leaves to the first start, because only the program has the log store and the state machine.
// Files in the data directory say how far that is (docs/backup-and-recovery.md):
//
//   unstarted    the log is a write-ahead log that no node has used. It moves into the store from `make_log`, if there is one
//   moved-log    it has moved: a log store without data is the wrong one
//   next-index   the log has entries of the old cluster. They are applied, and the state continues at this index: see replay.hpp
#pragma once

#include <memory>
#include <string_view>

#include "keel/replica.hpp"
#include "keel/storage/data_directory.hpp"
#include "keel/storage/posix_disk.hpp"
#include "replica/new_directory.hpp"

namespace keel {

inline constexpr std::string_view unstarted_file = "unstarted";
inline constexpr std::string_view moved_log_file = "moved-log";
inline constexpr std::string_view next_index_file = "next-index";

// A replica's directory, locked, before the replica starts.
class StartingDirectory {
 public:
  // Null if there is no file `marker`, or if the directory is not this replica's: the start itself then says what is wrong.
  static Result<std::unique_ptr<StartingDirectory>> open(const ReplicaOptions& options, std::string_view marker,
                                                         boost::asio::io_context& loop, RunUntil run);
  StartingDirectory(boost::asio::io_context& loop, RunUntil run) : executor_(loop), run_(std::move(run)) {}

  [[nodiscard]] Disk& disk() { return *disk_; }
  [[nodiscard]] Executor& executor() { return executor_; }
  [[nodiscard]] const RunUntil& run() const { return run_; }
  [[nodiscard]] const LogIdentity& owner() const { return owner_; }
  Result<void> remove(std::string_view name);

 private:
  AsioExecutor executor_;
  const RunUntil run_;
  std::unique_ptr<PosixDisk> disk_;
  LogIdentity owner_;
};

// Opens the store from `make_log` for a new member. It must be empty, or have these notes, which only an interrupted move of
// this member's log can have written. Errors: `exists`, and those of LogStore::open.
Result<void> open_unused_store(LogStore& store, ByteView own_notes = {});

// Moves the log of a restored or recovered directory into the store from `options.make_log`. Does nothing for other
// directories. After a crash at any point, the next call completes it.
Result<void> move_unstarted_log(const ReplicaOptions& options);

// Fails with `invalid` if the directory shows that its replica has had data. Call it when the log store has none.
Result<void> check_never_had_data(Disk& disk);

}  // namespace keel
