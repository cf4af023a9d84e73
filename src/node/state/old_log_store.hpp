// Log stores that were written for 0.1. They report `room`, and keep no notes: as in 0.1, only a PeerBook is sure to
// notice a lost disk.
#pragma once

#include <string_view>

#include "keel/port/log_store.hpp"

namespace keel {

// A store's statistics, with the same value in `free_bytes` and `room`.
inline LogStats stats_of(const LogStore& store) {
  LogStats stats = store.stats();
  if (stats.free_bytes == stats.room_from_keel) stats.free_bytes = stats.room;
  stats.room = stats.room_from_keel = stats.free_bytes;
  return stats;
}

// The directory id of a node that has found its log, but no notes. All such nodes share this id, so it identifies no
// directory.
inline constexpr Incarnation directory_without_notes{~std::uint64_t{0}};

// Only stores written for version 0.1 set `room` alone. Any other store without notes has lost them.
inline bool is_store_of_first_release(const LogStore& store) {
  const LogStats stats = store.stats();
  return stats.room > 0 && stats.free_bytes == 0 && stats.room_from_keel == 0;
}

inline constexpr std::string_view without_notes_advice =
    "the log store does not keep WriteBatch::notes, so the members may not notice that one of them has lost its disk: "
    "store the notes, and return them from `open`";

}  // namespace keel
