#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "keel/port/disk.hpp"
#include "keel/raft/write.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel {

// A damaged place in a log's files.
struct LogDamage {
  std::string file;
  std::uint64_t offset = 0;
  IndexRange entries;  // those that it may have cost; empty if none: there is a second copy, or they are not needed
  std::string what;
  bool operator==(const LogDamage&) const = default;
};

// The result of `check_log`.
struct LogCheck {
  Recovered found;                // as WriteAheadLog::open
  std::uint64_t files = 0;        // that belong to the log
  std::uint64_t bytes = 0;        // in them
  std::vector<LogDamage> damage;  // in the order of files and offsets
};

// For tools, because WriteAheadLog::open takes a directory without one for an empty log. Error: `not_found`.
Result<void> expect_write_ahead_log(Disk& disk);

// Opens a log and reads all of it, also what WriteAheadLog::open does not need to read. Blocks. `progress` gets the
// number of bytes read so far, and how many there are. Use a ReadOnlyDisk if nothing may be written. Errors: as
// WriteAheadLog::open; `corrupt` if a node could not open this log either; `not_found` if there is none.
Result<LogCheck> check_log(Disk& disk, const LogIdentity& identity,
                           const std::function<void(std::uint64_t done, std::uint64_t total)>& progress = {});

}  // namespace keel
