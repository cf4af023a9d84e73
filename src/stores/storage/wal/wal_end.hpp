#pragma once

#include "stores/storage/wal/wal_scan.hpp"

namespace keel {

// What is known about the place where the last records of a log seem to end.
struct SeenEnd {
  std::uint64_t offset = 0;
  bool is_confirmed = false;  // the file `vote` has recorded that the log reached this place
  bool is_damaged = false;    // the bytes before `offset` were synced, and damage may include the last of them
  bool has_more = false;      // parts of a record follow
};

// Decides whether acknowledged records may have followed the visible end of the log.
//
//   found                                                                      decision
//   -------------------------------------------------------------------------  --------
//   the file is cut off here                                                   lost
//   synced bytes are damaged, and zeros or rubbish go on beyond them           lost
//   synced bytes are damaged in a recycled file, where rubbish cannot be seen  torn
//   parts of a record follow, or the last one ends in zeros                    torn
//   an unconfirmed end with only zeros in its sector, which may be wiped       torn
//   anything else                                                              certain
//
// In the last case the sector with the end would have to be back in an earlier state, as on a disk that ignores a sync.
// Errors: `io`.
Result<LogEnd> judge_log_end(FileReader& reader, const SegmentHeader& header, const SeenEnd& seen);

}  // namespace keel
