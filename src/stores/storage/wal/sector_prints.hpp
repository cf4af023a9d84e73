#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "keel/port/disk.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {

// An older release would not count a record's sectors against the prints.
inline constexpr std::uint32_t format_with_sector_prints = 4;

// A hash of each sector of a recycled file, taken before its first new record and stored near its end. A sector that
// still has its print was never written, so a start tells a torn write from damage as it does in a file of zeros.
//
// Each write to such a file is padded with zeros to a whole block. So the bytes that a record replaces are known:
//
//   record from 5,000 to 9,300     5,000 to 8,192 were zeros; the sectors from 8,192 on had their prints
//
// For each sector before them, the prints have the lower u32 of the checksum of its old contents. A u64 checksum
// follows, and all seeds are the salt. They are durable before the header. A huge first record or footer may overwrite
// them.
//
// Confirming each write separately would double the syncs. Instead each record says how many of its sectors look
// unwritten, and one more shows that a sector was never written.
class SectorPrints {
 public:
  static constexpr std::uint64_t block = 4096;
  static constexpr std::uint64_t min_segment_bytes = 4 * block;

  [[nodiscard]] static constexpr std::uint64_t end_of_block(std::uint64_t offset) {
    return (offset + block - 1) / block * block;
  }
  // Where a segment of this size stores its prints. They take 1/128 of it, and a usual footer fits after them.
  [[nodiscard]] static constexpr std::uint64_t offset_in(std::uint64_t segment_bytes) {
    return segment_bytes - end_of_block((segment_bytes / 128) + (segment_bytes / 512));
  }

  explicit SectorPrints(std::uint64_t salt) : salt_(salt) {}
  // Null if the segment has no intact prints. Blocks. Errors: `io`.
  static Result<std::shared_ptr<const SectorPrints>> load(Disk& disk, File& file, const SegmentHeader& header);
  [[nodiscard]] std::vector<std::byte> encoded() const;

  // Adds the whole sectors that begin at `end()`.
  void add(ByteView sectors);
  [[nodiscard]] std::uint64_t end() const { return hashes_.size() / sizeof(std::uint32_t) * sector_bytes; }
  // Whether the sector at `offset` had these bytes.
  [[nodiscard]] bool had(std::uint64_t offset, ByteView sector) const;
  // Counts the whole sectors from `from` on that stay as they were if `bytes` are written at `offset`.
  [[nodiscard]] std::uint32_t count_unchanged(ByteView bytes, std::uint64_t offset, std::uint64_t from) const;

 private:
  [[nodiscard]] std::uint32_t hash_of(ByteView sector) const;

  std::uint64_t salt_;
  std::vector<std::byte> hashes_;  // as they are stored
};

}  // namespace keel
