#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "stores/storage/wal/log_state.hpp"

namespace keel {

// The state of a log, as found in its directory.
struct RecoveredLog {
  Recovered report;
  LogState state;
  std::deque<Segment> segments;           // live segments by sequence, without gaps; the last may still have space
  std::optional<Segment> next;            // prepared but not yet used
  std::vector<Segment> spares;            // no longer needed
  std::vector<std::string> orphan_files;  // unfinished files, to be removed
  std::unique_ptr<File> vote_file;
  VoteSlot vote;  // the newer of the two slots, stored at `vote_slot`
  std::size_t vote_slot = 0;
  std::unique_ptr<File> notes_file;
  NotesCopy notes;
  std::vector<std::string> set_aside;           // segments of an earlier log that was damaged
  std::vector<std::shared_ptr<File>> replaced;  // such segments that a crash has kept from being set aside

  // Only set by recover_damaged_log.
  std::vector<std::shared_ptr<File>> damaged;  // segments that are of no use any more
  std::uint64_t last_sequence = 0;             // the highest number that a segment has had
};

// Reads the directory and decides what the log contains; the comment on WriteAheadLog has the table of decisions.
// Afterwards everything found is durable. For this it writes
//  - the last record (or header and footer) again, unchanged,
//  - zeros into bad sectors after the last record,
//  - both copies in `notes`,
//  - the older slot of `vote`, with the newest vote and the end of the log that was found.
// Errors: as WriteAheadLog::open.
Result<RecoveredLog> recover_log(Disk& disk, const LogIdentity& identity);

// False if the directory is new, has lost its whole log, or belongs to a node with another log store. Errors: `io`.
Result<bool> has_log_files(Disk& disk);

}  // namespace keel
