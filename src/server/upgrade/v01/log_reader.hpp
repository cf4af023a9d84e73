#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "server/upgrade/v01/segment.hpp"

namespace keel::v01 {

// Reads a write-ahead log of 0.1, and finds in it what 0.1 would find. Writes nothing, has one file open at a time, and
// keeps a few numbers for each segment and each truncation.
class LogReader {
 public:
  // Without an `owner`, the files say whose they are.
  LogReader(Disk& disk, std::optional<LogIdentity> owner) : disk_(disk), owner_(owner) {}

  // Call it once, before the rest. Errors: `corrupt`, `wrong_version`, `io`.
  Result<void> open();

  [[nodiscard]] LogIdentity owner() const { return owner_.value_or(LogIdentity()); }
  [[nodiscard]] const HardState& hard_state() const { return hard_state_; }
  [[nodiscard]] const LogBase& base() const { return base_; }
  [[nodiscard]] Index last() const { return last_; }
  [[nodiscard]] bool had_torn_tail() const { return is_torn_; }
  // The size of the smallest segment, which is the one that the program asked for.
  [[nodiscard]] std::uint64_t segment_bytes() const;

  // At least one entry from `first` on, which must be in the log, and more while their frames fit into `max_bytes`.
  // They are not framed; configurations have today's bytes. Fast if it continues the last call. Errors: as `open`.
  Result<std::vector<Entry>> read(Index first, std::size_t max_bytes);

 private:
  struct Segment {
    SegmentFile::Outline outline;
    SegmentHeader header;  // `header` and `end` are set only for the segments in use
    std::uint64_t end = segment_prefix;
  };
  // Entries of the log that lie in consecutive records of one segment.
  struct Run {
    std::uint64_t segment = 0;
    std::uint64_t offset = 0;  // of the first record
    IndexRange entries;
  };
  // The next entry to read.
  struct Cursor {
    SegmentFile file;
    Run run;
    RecordHead head = {};
    std::uint64_t next_record = 0;
    std::size_t number = 0;  // within `head`
    std::uint64_t frame = 0;
    [[nodiscard]] Index index() const { return head.first + number; }
  };

  Result<void> check_belongs(std::string_view file, const LogIdentity& found);
  Result<void> read_votes();
  Result<void> find_segments();
  Result<void> find_last_segment();
  Result<void> find_first_segment();
  Result<void> find_end(Segment& segment, std::optional<std::uint64_t> chain_after);
  template <class Visit>
  Result<void> for_each_record(const Segment& segment, Visit visit);
  Result<void> replay();
  bool apply(const RecordHead& head, std::uint64_t segment, std::uint64_t offset);
  Result<void> check_against_vote();
  Result<Cursor*> seek(Index index);

  Disk& disk_;
  std::optional<LogIdentity> owner_;
  VoteSlot vote_;
  std::map<std::uint64_t, Segment> segments_;
  std::uint64_t first_segment_ = 1;
  std::uint64_t last_segment_ = 0;  // 0: there is none
  bool is_torn_ = false;
  bool begins_anywhere_ = false;  // the log has a base, and no record was applied yet
  bool continues_run_ = false;
  HardState hard_state_;
  LogBase base_;
  Index last_;
  std::vector<Run> runs_;
  std::optional<Cursor> cursor_;
};

}  // namespace keel::v01
