#pragma once

#include "keel/storage/write_ahead_log.hpp"

namespace keel {

// Gives the owner of a write-ahead log access to damaged entries. If the payloads have checksums of their own, their
// intact parts can still be used.
struct DamagedEntry {
  // Like LogStore::read of this one entry, but its payload is not checked, and its header may have one flipped bit.
  // `corrupt`: the payload cannot be found.
  static void read(WriteAheadLog& log, Index index, Completion<std::vector<Entry>> done);
  // The segment that has this entry; null if there is none.
  [[nodiscard]] static std::shared_ptr<File> file_of(const WriteAheadLog& log, Index index);
};

}  // namespace keel
