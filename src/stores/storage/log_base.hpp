#pragma once

#include "keel/raft/write.hpp"

namespace keel {

[[nodiscard]] inline bool is_configuration(EntryKind kind) {
  return kind == EntryKind::genesis || kind == EntryKind::configuration;
}

// Applies one genesis or configuration entry to a base that is about to cover it.
// Errors: `corrupt` if the payload is not valid.
[[nodiscard]] Result<void> take_configuration(LogBase& base, const Entry& entry);

// Whether a log with these entries can be read from `first` on. Errors: `compacted`, `not_found`.
[[nodiscard]] Result<void> check_in_log(Index first, IndexRange entries);

// Extends the runs of terms by the entry at `index`.
void add_term(std::vector<TermRun>& runs, Index index, Term term);

}  // namespace keel
