#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "keel/port/disk.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/wal/sector_prints.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {

// Buffered reads during `open`: sequential access reads each byte about once. A bad sector reads as rubbish.
class FileReader {
 public:
  FileReader(Disk& disk, File& file, std::uint64_t size) : disk_(disk), file_(file), size_(size) {}
  [[nodiscard]] std::uint64_t size() const { return size_; }
  // Returns `size` bytes at `offset`, or fewer at the end of the file; valid until the next call.
  Result<ByteView> at(std::uint64_t offset, std::size_t size);
  // If the segment has prints, all that is left of the file's earlier use reads as zeros from now on. Errors: `io`.
  Result<void> hide_old_bytes(const SegmentHeader& header);
  // From now on a bad sector fails the read.
  void refuse_bad_sectors() { refuses_bad_sectors_ = true; }
  // The bad sectors that were met so far, also in reading ahead.
  [[nodiscard]] const BadSectors& bad_sectors() const { return bad_sectors_; }
  // Whether one of those overlaps the bytes from `begin` on and before `end`.
  [[nodiscard]] bool has_bad_sector(std::uint64_t begin, std::uint64_t end) const;
  [[nodiscard]] const SectorPrints* prints() const { return prints_.get(); }
  [[nodiscard]] bool shows_old_bytes(const SegmentHeader& header) const { return header.recycled && !prints_; }

 private:
  void clear_old_sectors();

  static constexpr std::size_t window = 1u << 20;
  Disk& disk_;
  File& file_;
  std::uint64_t size_;
  std::uint64_t begin_ = 0;
  std::vector<std::byte> held_;
  std::shared_ptr<const SectorPrints> prints_;
  BadSectors bad_sectors_;
  bool refuses_bad_sectors_ = false;
};

struct ScannedRecord {
  RecordHead head;
  std::uint64_t offset = 0;
  std::vector<std::uint32_t> damaged;  // damaged entries, counted from the record's first
};

// The result of reading through a segment's records.
struct Scan {
  std::vector<ScannedRecord> records;  // each has an intact head and is chained to the one before
  std::uint64_t end = segment_prefix;  // the end of the last record
  // Everything below this offset was durable at some time, or all its sectors were written. So a checksum mismatch
  // below it is damage, not a torn write.
  std::uint64_t synced = 0;
  bool torn_tail = false;  // parts of a torn write may follow `end`: do not append to this segment
  // Bytes after `end` that certainly belong to a torn write, from the first to the last; both 0 if there are none.
  std::uint64_t torn_begin = 0;
  std::uint64_t torn_end = 0;
  BadSectors bad_sectors;
  bool is_last_record_unreadable = false;  // it has a bad sector
  bool is_end_unreadable = false;          // a bad sector may hide the head of a further record
};

// `chain`: checksum of the record head before this segment's first; without it, the first record's own value is
// trusted. Errors: `io`, `corrupt` (the file is shorter than its header says), `wrong_version` (an intact head or frame
// that this build cannot read).
Result<Scan> scan_segment(Disk& disk, File& file, const SegmentHeader& header, std::optional<std::uint64_t> chain);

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
//   synced bytes are damaged, and old bytes without prints could hide rubbish  torn
//   parts of a record follow, or the last one ends in zeros                    torn
//   an unconfirmed end with only zeros in its sector, which may be wiped       torn
//   anything else                                                              certain
//
// In the last case the sector with the end would have to be back in an earlier state, as on a disk that ignores a sync.
// Errors: `io`.
Result<LogEnd> judge_log_end(FileReader& reader, const SegmentHeader& header, const SeenEnd& seen);

}  // namespace keel
