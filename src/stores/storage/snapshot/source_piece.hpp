#pragma once

#include "keel/port/executor.hpp"
#include "keel/port/state_machine.hpp"

namespace keel {

// The most that is read from a source in one turn of the event loop, so that heartbeats and commands do not wait.
inline constexpr std::size_t source_piece_bytes = 128u << 10;

// Reads the next bytes of a source. `then` runs in a later turn of the loop, so it may destroy the source, and a source
// that answers at once causes no recursion. A source that returns more than `max_bytes` has failed: `invalid`. The
// executor must outlive the source.
inline void read_piece(Executor& executor, SnapshotSource& source, std::size_t max_bytes,
                       Completion<std::vector<std::byte>> then) {
  source.read(max_bytes, [&executor, max_bytes, then = std::move(then)](Result<std::vector<std::byte>> piece) mutable {
    if (piece && piece->size() > max_bytes) {
      piece = fail(ErrorCode::invalid, "the state machine returned more bytes of a snapshot than it was asked for");
    }
    executor.post([piece = std::move(piece), then = std::move(then)]() mutable { then(std::move(piece)); });
  });
}

}  // namespace keel
