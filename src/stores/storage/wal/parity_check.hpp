#pragma once

#include <optional>
#include <string>
#include <vector>

#include "stores/storage/wal/segment_parity.hpp"

namespace keel {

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
