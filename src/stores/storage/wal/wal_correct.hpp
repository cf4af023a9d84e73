#pragma once

#include <cstddef>
#include <optional>
#include <span>

#include "keel/port/disk.hpp"
#include "stores/storage/wal/wal_format.hpp"

// A record's head exists on one disk only, so no peer can replace it, and without the configuration entries a log
// cannot be opened. But both are small, and one flipped bit can be found by trying each until the checksum fits. With
// 64 bits of checksum and at most 2^19 tries, a wrong bit fits once in 2^45 times.
namespace keel {

// Like record_extent, but tolerates one flipped bit. Only for readers that check each frame afterwards: this checksum
// has 32 bits.
[[nodiscard]] std::optional<RecordExtent> corrected_extent(ByteView bytes, std::uint64_t salt);

// Undoes one flipped bit in the frame header at the start of `bytes`, if there is one. Returns whether the header is
// intact now.
bool correct_frame_header(std::span<std::byte> bytes);

// Corrects, on disk, every head and configuration entry of the log that has one flipped bit. Returns their number.
// Reads the whole log, and blocks. Errors: `io`.
[[nodiscard]] Result<std::size_t> correct_flipped_bits(Disk& disk);

}  // namespace keel
