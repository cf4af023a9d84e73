#pragma once

#include <cstdint>
#include <string>

namespace keel {

// How much of the free disk space one use may still take. Each use leaves a floor for those after it, so that a full
// node can still free space: see docs/guide/troubleshooting.md.
struct SpaceRow {
  std::string use;                // such as "command" or "deletion"
  std::uint64_t floor_bytes = 0;  // what this use leaves free
  std::uint64_t room_bytes = 0;   // at 0, the use is refused

  bool operator==(const SpaceRow&) const = default;
};

}  // namespace keel
