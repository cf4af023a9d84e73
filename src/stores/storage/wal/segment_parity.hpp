// The parity of a segment's header and records. Think of them as rows of eight sectors, so that a row is a block of
// 4 KiB. For each column there is the XOR of its sectors, and the sum of their checksums. If one sector of a column is
// damaged, the XOR shows which bits have changed, and the sum shows where: it fits again only if those bits are flipped
// in the right sector.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "stores/storage/wal/wal_scan.hpp"

namespace keel {

inline constexpr std::size_t parity_columns = 8;
inline constexpr std::size_t parity_bytes = parity_columns * sector_bytes;
inline constexpr std::size_t trailer_bytes = 24 + (8 * parity_columns) + parity_bytes + 8;

// A trailer shares no block with the bytes that it protects.
[[nodiscard]] constexpr std::uint64_t trailer_offset(std::uint64_t end) {
  return (end + parity_bytes - 1) / parity_bytes * parity_bytes;
}

// Stored as its members in order, with the salt inverted, and a checksum (seed: KEELPAR1). The parity is the XOR of
// 0x5a and all blocks before `end`, padded with zeros. Sum n covers sector n of each block: it adds the checksum (seed:
// the sector's offset) of the sector's checksum.
struct Trailer {
  std::uint64_t salt = 0;
  std::uint64_t sequence = 0;
  std::uint64_t end = 0;  // of the protected bytes; the rest of their last sector counts as zeros
  std::array<std::uint64_t, parity_columns> sums = {};
  std::array<std::byte, parity_bytes> parity = {};
};
// The size of `out` must be trailer_bytes.
void encode(const Trailer& trailer, std::span<std::byte> out);
// `bytes` may continue after the trailer.
[[nodiscard]] std::optional<Trailer> decode_trailer(ByteView bytes);

// Computes the parity of a segment's bytes, from its start on.
class SegmentParity {
 public:
  SegmentParity();

  void add(ByteView bytes);
  // Adds the file's bytes up to `end`. Errors: those of the reader.
  Result<void> read_until(FileReader& reader, std::uint64_t end);

  [[nodiscard]] std::uint64_t end() const { return whole_.end; }
  // The bytes after the last whole block.
  [[nodiscard]] ByteView last_block() const { return ByteView(block_).first(end() % parity_bytes); }
  [[nodiscard]] Trailer trailer(std::uint64_t salt, std::uint64_t sequence) const;

 private:
  Trailer whole_;  // its sums and parity leave out a sector that is not full
  std::array<std::byte, parity_bytes> block_ = {};
};

// Bytes that belong at this place of a file.
struct Patch {
  std::uint64_t offset = 0;
  std::vector<std::byte> bytes;
};

// Copies the overlapping part of the patch into `bytes`, which are the file's bytes from `offset` on.
void apply_patch(const Patch& patch, std::uint64_t offset, std::span<std::byte> bytes);

// Finds the damaged sectors of a segment in a second pass over its bytes.
class SectorSearch {
 public:
  // `found` is the parity of the file up to the end that `stored` names.
  SectorSearch(const Trailer& stored, const SegmentParity& found)
      : stored_(stored), now_(found.trailer(stored.salt, stored.sequence)) {}

  // The next bytes of the segment: whole sectors, except at the end.
  void add(ByteView bytes);
  [[nodiscard]] std::uint64_t offset() const { return offset_; }
  // Whether the patches undo all damage.
  [[nodiscard]] bool is_complete() const { return now_.sums == stored_.sums; }
  [[nodiscard]] const std::vector<Patch>& patches() const { return patches_; }

 private:
  void try_sector(ByteView bytes);

  Trailer stored_;
  Trailer now_;
  std::uint64_t offset_ = 0;
  std::vector<Patch> patches_;
};

// Runs a whole SectorSearch and returns its patches. Blocks. Errors: `corrupt` if a column has more than one damaged
// sector, `io`.
[[nodiscard]] Result<std::vector<Patch>> restore_sectors(FileReader& reader, const Trailer& stored,
                                                         const SegmentParity& found);

// A segment's trailer is in a file with this prefix if the segment was found without one.
inline constexpr std::string_view parity_file_prefix = "parity-";
[[nodiscard]] std::string parity_file_name(std::uint64_t sequence);

// The result of checking a segment against its parity.
struct ParityCheck {
  std::uint64_t protected_end = 0;          // a trailer on this disk covers the bytes before this offset
  std::optional<Trailer> trailer;           // the trailer that matches the segment
  std::vector<Patch> restored;              // the damaged sectors, as they should be
  std::optional<SegmentParity> parity;      // the parity up to `protected_end`, if those bytes were read and intact
  std::optional<std::uint64_t> trailer_at;  // the offset of a matching trailer in a segment without a footer
};

// Whether a check reads the records of a segment whose header and footer are intact.
enum class SealedSegments : std::uint8_t { trust, read };

// Blocks, and writes nothing. `spare` is a trailer that was kept elsewhere, perhaps of another segment. Damage that
// parity cannot undo is left for the log to find. Errors: `io`, `not_found`.
[[nodiscard]] Result<ParityCheck> check_parity(Disk& disk, File& segment, SealedSegments sealed, ByteView spare);

}  // namespace keel
