#pragma once

#include <memory>

#include "keel/port/disk.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {

struct RecoveredVotes {
  std::unique_ptr<File> file;  // null if it is missing or has a wrong size: then it is created again
  VoteSlot newest;             // counter 0 if there is none
  std::size_t slot = 0;        // where `newest` is
  bool complete = false;       // both slots are intact, so `newest` is the last vote that was reported as durable
};

// Reads the file `vote`. A slot is one sector, so a power cut never leaves a part of it. Errors: as
// WriteAheadLog::open, but damage is no error.
Result<RecoveredVotes> recover_votes(Disk& disk, const LogIdentity& identity);

struct RecoveredNotes {
  std::unique_ptr<File> file;
  NotesCopy newest;
};

// Opens the file `notes` and repairs a damaged copy. If `is_new`, the directory has no files of a log yet, and `notes`
// is created before any of them. So a missing file always means lost notes, never that there were none. Errors: as
// WriteAheadLog::open.
Result<RecoveredNotes> recover_notes(Disk& disk, const LogIdentity& identity, bool is_new);

}  // namespace keel
