#pragma once

#include <memory>
#include <optional>

#include "server/upgrade/v01/formats.hpp"
#include "stores/storage/wal/wal_scan.hpp"

namespace keel::v01 {

// One open segment file of 0.1. Errors are `io`, and those named.
class SegmentFile {
 public:
  // What the two ends of the file say.
  struct Outline {
    std::optional<SegmentHeader> header;  // from the footer, if both copies are damaged
    std::optional<Footer> footer;
    std::optional<std::uint64_t> chain_before;  // set if it has records or a footer
    bool is_blank = false;                      // the place of the first record has only zeros
  };
  // Where the records of the last segment end.
  struct Tail {
    std::uint64_t end = segment_prefix;
    bool is_torn = false;  // a write after `end` was cut off
  };

  static Result<SegmentFile> open(Disk& disk, std::uint64_t sequence);

  // Errors: `wrong_version`.
  Result<Outline> outline();
  // The head at `offset`, if it is intact and its record fits into the file.
  Result<std::optional<RecordHead>> head_at(std::uint64_t offset, std::uint64_t salt);
  // The frame of the record's entry with this number, which begins at `offset`. Errors: `corrupt`, `wrong_version`.
  Result<Entry> entry_at(std::uint64_t offset, const RecordHead& head, std::size_t number, const LogIdentity& owner);
  // `confirmed`: the offset that the file `vote` has. Error: `corrupt` if a record is missing that was synced.
  Result<Tail> find_tail(const SegmentHeader& header, std::uint64_t confirmed);

 private:
  SegmentFile(Disk& disk, std::unique_ptr<File> file, std::uint64_t size, std::uint64_t sequence)
      : file_(std::move(file)), reader_(disk, *file_, size), sequence_(sequence) {
    reader_.refuse_bad_sectors();  // one could pass for a torn write, and the upgrade removes this file
  }

  Result<std::optional<Footer>> read_footer();
  Result<bool> has_intact_frames(std::uint64_t offset, const RecordHead& head, const LogIdentity& owner);
  Result<std::optional<std::uint64_t>> synced_by_remains(std::uint64_t from, std::uint64_t salt);

  std::unique_ptr<File> file_;
  FileReader reader_;
  std::uint64_t sequence_;
};

}  // namespace keel::v01
