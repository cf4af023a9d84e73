#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "node/identity/founding.hpp"
#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/state/shared_parts.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/restorer.hpp"
#include "node/storage/retention.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

struct LogTrimmerNeeds {
  Runtime& node;
  const MetadataStore& metadata;
  const Applier& applier;
  const Founding& founding;
  const MachineState& state;
  Holds& holds;
  Retention& retention;
  SnapshotSet& snapshot_set;
  const Restorer& restorer;
  Raft& raft = node.raft();
};

// Compacts the log of a node whose state machine is on disk, without snapshots. The host asks for that in rounds. In
// each, the machine flushes, and the log is compacted up to the flush before, so a peer may lag by one round.
//
//   round 1   the machine has entry 100, and flushes    the log stays
//   round 2   the machine has entry 250, and flushes    the log starts after entry 100
//
// A snapshot is then only a vehicle. It is dropped when the machine has flushed its entries, and nobody reads it or it holds
// back more of the log than the disk can spare.
class LogTrimmer : private LogTrimmerNeeds {
 public:
  explicit LogTrimmer(const LogTrimmerNeeds& needs) : LogTrimmerNeeds(needs) {}

  // Without this call the job does nothing. `disk` must outlive the node's last turn.
  void use(StateOnDisk& disk);
  // Begins a round. If space is short, the log keeps nothing for named consumers or for peers that catch up.
  void trim();

  void run();
  [[nodiscard]] bool is_steady() const;
  [[nodiscard]] std::optional<Instant> next_deadline() const;

  // A peer that has lost its state has asked for a snapshot that has this entry.
  void peer_asks(NodeId peer, Index first_useful);
  // The peers that wait for a snapshot.
  [[nodiscard]] std::vector<NodeId> receivers() const;
  [[nodiscard]] bool is_needed_by_peer() const { return !receivers().empty(); }
  // Whether a snapshot for a peer may begin now. After true, the caller must begin one.
  [[nodiscard]] bool admit_snapshot();
  // Whether nobody wants this snapshot any more. It stays nevertheless if the machine has failed, or cannot flush.
  [[nodiscard]] bool has_expired(Index snapshot) const;

 private:
  [[nodiscard]] bool has_base() const;
  [[nodiscard]] LogBase current_base() const;
  [[nodiscard]] bool wants_flush() const { return rounds_due_ > 0 || snapshot_set.newest() > durable_; }
  void add_round();
  void flush();
  void warn_of_late_flush();
  void flushed(const LogBase& base, bool is_round, const Result<Index>& durable);
  [[nodiscard]] bool is_held_by(const SnapshotInfo& snapshot) const;
  void compact();
  [[nodiscard]] Instant expiry_of(Index snapshot) const;
  [[nodiscard]] bool holds_too_much(const SnapshotInfo& snapshot) const;
  void drop_unused_snapshots();

  StateOnDisk* disk_ = nullptr;
  std::unique_ptr<const LogBase> earlier_;  // of the last round; at first, of the state that the node found
  Index durable_;                           // the machine has flushed this entry
  std::uint64_t restores_ = 0;              // a flush that began before a restore proves nothing
  Index newest_;                            // the newest snapshot at the last look
  Instant newest_since_{};
  std::unique_ptr<const LogBase> recoverable_;  // what the last round allows to compact, until the log begins there
  NodeId asker_;
  Index superseded_;  // a snapshot that was too old for an asker, whose own may wait for its space
  Instant asked_until_{};
  Instant next_flush_{};     // the earliest retry after a failure
  Instant flush_late_at_{};  // set while a flush runs that has caused no warning yet
  Instant next_snapshot_{};  // the earliest snapshot after one that no peer has read
  int unread_snapshots_ = 0;
  int rounds_due_ = 0;
  bool is_flushing_ = false;
};

}  // namespace keel
