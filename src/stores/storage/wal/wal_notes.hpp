#pragma once

#include <memory>

#include "keel/port/disk.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {

struct RecoveredNotes {
  std::unique_ptr<File> file;
  NotesCopy newest;
};

// Opens the file `notes` and repairs a damaged copy. If `is_new`, the directory has no files of a log yet, and `notes`
// is created before any of them. So a missing file always means lost notes, never that there were none. Errors: as
// WriteAheadLog::open.
Result<RecoveredNotes> recover_notes(Disk& disk, const LogIdentity& identity, bool is_new);

}  // namespace keel
