#pragma once

#include <cstdint>
#include <optional>

#include "node/state/runtime.hpp"
#include "node/storage/log_repair.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/restorer.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

struct ScrubberNeeds {
  Runtime& node;
  LogStore& log;
  const MachineState& state;
  SnapshotSet& snapshot_set;
  LogRepair& repair;
  const Restorer& restorer;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Reads through the node's own log and snapshots, in small pieces, so that it finds damage while the other nodes still
// have what is lost. A pass takes NodeOptions::scrub_interval, however much there is to read.
class Scrubber : private ScrubberNeeds {
 public:
  explicit Scrubber(const ScrubberNeeds& needs) : ScrubberNeeds(needs) {}

  // Call this before the first turn.
  void start();
  void run();
  [[nodiscard]] static bool is_steady() { return true; }
  // Empty while a piece is being read.
  [[nodiscard]] std::optional<Instant> next_deadline() const;

  // These read a place at once where somebody else has found damage. The report alone drops nothing, because the data
  // may have been replaced since. An entry that is not applied yet is left to the applier.
  void check_entry(Index index);
  void check_snapshot(Index index, std::uint64_t offset);

 private:
  [[nodiscard]] Duration pause() const;
  void scrub_log();
  void begin_next_snapshot();
  void scrub_snapshot();

  Instant due_{};  // when to read the next piece
  bool reading_ = false;
  Index next_entry_;          // the next log entry to read; the snapshots follow after the end of the log
  Index snapshot_;            // the snapshot that is being read; 0: the log is being read
  std::uint64_t offset_ = 0;  // the next byte to read in `snapshot_`
};

}  // namespace keel
