#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "keel/replica/upgrade.hpp"
#include "keel/storage/data_directory.hpp"
#include "keel/storage/write_ahead_log.hpp"
#include "node/identity/peers.hpp"
#include "server/group/platform.hpp"
#include "server/upgrade/staged_log.hpp"
#include "stores/storage/disk/read_only_disk.hpp"

namespace keel {

// The log that an upgrade copies. It comes from a directory of 0.1, or from one that was converted before.
struct OldLog {
  DirectoryIdentity owner;
  bool has_identity = false;
  HardState hard_state;
  LogBase base;
  Index last;
  std::optional<Genesis> genesis;  // none if the log was used without a node
  Notes notes;
  std::uint64_t segment_bytes = 0;  // at least the segment size that the log's program uses
  // At least one entry from `first` on, in today's format. They need not be framed.
  std::function<Result<std::vector<Entry>>(Index first, std::size_t max_bytes)> read;

  [[nodiscard]] bool is_empty() const { return last == Index() && hard_state == HardState(); }
};

// A log in the current format, opened read-only.
class StoppedLog {
 public:
  StoppedLog(Disk& disk, Executor& executor, RunUntil run, const DirectoryIdentity& owner)
      : disk_(disk),
        log_(disk_, executor, {.salt_seed = 1}, {owner.cluster, owner.group, owner.node}),
        run_(std::move(run)) {}

  Result<Recovered> open() { return log_.open(); }
  Result<std::vector<Entry>> read(IndexRange range, std::size_t max_bytes) {
    return wait_for<std::vector<Entry>>(run_, [&](auto done) { log_.read(range, max_bytes, std::move(done)); });
  }

 private:
  ReadOnlyDisk disk_;
  WriteAheadLog log_;
  const RunUntil run_;
};

// Nothing if the directory is not one of 0.1. `drawn`: a random number. The result uses `disk` and `options`.
// Errors: `corrupt`, `unsupported`, `wrong_version`, `io`.
Result<std::optional<OldLog>> open_log_of_0_1(Disk& disk, const UpgradeOptions& options, std::uint64_t drawn);

// Opens a directory that was converted before, so that it can get other first members. Error: `invalid` if it is too
// late for that.
Result<OldLog> reopen_converted_log(Disk& disk, Executor& executor, const RunUntil& run,
                                    const DirectoryIdentity& owner);

// Writes an old log again as a staged one. Its entries get the cluster id that follows from `genesis`, as a new
// cluster's do.
class LogCopy {
 public:
  struct Needs {
    Disk& disk;
    Executor& executor;
    const RunUntil& run;
    const UpgradeOptions& options;
    std::uint64_t salt_seed;
  };
  // `old` must outlive this object. `old.genesis` replaces the genesis in the first entry or in the base.
  LogCopy(const Needs& needs, const OldLog& old);

  [[nodiscard]] const DirectoryIdentity& owner() const { return owner_; }

  // Reads every entry and writes nothing. Errors: those of the old log; `overloaded` if the copy would not fit.
  Result<void> check();
  // After `check`. Returns when the copy is durable and has been read back. No operation is left running, even after an
  // error.
  Result<void> write();

 private:
  // The total size and checksum of all entries of a log.
  struct Sum {
    std::uint64_t bytes = 0;
    std::uint64_t checksum = 0;
    bool operator==(const Sum&) const = default;
  };

  Result<std::vector<Entry>> read_converted(Index first, std::size_t max_bytes);
  template <class Read>
  Result<Sum> sum_up(Read read);
  [[nodiscard]] WriteBatch first_write() const;
  [[nodiscard]] std::uint64_t segment_bytes() const;
  Result<void> write_entries(WriteAheadLog& log);
  Result<void> read_back();
  void count(std::uint64_t bytes);

  const Needs needs_;
  const OldLog& old_;
  DirectoryIdentity owner_;
  StagedDisk staged_{needs_.disk};
  Sum sum_;
  std::uint64_t done_ = 0;
};

}  // namespace keel
