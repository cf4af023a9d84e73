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

}  // namespace keel
