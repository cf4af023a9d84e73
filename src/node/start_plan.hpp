// Decides whether a node starts with its log, its snapshots and its state machine, and from what. These functions are
// pure: start.cpp gathers the facts, and carries out the plan.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/jobs.hpp"
#include "node/storage/repair.hpp"

namespace keel {

// The state that a machine has kept over a restart.
struct KeptFiles {
  std::uint64_t history = 0;     // StateMachine::applied_history
  bool can_be_replaced = false;  // by a snapshot; asked only at a join, because asking may copy the state
};

// An error stands for an exception of the machine.
struct FoundMachine {
  Index applied;
  MachineStack stack = {};
  Result<std::uint32_t> version = 1;
  Result<std::optional<KeptFiles>> files = {};
};

struct NodeFacts {
  const Genesis* genesis = nullptr;  // null unless this is meant to be the first start
  bool is_told_to_join = false;
  FoundLog log = {};

  // Only `plan_start` needs the following.
  bool log_can_replace = false;
  bool has_snapshot_store = false;
  bool has_gate = false;
  FoundSnapshots snapshots = {};
  Result<FoundMachine> machine = {};
  bool is_of_replay = false;  // this start replays a recovered log, or follows that replay with the same machine
  Instant now = {};
};

struct StartPlan {
  Raft raft;
  FoundAtStart found;

  // Where the state comes from. If none of these is set, the log alone continues it.
  std::optional<SnapshotInfo> to_install = {};
  std::optional<LogBase> reached = {};   // the machine keeps its state, and the node rebuilds its own from here
  Index in_reserve = {};                 // a snapshot that is newer than the state that the machine keeps
  std::optional<Error> lost_state = {};  // why a peer must send a snapshot

  // What to repair, remove or report.
  std::vector<Index> damaged_entries = {};
  std::optional<Error> log_damage = {};
  std::optional<TornTail> torn_tail = {};
  std::vector<Index> orphan_snapshots = {};
  std::vector<std::string> damaged_snapshots = {};
};

// Judges the log alone, and returns the notes to start with. This comes before the snapshot store and the machine are
// called, because a caller that gets `not_found` bootstraps with the same machine.
[[nodiscard]] Result<Notes> admit_log(const NodeFacts& facts, const NodeOptions& options);
// `notes` are those from `admit_log`.
[[nodiscard]] Result<StartPlan> plan_start(NodeFacts facts, Notes notes, const NodeOptions& options);

}  // namespace keel
