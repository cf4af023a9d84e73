#pragma once

#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "keel/port/disk.hpp"
#include "stores/storage/wal/sector_prints.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {

// One segment file, and the contents of its future footer.
struct Segment {
  SegmentHeader header;
  std::shared_ptr<File> file;
  std::shared_ptr<const SectorPrints> prints;  // if the file has them, and can still get records
  std::uint64_t records_end = segment_prefix;
  std::uint64_t chain_before = 0;
  std::uint64_t chain_after = 0;
  bool sealed = false;     // the segment has a footer; nothing more is written to it
  bool torn_tail = false;  // parts of a torn write follow `records_end`: seal the segment, do not append to it

  std::optional<Index> first;          // the lowest live entry stored here
  std::optional<Index> truncate_from;  // the lowest truncation in this segment
  bool resets = false;
  std::optional<StoredBase> base;  // the newest base written to this segment
  std::size_t base_size = 0;       // the encoded size of `base`
  // Upper bounds for the lists in the footer.
  std::size_t terms = 0;
  std::size_t configurations = 0;
  std::size_t points = 0;

  [[nodiscard]] std::uint64_t sequence() const { return header.sequence; }
  // Only a first record may end after this offset.
  [[nodiscard]] std::uint64_t capacity() const { return prints == nullptr ? header.size : prints->end(); }
  // Upper bound of the footer's size now, and after a record with this head.
  [[nodiscard]] std::size_t footer_bytes() const;
  [[nodiscard]] std::size_t footer_bytes_with(const RecordHead& head) const;
};

// An entry at which reading can start, and where the frames of its record end. Between one point and the next, entries
// are stored in order: after a truncation there is always a new point.
struct Point {
  Index index;
  std::uint64_t segment = 0;
  std::uint32_t offset = 0;
  std::uint32_t frames_end = 0;
};
inline constexpr std::uint32_t point_spacing = 16u << 10;

// A live genesis or configuration entry, and where it is stored.
struct KnownConfiguration {
  Index index;
  std::uint64_t segment = 0;
  std::uint32_t offset = 0;
  std::uint32_t size = 0;
  Entry entry;
};

// An index of the log, built from record heads and footers: everything that is known about entries without reading
// them. Uses about 24 bytes of memory per 16 KiB of log.
class LogState {
 public:
  // Applies a record that was read from or is being written to `offset` of `segment`. False if it does not continue the
  // log.
  bool apply(const RecordHead& head, Segment& segment, std::uint64_t offset);
  // Applies the combined effect of all records of a segment. False if it does not continue the log.
  bool apply(const SegmentFooter& footer, Segment& segment);
  // Stores the entry itself for a configuration that `apply` has added from a record head alone.
  void keep_configuration(const Entry& entry);
  [[nodiscard]] SegmentFooter footer_of(const Segment& segment) const;

  // Called when older segments were dropped: the first record applied may start at any index.
  void begin_anywhere() { anywhere_ = true; }

  [[nodiscard]] const HardState& hard_state() const { return hard_state_; }
  void set_hard_state(const HardState& state) { hard_state_ = state; }
  [[nodiscard]] const LogBase& base() const { return base_; }
  [[nodiscard]] Index last() const { return last_; }
  [[nodiscard]] const std::vector<TermRun>& terms() const { return terms_; }
  [[nodiscard]] std::vector<KnownConfiguration>& configurations() { return configurations_; }
  [[nodiscard]] const std::vector<KnownConfiguration>& configurations() const { return configurations_; }
  [[nodiscard]] Term term_at(Index index) const;  // of a live entry, or of the base
  // The last point at or before a live entry, and the index of the first point after it (or last + 1).
  [[nodiscard]] const Point& point_before(Index index) const;
  [[nodiscard]] Index next_point(Index index) const;
  // Whether the first entries after the base are missing.
  [[nodiscard]] bool has_gap() const;

  // Damaged entries, in ascending order. Only used during `open`.
  void add_untrusted(Index index) { untrusted_.push_back(index); }
  [[nodiscard]] const std::vector<Index>& untrusted() const { return untrusted_; }

 private:
  void reset(const LogBase& base);
  void truncate_from(Index index);
  void compact(const LogBase& base);
  void append(const RecordHead& head, Segment& segment, std::uint64_t offset);

  HardState hard_state_;
  LogBase base_;
  Index last_;
  std::vector<TermRun> terms_;
  std::vector<KnownConfiguration> configurations_;
  std::deque<Point> points_;
  std::vector<Index> untrusted_;
  bool anywhere_ = false;
  bool new_point_ = true;  // the next entry starts a new point
};

}  // namespace keel
