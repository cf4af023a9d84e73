#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/raft/write.hpp"
#include "keel/storage/write_ahead_log.hpp"

// Encoding and decoding of the write-ahead log's files; docs/internals/formats-storage.md has an overview. Decoders
// accept any bytes and reject those whose checksum does not match. A checksum covers all earlier bytes of its
// structure. An identity is three u64: cluster, group and node.
namespace keel {

inline constexpr std::uint32_t wal_format = 1;
inline constexpr std::size_t sector_bytes = 512;
inline constexpr std::uint64_t segment_prefix = 2 * sector_bytes;  // two copies of the header; records start after them
inline constexpr std::size_t footer_trailer = 24;

[[nodiscard]] std::string segment_name(std::uint64_t sequence);
[[nodiscard]] std::optional<std::uint64_t> segment_sequence(std::string_view name);
// The name under which a segment of a damaged log is kept.
[[nodiscard]] std::string set_aside_name(std::string_view segment);
[[nodiscard]] std::optional<std::uint64_t> set_aside_sequence(std::string_view name);
[[nodiscard]] inline bool is_set_aside(std::string_view name) { return set_aside_sequence(name).has_value(); }

[[nodiscard]] constexpr std::uint64_t aligned(std::uint64_t offset) { return (offset + 7) & ~std::uint64_t{7}; }

// u64 magic KEELSEG1, u32 format, u32 flags (1: recycled), identity, u64 sequence, u64 salt, u64 size, u64 checksum
// (seed: the magic).
struct SegmentHeader {
  LogIdentity identity;
  std::uint64_t sequence = 0;
  std::uint64_t salt = 0;
  std::uint64_t size = 0;  // of the file
  bool recycled = false;   // the file was another segment before; otherwise it was created from zeros
  bool operator==(const SegmentHeader&) const = default;
};
// Encodes both copies; decodes the first intact one. Errors: `corrupt`, `wrong_version`.
[[nodiscard]] std::vector<std::byte> encode(const SegmentHeader& header);
[[nodiscard]] Result<SegmentHeader> decode_segment_header(ByteView bytes);

// A base, and the first segment that is still needed for entries after it.
// Stored as u64 term, u64 index, i64 time in ms, u64 first segment, u32 and u32 sizes of genesis and configuration,
// both of them, and zeros to a multiple of 8.
struct StoredBase {
  LogBase base;
  std::uint64_t first_segment = 0;
};

// The part of a record before its frames: the batch's effects, and enough about each entry (index, term, size, whether
// it is a configuration) to identify it when its frame is damaged.
//
//    0  u64 salt, u64 chain (0 in the very first record)
//   16  u32 size of the head with its checksum, u32 size of the frames; together below 2^31 - 1
//   24  u64 first, u32 number of entries, u32 synced
//   40  u32 flags: 1 hard state (always in a segment's first record), 2 base, 4 the base is a reset, 8 truncation
//   44  u32 number of term runs, u32 zero_sectors
//   52  u32 lower half of the checksum of bytes 8 to 52 (seed: the salt)
//   56  as far as flagged: u64 term and u64 vote; the base; u64 truncate_from
//       for each term run: u64 first index, u64 term
//       for each entry: u32 size of its frame, with the highest bit set for a genesis or configuration
//       zeros to a multiple of 8, and u64 checksum (seed: the salt)
//
// The frames follow unchanged, and then zeros to a multiple of 8.
struct RecordHead {
  // One entry's frame.
  struct Frame {
    std::uint32_t size = 0;
    bool configuration = false;
    bool operator==(const Frame&) const = default;
  };

  std::uint64_t salt = 0;
  std::uint64_t chain = 0;   // checksum of the previous record's head, also across segments
  std::uint32_t synced = 0;  // everything below this offset of the segment was durable when this was written
  std::optional<HardState> hard_state;
  std::optional<StoredBase> base;
  bool resets = false;  // the log restarts at `base`; otherwise it was compacted to it
  std::optional<Index> truncate_from;
  Index first;  // of the entries; if there are none, the index the next one would get
  std::vector<TermRun> terms;
  std::vector<Frame> frames;
  std::uint32_t zero_sectors = 0;  // sectors that look as if never written: they stay zeros, or keep their prints

  // Set by `measure` and `encode`, and by decoding.
  std::uint32_t head_size = 0;
  std::uint32_t frames_size = 0;
  std::uint64_t checksum = 0;

  [[nodiscard]] std::uint64_t size() const { return aligned(std::uint64_t{head_size} + frames_size); }
  [[nodiscard]] Index last() const { return first.previous() + frames.size(); }
  [[nodiscard]] Term term_of(std::size_t entry) const;
  // Resets all fields but keeps the allocated memory.
  void clear();
};
// Sets head_size and frames_size; after that, size() is the record's size.
void measure(RecordHead& head);
// Appends the measured head to `bytes` and sets its checksum.
void encode(RecordHead& head, std::vector<std::byte>& bytes);

// The fixed part of a head has its own checksum. It shows whether `bytes` start with a record of this segment, and how
// large its head and frames are. It does not cover the salt itself, so the size is known even when the salt is damaged;
// only the head's checksum detects that.
inline constexpr std::size_t record_fixed = 56;
struct RecordExtent {
  std::uint32_t head_size;
  std::uint32_t frames_size;
  Index first;
  std::uint32_t entries;
  std::uint32_t zero_sectors;
  [[nodiscard]] std::uint64_t size() const { return aligned(std::uint64_t{head_size} + frames_size); }
};
[[nodiscard]] std::optional<RecordExtent> record_extent(ByteView bytes, std::uint64_t salt);
[[nodiscard]] std::uint32_t record_check(ByteView bytes, std::uint64_t salt);
// `bytes` are the complete head.
[[nodiscard]] std::optional<RecordHead> decode_record_head(ByteView bytes, std::uint64_t salt);

// Where an entry is stored, and where the frames of its record end. Reading starts at such points.
struct FooterPoint {
  Index index;
  std::uint32_t offset = 0;
  std::uint32_t frames_end = 0;
  bool operator==(const FooterPoint&) const = default;
};
struct FooterConfiguration {
  Index index;
  std::uint32_t offset = 0;
  std::uint32_t size = 0;
  bool operator==(const FooterConfiguration&) const = default;
};

// The combined effect of all records of a segment. It is written after the next segment's header is durable, and synced
// before that segment's first record is written. Opening follows the footers back to the newest base.
//
//    0  identity, u64 sequence, u64 size of the file, u64 chain_before, u64 chain_after
//   56  u32 records_end, u32 flags as in a record, u64 term, u64 vote, u64 first, u64 last
//   96  u32 numbers of term runs, configurations and points; u32 format
//  112  base, truncation and term runs, as in a record
//       for each configuration, and then for each point: u64 index, u32 offset, u32 size or frames_end
//       u64 salt, u64 size of the footer, u64 checksum (seed: KEELFOT1)
//
// There is a point for every 16 KiB of log, at the segment's first entry, and after each truncation. Between a point
// and the index of the next, entries are stored in order.
struct SegmentFooter {
  SegmentHeader header;
  std::uint64_t chain_before = 0;
  std::uint64_t chain_after = 0;
  std::uint32_t records_end = 0;
  HardState hard_state;
  std::optional<StoredBase> base;      // the newest base written to this segment
  bool resets = false;                 // everything from earlier segments was dropped
  std::optional<Index> truncate_from;  // the lowest truncation
  Index first;                         // of the entries stored here; last + 1 if there are none
  Index last;                          // of the log
  std::vector<TermRun> terms;
  std::vector<FooterConfiguration> configurations;
  std::vector<FooterPoint> points;
};
[[nodiscard]] std::vector<std::byte> encode(const SegmentFooter& footer);
// The size stated by the footer at the end of `bytes`, which end where the segment ends. Not verified.
[[nodiscard]] std::optional<std::size_t> footer_size(ByteView bytes);
[[nodiscard]] std::optional<SegmentFooter> decode_footer(ByteView bytes);
// Whether the checksum is good. If `decode_footer` still refuses the bytes, they have another format.
[[nodiscard]] bool is_intact_footer(ByteView bytes);

// An upper bound for a footer's size, tracked while a segment fills.
[[nodiscard]] std::size_t footer_bound(std::size_t terms, std::size_t configurations, std::size_t points,
                                       std::size_t base_size);
[[nodiscard]] std::size_t encoded_size(const StoredBase& base);

// One of two slots in the file `vote`.
inline constexpr std::string_view vote_file_name = "vote";
inline constexpr std::uint64_t vote_slot_magic = 0x31544f56'4c45454bULL;  // "KEELVOT1"
inline constexpr std::size_t vote_slot_distance = 4096;
inline constexpr std::size_t vote_file_size = 2 * vote_slot_distance;
// One sector: u64 magic, u32 format, u32 0, identity, and the other members as u64 in their order; then zeros, and a
// u64 checksum (seed: the magic) at its end. A new file has two equal slots. A reset of the log writes a slot too.
struct VoteSlot {
  LogIdentity identity;
  std::uint64_t counter = 0;  // the slots alternate; the higher counter is newer
  HardState hard_state;
  std::uint64_t segment = 0;  // the log was durable up to this segment and offset when this was written
  std::uint64_t offset = 0;
  LogPosition last;  // the last entry before `segment` and `offset`
  bool operator==(const VoteSlot&) const = default;
};
[[nodiscard]] std::vector<std::byte> encode(const VoteSlot& slot);  // one sector
[[nodiscard]] Result<VoteSlot> decode_vote_slot(ByteView bytes);

// One of two equal copies in the file `notes`. Both are written, one after the other, before notes count as durable.
inline constexpr std::string_view notes_file_name = "notes";
inline constexpr std::uint64_t notes_copy_magic = 0x31544f4e'4c45454bULL;  // "KEELNOT1"
inline constexpr std::size_t notes_copy_distance = max_notes_bytes + 4096;
inline constexpr std::size_t notes_file_size = 2 * notes_copy_distance;
// u64 magic, u32 format, u32 size of the notes, identity, u64 counter, the notes, u64 checksum (seed: the magic).
// Opening writes both copies again, the newer one first.
struct NotesCopy {
  LogIdentity identity;
  std::uint64_t counter = 0;  // the copy with the higher counter is newer
  std::vector<std::byte> notes;
  bool operator==(const NotesCopy&) const = default;
};
[[nodiscard]] std::vector<std::byte> encode(const NotesCopy& copy);
// `bytes` may continue after the copy.
[[nodiscard]] Result<NotesCopy> decode_notes_copy(ByteView bytes);

// Whether `a` is newer than `b`: a later term, or a vote in the same term where `b` has none.
[[nodiscard]] bool is_newer(const HardState& a, const HardState& b);

}  // namespace keel
