#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "node/commands/submitter.hpp"
#include "node/consumers/applied_reader.hpp"
#include "node/snapshots/snapshotter.hpp"
#include "node/storage/progress_watch.hpp"

namespace keel {

struct LogReliefNeeds {
  Runtime& node;
  const LogStore& log;
  const Applier& applier;
  const MachineState& state;
  SnapshotSet& snapshot_set;
  const LogSpace& space;
  Restorer& restorer;
  const ProgressWatch& progress;
  Submitter& submitter;
  Snapshotter& snapshotter;
  const AppliedReader& consumers;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Bounds the log of a node whose state machine is stuck: it has failed, differs or hangs, and so takes no snapshots.
// Whenever one would be due, the node fetches the leader's instead, and drops the log before it. The node thus remains a
// whole copy that counts in majorities, and its machine continues from that snapshot when it returns or is restarted.
//
// Only a machine that has got past the entry at fault can make such a snapshot. So a command that fails on all members
// stays in every log, for a corrected release.
class LogRelief : private LogReliefNeeds {
 public:
  explicit LogRelief(const LogReliefNeeds& needs) : LogReliefNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const { return !stuck_; }

  // The entry that the leader's snapshot must contain; empty if this job waits for none.
  [[nodiscard]] std::optional<Index> wanted() const {
    return stuck_ && !stuck_->arrived ? stuck_->wanted : std::nullopt;
  }
  [[nodiscard]] bool wants(Index snapshot) const { return wanted() && snapshot >= *wanted(); }
  // A snapshot that the leader has offered is durable here.
  void arrived(LogPosition snapshot);
  // Asks for a snapshot with this entry, however short the log is, and returns whether it is here. A new machine can then
  // start from it.
  [[nodiscard]] bool fetch(Index entry);

 private:
  struct Stuck {
    Index commit;  // when the machine was found stuck, so not before the end of the batch at fault
    std::optional<Index> wanted = {};
    std::optional<LogPosition> arrived = {};
    std::optional<LogPosition> postponed = {};  // a snapshot that has arrived while callers needed the log
    Index fetched = {};
    std::uint64_t least_bytes = 0;  // of the log since the last snapshot: a store may free only whole files
    std::uint64_t kept_bytes = 0;   // of the entries that had arrived while that snapshot was fetched
  };

  [[nodiscard]] bool is_stuck() const;
  [[nodiscard]] bool keeps_for_callers() const;
  [[nodiscard]] bool is_due();
  [[nodiscard]] std::uint64_t bytes_after(Index snapshot) const;
  void finish(LogPosition snapshot);
  void replace_log(const SnapshotInfo& info);

  std::unique_ptr<Stuck> stuck_;
  // A machine that is only slow to load must get the time to catch up. So the log may grow twice as long whenever the
  // machine has begun on one snapshot, and is given the next.
  int doublings_ = 0;
  std::uint64_t pieces_read_ = 0;  // by the machine, when it was last given a snapshot
};

}  // namespace keel
