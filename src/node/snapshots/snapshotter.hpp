#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "node/identity/founding.hpp"
#include "node/members/health.hpp"
#include "node/snapshots/log_trimmer.hpp"
#include "node/snapshots/save_pace.hpp"
#include "node/snapshots/save_schedule.hpp"
#include "node/snapshots/snapshot_pruner.hpp"
#include "node/state/applier.hpp"
#include "node/state/digester.hpp"
#include "node/state/runtime.hpp"
#include "node/state/snapshot_space.hpp"
#include "node/storage/log_repair.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/restorer.hpp"
#include "node/storage/snapshot_digests.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

struct SnapshotterNeeds {
  Runtime& node;
  const LogStore& log;
  StateMachine& machine;
  SnapshotStore* store;
  Applier& applier;
  const MachineDigester& digester;
  SnapshotSpace& room;
  MachineState& state;
  SnapshotSet& snapshot_set;
  SnapshotDigests& digests;
  LogRepair& repair;
  const Restorer& restorer;
  SnapshotPruner& pruner;
  const Founding& founding;
  const Health& health;
  LogTrimmer& trimmer;
  SaveSchedule& save_schedule;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Decides when the node takes a snapshot of its state machine, and saves it.
class Snapshotter : private SnapshotterNeeds {
 public:
  explicit Snapshotter(const SnapshotterNeeds& needs) : SnapshotterNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const;
  void run_steady();
  // Before this time `run_steady` does nothing, unless entries are applied.
  [[nodiscard]] Instant rests_until() const;
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  // Whether the last `run` found the machine applying a batch, which has ended since.
  [[nodiscard]] bool has_missed_turn() const { return found_busy_ && !applier.is_applying(); }

  // Whether the node waits to try again, after its own snapshot did not fit.
  [[nodiscard]] bool lacks_space() const { return node.now() < lacks_space_until_; }

  // Whether a peer that asks for a new snapshot can expect one.
  [[nodiscard]] bool can_save() const { return snapshot_set.is_supported() && node.now() >= next_try_; }

  // Whether a working machine would take a snapshot after so many bytes of entries.
  [[nodiscard]] bool would_be_due(std::uint64_t log_bytes) const;

  // For Node::take_snapshot.
  void take(Completion<Index> done);
  void end_all(const Error& why);
  // The node is about to close, so its saves wait for no turn.
  void hurry() { is_closing_ = true; }
  // A digest waits for the current save, which therefore rests no more. Returns whether that save has rested.
  bool end_rests();
  // Commands wait for that digest too. A save that has rested is abandoned, unless it is needed now.
  void give_way();
  // A peer, or the next start, needs a snapshot at this entry or later.
  void want(Index index) { wanted_ = index; }
  // A skipped command is dropped from the log as soon as possible: a member that got it before the decision to skip it
  // would crash.
  void command_skipped(Index index) { skipped_in_log_ = index; }
  // Abandons the node's own snapshot, because the store is needed for a snapshot from the leader.
  void abandon_save();
  [[nodiscard]] Instant did_not_fit(const Error& why, bool is_own);
  // The store still has a snapshot at this index, so no other can be saved there. Returns whether that fails any
  // callers.
  bool removal_failed(Index index, const Error& why);

 private:
  struct Caller {
    Index wanted;  // waits for a snapshot that includes this entry
    Completion<Index> done;
  };
  // The machine's source, and the store's read that waits for it. Ends when the store lets go of the source.
  struct Reading {
    std::unique_ptr<SnapshotSource> source;
    std::optional<SavePace> pace = {};  // only for a save that the policy has asked for
    Instant rests_until{};
    std::optional<Instant> blocks_since = {};  // set inside the source's `read`
    Completion<Bytes> waiting = nullptr;
    std::size_t wanted_bytes = 0;  // by `waiting`, until the source is asked
  };

  [[nodiscard]] bool keeps_for_consumers(Index damaged) const;
  void commit_applied();
  void warn_of_growth();
  void save_if_due();
  bool needs_snapshot();
  [[nodiscard]] SaveCause cause() const;
  [[nodiscard]] SnapshotSet::Purpose purpose() const;
  bool admit_for_peer();
  bool ask_policy();
  bool lets_log_grow(const SnapshotSituation& now);
  void save_snapshot();
  [[nodiscard]] bool is_urgent() const;
  void read_when_due();
  void plan_rest(Reading& reading, std::size_t piece_bytes);
  static Completion<Bytes> take_waiting(const std::weak_ptr<Reading>& weak);
  void snapshot_saved(const SnapshotInfo& saved, SnapshotSet::Purpose saved_for);
  void snapshot_failed(const Error& why);
  void answer_callers();
  void fail_stuck_calls();

  std::vector<Caller> callers_;
  std::shared_ptr<bool> abandoned_;  // shared with the source of the latest save
  std::weak_ptr<Reading> reading_;
  std::optional<Instant> patience_ends_;  // when callers stop waiting for a leader, or for the save of a hung machine
  Index wanted_;
  std::optional<Index> skipped_in_log_;  // the latest skipped command, until a snapshot has replaced it
  Instant next_try_{};                   // the earliest retry after a failure
  Instant lacks_space_until_{};          // the same, if the failure was a lack of space
  Instant leader_first_until_{};         // until then the store is reserved for a snapshot from the leader
  Index policy_asked_at_;                // the applier's position when the policy was last asked
  Instant ask_policy_again_{};           // at the same position
  WallTime first_log_time_{};            // since the start; the age counts from here until there is a snapshot
  std::optional<Index> due_after_;       // the policy has asked for a successor to this snapshot, which has not begun
  bool found_busy_ = false;
  bool is_closing_ = false;
  bool has_given_way_ = false;  // since the last snapshot
  Instant next_space_report_{};
  std::optional<std::uint64_t> warned_at_bytes_;
};

}  // namespace keel
