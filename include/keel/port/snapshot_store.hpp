#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "keel/port/completion.hpp"
#include "keel/port/state_machine.hpp"
#include "keel/raft/write.hpp"

namespace keel {

// A complete snapshot in a store.
struct SnapshotInfo {
  LogBase base;                // the position of the last entry that the state includes, and what Raft needs to go on
  std::uint64_t bytes = 0;     // of the state
  std::uint64_t checksum = 0;  // XXH3-64 of the state; snapshots of equal machines at one index are equal
};

// What a store contained when it was opened.
struct FoundSnapshots {
  std::vector<SnapshotInfo> snapshots;  // complete ones, oldest first
  std::vector<std::string> damaged;     // one message for each that was found damaged, and is ignored
};

// Stores snapshots of one replica's state machine, as many as fit the disk; the node keeps two. A snapshot appears as a
// whole or not at all: what a crash left of an unfinished one is removed by the next `open`.
//
// Threading. All calls are made on the node's executor, and all completions run there. A completion may run before the
// call that took it returns, and may call the store, close it or destroy it. Nothing here may delay the log store: a
// snapshot can take minutes, a log write milliseconds.
class SnapshotStore {
 public:
  virtual ~SnapshotStore() = default;

  // Returns what there is. Called once, before anything else; may block. A damaged snapshot is no error: the one before
  // it may serve. Errors: `io`, `wrong_version`, `wrong_cluster`, `wrong_node`.
  virtual Result<FoundSnapshots> open() = 0;

  // Reads `source` to its end and stores it; the snapshot is durable when `done` runs. Destroys the source before it
  // calls `done`. Only one save at a time. Memory use is bounded, however large the state is. Errors: `overloaded` (no
  // space), `io`, `exists` (there is a snapshot at this index), and the source's own. Then nothing is stored, and
  // existing snapshots are unchanged.
  virtual void save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) = 0;

  // Reads bytes of a snapshot's state, from `offset` on: at most `max_bytes` (at least 1), fewer only if the store
  // finds that convenient, none only at the end. Several reads may be outstanding. Errors: `not_found` (dropped
  // meanwhile), `corrupt`, `io`.
  virtual void read(Index index, std::uint64_t offset, std::size_t max_bytes,
                    Completion<std::vector<std::byte>> done) = 0;

  // Deletes a snapshot, durably when `done` runs. Errors: `not_found`, `io`.
  virtual void drop(Index index, Completion<void> done) = 0;

  // No completion runs after this returns. A save that is still running is abandoned.
  virtual void close() = 0;

  // For a store that keeps disk space in reserve for the log: later saves need to leave no more than `bytes` free. The
  // node calls this before each save, and lowers it after one has not fitted, because only a snapshot lets the log
  // shrink.
  virtual void limit_reserve(std::uint64_t bytes) { (void)bytes; }
};

}  // namespace keel
