#pragma once

#include <cstdint>
#include <functional>

#include "server/offline/upgrade/old_log.hpp"
#include "server/offline/upgrade/staged_disk.hpp"

namespace keel {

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
