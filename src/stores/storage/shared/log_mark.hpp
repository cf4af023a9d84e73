#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "keel/base/ids.hpp"
#include "keel/port/disk.hpp"

namespace keel::shared {

// Its name lacks the prefix of the shared log's files, so that it stays when those are lost or replaced.
inline constexpr std::string_view mark_file = "shared-log";

// What a host's directory records about its shared log. It may lag, but is never ahead.
struct LogMark {
  std::uint64_t log_id = 0;  // 0: not known
  Index reached = {};        // this entry was durable; 0: there is no mark
  std::uint64_t last_segment = 0;
  Incarnation directory = {};           // of the catalogue's log; 0: not known
  std::vector<std::byte> trailer = {};  // a recent one, because a power cut may tear the one in the segment
};

// The whole file.
[[nodiscard]] std::vector<std::byte> encode(const LogMark& mark, ClusterId cluster);
// A mark that is damaged counts as none.
[[nodiscard]] LogMark decode_mark(ByteView bytes, ClusterId cluster);
// So does one that is missing. Errors: `io`.
[[nodiscard]] Result<LogMark> read_mark(Disk& directory, ClusterId cluster);

}  // namespace keel::shared
