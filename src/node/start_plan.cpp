// Why a node refuses what its stores have opened. In each function the first rule that applies decides.
//
// Before this, each store refuses files of another cluster or node (`wrong_cluster`), and a Replica that does not join
// refuses a directory with signs of data but no log. server/group/directory_plan.hpp lists all those steps in order.
#include "node/start_plan.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/port/machine_schema.hpp"
#include "node/identity/founding_number.hpp"
#include "runtime/machine/schema.hpp"
#include "runtime/machine/session_table.hpp"

namespace keel {
namespace {
namespace refusal {

constexpr auto used_log =
    "this log already has {}: bootstrap a node only once; start it without bootstrapping, or give it an empty data "
    "directory";
constexpr auto missing_log =
    "the log is missing, but this node has been a member of its cluster: restore the log; a node without its log must "
    "not vote (docs/guide/troubleshooting.md)";
constexpr auto empty_log = "the log is empty: this node has not been bootstrapped and belongs to no cluster yet";
constexpr auto missing_notes =
    "the log store returned a log but not this node's notes (WriteBatch::notes), and must keep both";
constexpr auto older_copy =
    "this is an older copy of the node's data directory: its later votes and acknowledged entries are missing; see "
    "'A node that lost its directory' in docs/guide/troubleshooting.md";
constexpr auto missing_genesis = "the log does not start with a cluster's first entry";
constexpr auto version_zero = "the state machine's machine_version is 0; it must be 1 or more";
constexpr auto machine_ahead =
    "the state machine has applied entry {} but the log ends at entry {}: they do not belong together, or the log was "
    "lost; start with the log that this state was built from, or with an empty state machine";
constexpr auto files_at_join =
    "the data directory is new, but the state machine has applied entry {}: its files may be from before a restore or "
    "recovery, and it has no snapshots to replace them. Move its files aside, and start again";
constexpr auto foreign_files =
    "the state machine has applied entry {} of the history {:016x}, but the log is of the history {:016x}: one of them "
    "is from before a restore or recovery. Start with the files that belong to this log, or move the state machine's "
    "files aside";
constexpr auto distrusted_files =
    "the state machine's files are older than this data directory, and may be damaged or from before a restore or "
    "recovery; if it has no snapshots to replace them, move its files aside and start again";
constexpr auto machine_behind =
    "the state machine has applied entry {} but the log starts after entry {}, and there is no snapshot of the entries "
    "before{}";
constexpr auto half_loaded = "the state machine may hold a part of a snapshot that is gone";

}  // namespace refusal

std::unexpected<Error> refuse_as_lost(Error why) { return std::unexpected(unrecoverable_error(std::move(why))); }

Index newest_of(const std::vector<SnapshotInfo>& snapshots) {
  return snapshots.empty() ? Index() : snapshots.back().base.position.index;
}

// Whether the notes are from a join that was interrupted. A joining node writes its notes before its first entry, and
// records how far it must catch up before it answers a leader.
bool is_of_interrupted_join(const Result<Notes>& notes) {
  return notes && notes->joining && notes->acknowledged == unknown_end && notes->founding == 0;
}

Result<Raft> make_raft(const NodeFacts& facts, bool joins, const RaftOptions& options) {
  if (joins) return Raft::join(options, *facts.genesis, facts.now);
  if (facts.genesis != nullptr) return Raft::bootstrap(options, *facts.genesis, facts.now);
  auto raft = Raft::make(options, facts.log.recovered, facts.now);
  if (raft && facts.log.new_base) raft->install(*facts.log.new_base);
  return raft;
}

// Removes from the list the snapshots that this log does not continue from, and returns their indexes. They belong to a
// log that was replaced, or were never installed.
std::vector<Index> take_orphan_snapshots(std::vector<SnapshotInfo>& snapshots, const Log& log) {
  std::vector<Index> orphans;
  std::erase_if(snapshots, [&](const SnapshotInfo& each) {
    if (!log.has(each.base.position)) orphans.push_back(each.base.position.index);
    return !log.has(each.base.position);
  });
  return orphans;
}

// A machine that stores Keel's values has the number of its history among them, once it has applied a command after its
// last restore. A group's machine also gets batches without commands, and a database need not store that number.
bool has_lost_sessions(const FoundMachine& machine, const StartPlan& plan) {
  const SessionTable* const sessions = machine.stack.sessions;
  if (sessions == nullptr || sessions->is_in_use() || machine.stack.has_database) return false;
  const Index restored = std::max(newest_of(plan.found.snapshots), plan.raft.log().base().index);
  if (machine.applied <= restored || plan.raft.options().group != GroupId()) return false;
  return machine.files && (!*machine.files || (*machine.files)->history == 0);
}

// Whether this program and its state machine fit the log.
Result<void> check_program(const NodeFacts& facts, const StartPlan& plan, const NodeOptions& options) {
  const Configuration& cluster = *plan.raft.configurations().current();
  const Recovered& log = facts.log.recovered;
  const FoundMachine& machine = *facts.machine;
  const RecoveryState& recorded = plan.found.notes.recovery_state;
  const Index end = std::max(log.last, log.acknowledged.index);
  const bool is_trusted = !recorded.distrusts_machine && machine.applied > recorded.distrusted_index;
  // A log that may have lost its end gets those entries back from its peers.
  const bool is_ahead = is_trusted && machine.applied > end && !log.doubt;
  const StackRecord before = facts.is_of_replay ? StackRecord() : plan.found.notes.stack;

  KEEL_TRY(check_own_format(cluster, options));
  KEEL_TRY(check_own_gate(cluster, facts.has_gate));
  KEEL_ASSIGN(const auto version, machine.version);
  if (version == 0) return fail(ErrorCode::invalid, refusal::version_zero);
  if (machine.stack.schema != nullptr)
    KEEL_TRY(SchemaComparison(machine.stack.schema->describe(), cluster.schema, cluster.used_version()).check(version));
  KEEL_TRY(check_own_version(cluster, version));
  if (is_ahead)
    return fail(ErrorCode::invalid, fmt::format(refusal::machine_ahead, machine.applied.value(), end.value()));
  if (before.has_sessions && !machine.stack.has_sessions) return std::unexpected(missing_sessions_error());
  if (before.has_sessions && has_lost_sessions(machine, plan)) return std::unexpected(lost_sessions_error());
  if (before.has_used_timers && !machine.stack.offers_timers) return std::unexpected(missing_timers_error());
  return {};
}

// Below format level 3 a recovered cluster does not know its source, so the survivor's own files would be refused.
bool is_of_this_history(std::uint64_t stored, Index applied, const Configuration& cluster, const Notes& notes) {
  return cluster.format_level < format_with_histories || may_be_same_founding(stored, notes.founding) ||
         (stored == cluster.history.parent && applied <= cluster.history.taken_until);
}

enum class FilesVerdict : std::uint8_t {
  keep,
  replace,
  replace_as_old,  // also whenever a later start finds their index again, because a machine need not sync
};

// Keeps a machine's own files from bringing another history into this one. An index alone proves nothing: the files may
// be from before a recovery, where that index had another command.
Result<FilesVerdict> judge_files(const NodeFacts& facts, const StartPlan& plan, bool joins) {
  KEEL_ASSIGN(const auto files, facts.machine->files);
  if (!files) return FilesVerdict::keep;
  const Notes& notes = plan.found.notes;
  const Index applied = facts.machine->applied;
  const Index snapshot = newest_of(plan.found.snapshots);
  const bool is_just_restored = notes.starts == 0 && notes.founding != 0;
  const bool is_foreign = !is_of_this_history(files->history, applied, *plan.raft.configurations().current(), notes);
  const bool was_distrusted =
      notes.recovery_state.distrusts_machine || applied <= notes.recovery_state.distrusted_index;
  // Pages that a database has copied from the lost end of its journal may remain, with parts of later commands.
  const bool has_lost_journal = facts.log.is_shortened && facts.machine->stack.has_database;

  if (joins && files->can_be_replaced) return FilesVerdict::replace_as_old;
  if (joins) return fail(ErrorCode::wrong_cluster, fmt::format(refusal::files_at_join, applied.value()));
  if (is_just_restored && snapshot != Index()) return FilesVerdict::replace_as_old;
  if (is_foreign && snapshot > applied) return FilesVerdict::replace_as_old;
  if (was_distrusted) return FilesVerdict::replace;
  if (has_lost_journal && facts.has_snapshot_store) return FilesVerdict::replace;
  if (!is_foreign) return FilesVerdict::keep;
  return fail(ErrorCode::wrong_cluster,
              fmt::format(refusal::foreign_files, applied.value(), files->history, notes.founding));
}

// Sets `lost_state` if the node has nothing to build its state from, and refuses the start if no peer can help.
Result<void> plan_for_lost_state(const NodeFacts& facts, StartPlan& plan) {
  const Index applied = plan.found.applied;
  const Index base = plan.raft.log().base().index;
  const bool has_snapshot = !plan.found.snapshots.empty();
  const bool has_help = !is_alone(plan.raft) && facts.has_snapshot_store;
  const bool is_distrusted = plan.found.notes.recovery_state.distrusts_machine;
  // A sole member never removes a snapshot that it has failed to load. So the operator has, and knows the machine's files.
  const bool was_removed = !has_help && !has_snapshot && plan.damaged_snapshots.empty();
  const std::string damage = plan.damaged_snapshots.empty() ? "" : ": " + plan.damaged_snapshots.back();
  bool& is_reloading = plan.found.notes.stack.is_reloading;

  if (!has_snapshot && is_distrusted) {
    plan.lost_state = {ErrorCode::wrong_cluster, refusal::distrusted_files};
  } else if (!has_snapshot && applied < base && base > Index(1)) {
    plan.lost_state = {ErrorCode::compacted,
                       fmt::format(refusal::machine_behind, applied.value(), base.value(), damage)};
  } else if (applied > Index(0) || was_removed) {
    is_reloading = false;
  } else if (!has_snapshot && is_reloading) {
    plan.lost_state = {ErrorCode::corrupt, refusal::half_loaded};
  }
  if (!plan.lost_state || has_help) return {};
  return is_distrusted ? std::unexpected(*plan.lost_state) : refuse_as_lost(*plan.lost_state);
}

// A machine that the log continues keeps its state. A newer snapshot is no reason to replace the state: the snapshot may
// be damaged, and the entries in between are in the log, and are often not even commands.
void choose_state(StartPlan& plan) {
  const std::vector<SnapshotInfo>& snapshots = plan.found.snapshots;
  const Index applied = plan.found.applied;
  const Index base = plan.raft.log().base().index;
  const bool is_behind = newest_of(snapshots) > applied;
  if (applied == Index(0) || applied < base) {
    if (is_behind) plan.to_install = snapshots.back();
    return;
  }
  for (const SnapshotInfo& each : snapshots) {  // release 0.3 has saved some without a time
    if (each.base.position.index <= applied && each.base.time != WallTime()) plan.reached = each.base;
  }
  plan.found.known = plan.reached ? plan.reached->position.index : std::max(base, Index(1));
  if (is_behind) plan.in_reserve = newest_of(snapshots);
}

// Records in the notes what Raft starts with, and tells Raft its limits. Nothing is sent before the notes are durable.
void record_obligations(const NodeFacts& facts, StartPlan& plan) {
  Raft& raft = plan.raft;
  Notes& notes = plan.found.notes;
  if (raft.lacks_entries()) notes.acknowledged = facts.log.recovered.acknowledged;
  notes.genesis.assign(as_text(encode(*raft.genesis()).bytes()));
  notes.recovery_state = recovery_state_of(raft, notes.recovery_state, !notes.peers.empty());
  raft.limit_promises(notes.recovery_state.longest_promise.value_or(Duration()));
  // A log that has lost its end may have entries again that a later leader had replaced, and so not those that the
  // machine has applied. A database loses log and state together.
  const bool has_applied_this_log = facts.machine->stack.has_database || raft.log().last().term == raft.term() ||
                                    (!raft.doubt() && !raft.lacks_entries());
  raft.protect_applied(std::max(newest_of(plan.found.snapshots), has_applied_this_log ? plan.found.applied : Index()));
  if (notes.recovery_state.was_contradicted) raft.protect_applied(raft.log().last().index);
}

}  // namespace

// A voter is bootstrapped exactly once, and never runs without its log afterwards. `is_first` means Node::bootstrap or
// Node::join. A Replica calls those only without a log, so with Start::new_cluster and data it simply resumes.
Result<Notes> admit_log(const NodeFacts& facts, const NodeOptions& options) {
  const Recovered& log = facts.log.recovered;
  const bool is_first = facts.genesis != nullptr;
  const bool is_empty = log.last == Index() && !facts.log.damage;
  const bool has_voted = log.hard_state.term > Term(1) || log.hard_state.vote != nobody;
  Result<Notes> notes = log.notes.empty() ? Notes() : decode_notes(log.notes);
  const bool was_member = !log.notes.empty() && (has_voted || !is_of_interrupted_join(notes));
  // The very first start may have ended before the notes were written.
  const bool needs_notes = log.last > Index(1) || log.hard_state.vote != nobody;

  if (is_first && facts.log.damage) return std::unexpected(*facts.log.damage);
  if (is_first && !is_empty) return fail(ErrorCode::exists, fmt::format(refusal::used_log, "entries"));
  if (is_first && has_voted) return fail(ErrorCode::exists, fmt::format(refusal::used_log, "a vote"));
  if (is_empty && was_member) return fail(ErrorCode::corrupt, refusal::missing_log);
  if (is_empty && !is_first) return fail(ErrorCode::not_found, refusal::empty_log);
  if (needs_notes && log.notes.empty()) return refuse_as_lost({ErrorCode::corrupt, refusal::missing_notes});
  if (!notes) return notes;
  if (notes->outdated) return fail(ErrorCode::wrong_incarnation, refusal::older_copy);

  for (const NodeId peer : options.forget)
    notes->peers.erase(peer);
  const bool may_overrule =
      options.start == Start::new_cluster && (log.last > Index(1) || !options.internal.waits_for_server);
  if (may_overrule && notes->acknowledged == unknown_end) {  // the operator ends the wait
    notes->joining = false;
    notes->acknowledged = {};
  }
  if (facts.is_told_to_join) notes->joining = true;
  return notes;
}

Result<StartPlan> plan_start(NodeFacts facts, Notes notes, const NodeOptions& options) {
  FoundLog& log = facts.log;
  const bool joins = facts.genesis != nullptr && notes.joining;
  const bool is_unreadable = log.damage.has_value();
  give_up_damaged(log, facts.snapshots.snapshots, notes);
  if (is_unreadable && !log.new_base) return refuse_as_lost(*log.damage);  // neither a snapshot nor the genesis is left
  KEEL_ASSIGN(const auto machine, facts.machine);
  apply_recovery_state(log, notes, options.raft.id, machine.applied);
  if (log.damage && log.was_alone) return refuse_as_lost(*log.damage);
  if (joins) log.recovered.acknowledged = unknown_end;
  std::vector<Index> damaged = facts.log_can_replace ? take_replaceable(log) : std::vector<Index>();
  KEEL_ASSIGN(auto raft, make_raft(facts, joins, options.raft));
  if (raft.genesis() == nullptr) return refuse_as_lost({ErrorCode::corrupt, refusal::missing_genesis});

  StartPlan plan{.raft = std::move(raft),
                 .found = {.notes = std::move(notes),
                           .snapshots = std::move(facts.snapshots.snapshots),
                           .applied = machine.applied,
                           .log_time = log.new_base ? log.new_base->time : log.recovered.base.time},
                 .damaged_entries = std::move(damaged),
                 .log_damage = log.damage ? log.damage : log.corrected,
                 .torn_tail = log.recovered.torn_tail,
                 .damaged_snapshots = std::move(facts.snapshots.damaged)};
  plan.orphan_snapshots = take_orphan_snapshots(plan.found.snapshots, plan.raft.log());
  KEEL_TRY(check_program(facts, plan, options));
  plan.found.machine_version = *machine.version;

  RecoveryState& recorded = plan.found.notes.recovery_state;
  // A database that a release has changed may be the last copy: see EraWatch.
  if (machine.stack.records_results && machine.applied > Index() && machine.applied <= options.accept_results_up_to)
    recorded.may_differ = std::exchange(recorded.distrusts_machine, false) || recorded.may_differ;
  KEEL_ASSIGN(const auto files, judge_files(facts, plan, joins));
  recorded.distrusts_machine = files != FilesVerdict::keep;
  if (files == FilesVerdict::replace_as_old) recorded.distrusted_index = machine.applied;
  if (recorded.distrusts_machine) plan.found.applied = Index();

  KEEL_TRY(plan_for_lost_state(facts, plan));
  choose_state(plan);
  record_obligations(facts, plan);
  return plan;
}

}  // namespace keel
