#pragma once

#include "keel/raft/write.hpp"

namespace keel {

// Whether the batch appends entries, and does nothing else.
[[nodiscard]] inline bool has_only_entries(const WriteBatch& batch) {
  return !batch.entries.empty() && !batch.hard_state && !batch.reset_to && !batch.truncate_from && !batch.compact_to &&
         !batch.notes;
}

}  // namespace keel
