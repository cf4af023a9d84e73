#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "keel/follow.hpp"

namespace keel::client {

inline constexpr std::size_t max_batch_bytes = 4u << 20;

// What one read of the log has found.
struct LogPart {
  FollowedBatch commands;  // a split comes in a part of its own
  Index next;              // where the next part begins
};

// A place in the state machine's own bytes of one snapshot. Members whose snapshots have the same index and checksum
// can serve it.
struct SnapshotPlace {
  Index index;  // 0: no snapshot was chosen yet
  std::uint64_t checksum = 0;
  std::uint64_t offset = 0;
  bool operator==(const SnapshotPlace&) const = default;
};

// What one read of a snapshot has found.
struct SnapshotBytes {
  SnapshotPlace place;  // of the first byte
  bool is_last = false;
  std::string bytes = {};
};

// Where a consumer gets its commands: a node, or the servers of a cluster. Lives on an executor. A completion may run
// before the call returns, and must not call the source. A source that can ask elsewhere does so until `timeout`.
class LogSource {
 public:
  virtual ~LogSource() = default;
  // As Node::read_applied.
  virtual void read(Index from, std::size_t max_bytes, Duration wait, Duration timeout, Completion<LogPart> done) = 0;
  // As Node::hold_log.
  virtual void hold(const std::string& name, Index from, Duration timeout, Completion<void> done) = 0;
  // Reads at `place`. If that snapshot is not stored, starts at the beginning of the newest snapshot. Takes a new
  // snapshot first if there would be a gap before the entry `needed`.
  virtual void read_snapshot(SnapshotPlace place, Index needed, std::size_t max_bytes, Duration timeout,
                             Completion<SnapshotBytes> done) = 0;
  // The history that the latest result belongs to; its number is 0 if unknown. A completion may call this.
  [[nodiscard]] virtual HistoryRecord history() const = 0;
  // The consumer has seen this history before. A source that can ask elsewhere then avoids older ones.
  virtual void remember(HistoryId /*history*/) {}
  // Tells a range that it has a consumer which could not follow it into a merge. May be called during any other call.
  virtual void announce() {}
};

}  // namespace keel::client
