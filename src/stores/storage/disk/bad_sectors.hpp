// A sector that the disk cannot read is damage, like one with wrong bytes. The functions here return rubbish in its place,
// so that checksums, parity and peers repair both in the same way. Never write that rubbish back, nor compute parity from
// it: the sector may become readable again, and be the last copy.
//
// A disk that fails as a whole, or only for a moment, has lost nothing. Its errors stay errors.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "keel/port/disk.hpp"

namespace keel {

// Linux reads and replaces whole blocks of this size. So only a write of the whole block heals a bad one.
inline constexpr std::size_t bad_sector_bytes = 4096;

// The offsets of unreadable blocks in one file.
using BadSectors = std::set<std::uint64_t>;

// Whether the message of a failed read has one of the reasons that Linux gives for a bad sector.
[[nodiscard]] bool may_be_bad_sector(std::string_view message);

// Repeats a failed read block by block. A block is bad if it fails twice, and after each failure the disk delivers a
// witness: another block that is not all zeros, because a file system makes up unwritten blocks without its disk.
//
//   block 7 fails, block 0 is read, block 7 fails, block 0 is read     block 7 is bad
//   block 7 fails, block 0 is read, block 7 is read                    the fault has passed
//   block 7 fails, and so do blocks 0, 1 and the last                  the disk has failed
class SectorProbe {
 public:
  // For `next`: the first block of any other file.
  static constexpr std::uint64_t other_file = ~std::uint64_t{0};

  // The arguments are those of the failed read. If the size of the file is unknown, give the end of that read.
  SectorProbe(std::uint64_t offset, std::size_t size, std::uint64_t file_bytes);

  // The offset of the block to read now; empty when the probe has ended.
  [[nodiscard]] std::optional<std::uint64_t> next() const;
  // The bytes of that block, or nothing if the read has failed.
  void take(std::optional<ByteView> block);

  // The remaining functions are for a probe that has ended.
  [[nodiscard]] bool has_disk_failed() const { return has_disk_failed_; }
  [[nodiscard]] const BadSectors& bad_sectors() const { return bad_; }
  // What the read was for, with rubbish in place of the bad sectors.
  [[nodiscard]] const std::vector<std::byte>& bytes() const { return bytes_; }

 private:
  void seek_witness();
  void take_witness(std::optional<ByteView> block);
  void append(ByteView block);

  const std::uint64_t begin_;
  const std::uint64_t end_;
  const std::uint64_t file_bytes_;
  std::uint64_t block_;                  // the next one that `bytes_` lacks
  int failures_ = 0;                     // of that block
  std::deque<std::uint64_t> witnesses_;  // that are left to try after a failure
  bool may_leave_file_ = false;          // not if all witnesses in the file have failed too
  bool has_disk_failed_ = false;
  BadSectors bad_;
  std::vector<std::byte> bytes_;
};

// As Disk::read_now, with rubbish in place of bad sectors. Adds those to `bad`.
[[nodiscard]] Result<std::vector<std::byte>> read_past_bad_sectors(Disk& disk, File& file, std::uint64_t offset,
                                                                   std::size_t size, BadSectors* bad = nullptr);

// Likewise for Disk::read. The range must lie within the file, and `done` must keep the file open. Once `is_wanted`
// returns false, neither the disk nor `done` is called again.
void read_past_bad_sectors(Disk& disk, File& file, std::uint64_t offset, std::size_t size,
                           std::move_only_function<bool()> is_wanted,
                           std::move_only_function<void(Result<BlockPtr>, const BadSectors&)> done);

}  // namespace keel
