#include "stores/storage/wal/log_check.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/wal/wal_recovery.hpp"
#include "stores/storage/wal/wal_scan.hpp"

namespace keel {
namespace {

constexpr IndexRange no_entries{Index(1), Index(0)};

class LogChecker {
 public:
  LogChecker(Disk& disk, RecoveredLog log) : disk_(disk), log_(std::move(log)) {}

  Result<LogCheck> run(const std::function<void(std::uint64_t, std::uint64_t)>& progress) {
    LogCheck check;
    check.found = log_.report;
    check.files = log_.segments.size();
    for (const Segment& segment : log_.segments)
      check.bytes += segment.header.size;
    std::uint64_t done = 0;
    for (std::size_t i = 0; i < log_.segments.size(); ++i) {
      if (progress) progress(done, check.bytes);
      KEEL_TRY(check_segment(i));
      done += log_.segments[i].header.size;
    }
    if (progress) progress(done, check.bytes);
    check.damage = std::move(damage_);
    return check;
  }

 private:
  Result<void> check_segment(std::size_t i) {
    const Segment& segment = log_.segments[i];
    if (auto read = check_header(segment); !read) return read;
    KEEL_ASSIGN(auto scan, scan_segment(disk_, *segment.file, segment.header, segment.chain_before));
    Index next = segment.first.value_or(log_.state.last().next());
    for (const ScannedRecord& record : scan.records) {
      if (record.offset >= segment.records_end) break;  // an unfinished write, which was cut off
      check_frames(segment, record);
      next = record.head.last().next();
    }
    if (scan.end < segment.records_end) {
      const Index last = last_before(i + 1);
      note(segment, scan.end, {std::min(next, first_after(segment, scan.end, last)), last},
           fmt::format("damaged record; the rest of this file, {} bytes, was not checked",
                       segment.records_end - scan.end));
    }
    const bool is_last = i + 1 == log_.segments.size();
    if (!is_last && !segment.sealed) note(segment, segment.records_end, no_entries, "damaged footer");
    return {};
  }

  Result<void> check_header(const Segment& segment) {
    KEEL_ASSIGN(const auto bytes, read_past_bad_sectors(disk_, *segment.file, 0, segment_prefix));
    for (std::size_t at = 0; at < bytes.size(); at += sector_bytes) {
      if (!decode_segment_header(ByteView(bytes).subspan(at, sector_bytes)))
        note(segment, at, no_entries, "one of the two copies of the header is damaged");
    }
    return {};
  }

  // Consecutive damaged entries are reported as one damaged place.
  void check_frames(const Segment& segment, const ScannedRecord& record) {
    const RecordHead& head = record.head;
    std::uint64_t at = record.offset + head.head_size;
    std::uint32_t entry = 0;
    for (std::size_t i = 0; i < record.damaged.size();) {
      for (; entry < record.damaged[i]; ++entry)
        at += head.frames[entry].size;
      IndexRange needed = no_entries;
      for (const std::size_t begin = i; i < record.damaged.size() && record.damaged[i] == entry + (i - begin); ++i) {
        const Index index = head.first + record.damaged[i];
        if (!is_live(index, head.term_of(record.damaged[i]))) continue;
        if (needed.empty()) needed.first = index;
        needed.last = index;
      }
      note(segment, at, needed, needed.empty() ? "damaged entry that is not needed" : "damaged entry");
    }
  }

  // Whether the log still has this entry: it may have been compacted, or replaced by one of another term.
  [[nodiscard]] bool is_live(Index index, Term term) const {
    const LogState& state = log_.state;
    return index > state.base().position.index && index <= state.last() && state.term_at(index) == term;
  }

  // The first entry that is certainly stored after this offset of the segment, and not after `last`. It may be lower
  // than the entries before the offset, if those were truncated.
  [[nodiscard]] Index first_after(const Segment& segment, std::uint64_t offset, Index last) const {
    Index index = segment.first.value_or(last.next());
    while (index <= last && log_.state.point_before(index).offset <= offset)
      index = log_.state.next_point(index);
    return index;
  }

  // The last entry that is stored before this segment.
  [[nodiscard]] Index last_before(std::size_t i) const {
    for (; i < log_.segments.size(); ++i) {
      if (log_.segments[i].first) return log_.segments[i].first->previous();
    }
    return log_.state.last();
  }

  void note(const Segment& segment, std::uint64_t offset, IndexRange entries, std::string what) {
    damage_.push_back({segment.file->name(), offset, entries, std::move(what)});
  }

  Disk& disk_;
  const RecoveredLog log_;
  std::vector<LogDamage> damage_;
};

}  // namespace

Result<void> expect_write_ahead_log(Disk& disk) {
  if (has_log_files(disk).value_or(true)) return {};
  return fail(
      ErrorCode::not_found,
      "there is no write-ahead log here: the node has another log store, or has lost its log. Only the node's own "
      "program can read another store: it checks the whole log of a database at each start, and "
      "Survivor::open_replica does so without a start");
}

Result<LogCheck> check_log(Disk& disk, const LogIdentity& identity,
                           const std::function<void(std::uint64_t, std::uint64_t)>& progress) {
  KEEL_TRY(disk.lock());
  KEEL_TRY(expect_write_ahead_log(disk));
  KEEL_ASSIGN(auto log, recover_log(disk, identity));
  return LogChecker(disk, std::move(log)).run(progress);
}

}  // namespace keel
