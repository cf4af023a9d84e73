// Tells the histories of a cluster apart. docs/guide/backup-and-recovery.md
#pragma once

#include <cstdint>

#include "keel/base/ids.hpp"

namespace keel {

// Identifies one sequence of commands. A history begins when a cluster is founded, restored or recovered. Two histories
// can have the same name and the same indexes, so an index means something only together with its history.
struct HistoryId {
  // Random, and the same on all members for as long as the history lasts. 0: not known yet.
  std::uint64_t number = 0;
  // Of two histories with different numbers, the one with the higher rank is the newer. The order can be unknown if one
  // began below format level 3. The rank of one history can rise until its first leader has recorded it.
  std::uint64_t rank = 0;

  bool operator==(const HistoryId&) const = default;
};

// A history, and the one that it was restored or recovered from.
struct HistoryRecord {
  HistoryId id;
  std::uint64_t parent = 0;  // HistoryId::number of the source. 0: there is none, or it was below format level 3
  Index shared_until = {};   // up to this entry, both histories are known to be the same
  Index taken_until =
      {};  // the last entry from the source. A recovery also takes those that may never have been committed

  bool operator==(const HistoryRecord&) const = default;
};

}  // namespace keel
