#pragma once

#include <cstdint>
#include <vector>

#include "keel/base/ids.hpp"
#include "keel/port/disk.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel::shared {

// What a host's directory records about its shared log. The mark may lag behind the log, but is never ahead.
//
// The file has 8 KiB: five u64, which are the magic KEELMRK1 and the first four members; at 504 a checksum (seed: the
// cluster); and then the trailer.
struct LogMark {
  std::uint64_t log_id = 0;  // 0: not known
  Index reached = {};        // this entry was durable; 0: there is no mark
  std::uint64_t last_segment = 0;
  Incarnation directory = {};           // of the catalogue's log; 0: not known
  std::vector<std::byte> trailer = {};  // a recent parity trailer, because a power cut may tear the segment's own
};

// Returns the whole contents of the mark's file.
[[nodiscard]] std::vector<std::byte> encode(const LogMark& mark, ClusterId cluster);
// Returns an empty mark if the bytes are damaged.
[[nodiscard]] LogMark decode_mark(ByteView bytes, ClusterId cluster);
// Returns an empty mark if the file is missing or damaged. Errors: `io`.
[[nodiscard]] Result<LogMark> read_mark(Disk& directory, ClusterId cluster);

}  // namespace keel::shared
