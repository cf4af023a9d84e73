#pragma once

#include "keel/storage/write_ahead_log.hpp"

namespace keel {

// For the owner of a write-ahead log that writes other files to the same disk.
struct LogDiskSpace {
  // Asks the disk for its free space, which LogStore::stats shows a moment later.
  static void refresh(WriteAheadLog& log);
};

}  // namespace keel
