#pragma once

#include "keel/base/payload.hpp"

// Memory for small log entries. They leave the log's cache in the order in which they came, so each thread puts them
// one after the other into a block, which is reused when its last entry is gone. That needs no allocation per entry,
// and the blocks are cut from huge pages, so a growing cache causes almost no page faults.
//
// One entry keeps its whole block alive, and the arena never shrinks. So it is bounded: when it is full, entries are
// allocated one by one, as large ones always are. Thread-safe.
namespace keel::wire {

inline constexpr std::size_t max_arena_bytes = 128u << 20;  // for the whole process
inline constexpr std::size_t arena_block_bytes = 64u << 10;
inline constexpr std::size_t max_arena_frame = arena_block_bytes / 8;

// Like Payload::copy_of, for a command that is about to be appended.
[[nodiscard]] Payload copy_command(ByteView command);
// Copies a whole frame whose header has `head` bytes, and returns its payload.
[[nodiscard]] Payload copy_frame(ByteView frame, std::size_t head);
// Like Payload::with_size, for bytes that are released after one write. They get blocks of their own, which no entry
// keeps alive.
[[nodiscard]] Payload make_short_lived(std::size_t size);

// What the arena has taken from the system.
[[nodiscard]] std::size_t arena_bytes();

}  // namespace keel::wire
