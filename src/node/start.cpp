// Opens the stores, decides whether the node can run with what they hold, and starts it.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/wire/frame.hpp"
#include "node/impl.hpp"
#include "node/state/old_log_store.hpp"
#include "node/storage/repair.hpp"

namespace keel {
namespace {

// Makes the seed different at each start, even if the caller's is not. Numbers drawn from it distinguish replies to
// this start's requests from replies to those of earlier starts. The count of starts is not enough, since it begins
// again in an empty directory.
Seed seed_of_start(const RaftOptions& options, const Notes& notes, const Executor& executor) {
  const auto count = [](auto moment) { return static_cast<std::uint64_t>(moment.time_since_epoch().count()); };
  std::uint64_t seed = options.seed.drawn;
  for (const std::uint64_t part :
       {options.id.value(), std::uint64_t{notes.starts}, count(executor.now()), count(executor.wall_now())}) {
    seed = Random(seed ^ part).next();
  }
  return seed;
}

Result<void> validate(const NodeOptions& options) {
  const auto at_least_one = [](const char* field, std::size_t value) -> Result<void> {
    if (value > 0) return {};
    return fail(ErrorCode::invalid, fmt::format("{} is 0; it must be 1 or more", field));
  };
  const auto at_most = [](const char* field, std::size_t value, std::size_t most) -> Result<void> {
    if (value <= most) return {};
    return fail(ErrorCode::invalid, fmt::format("{} is {}; it must be {} or less", field, value, most));
  };
  for (const auto& good :
       {at_least_one("max_waiting_commands", options.max_waiting_commands),
        at_least_one("max_forwarded_bytes", options.max_forwarded_bytes),
        at_least_one("max_waiting_reads", options.max_waiting_reads),
        at_least_one("max_apply_bytes", options.max_apply_bytes),
        at_least_one("max_apply_entries", options.max_apply_entries),
        at_most("raft.max_entry_bytes", options.raft.max_entry_bytes, wire::max_payload_bytes),
        at_most("raft.max_append_bytes", options.raft.max_append_bytes, wire::max_payload_bytes / 2)}) {
    if (!good) return good;
  }
  if (options.max_machine_stall < Duration())
    return fail(ErrorCode::invalid, "max_machine_stall is negative; it must be a time, or 0 for no limit");
  return {};
}

// Whether the notes are from a join that was interrupted. A joining node writes its notes before its first entry, and
// records how far it must catch up before it answers a leader.
bool is_of_interrupted_join(ByteView stored_notes) {
  const auto notes = decode_notes(stored_notes);
  return notes && notes->joining && notes->acknowledged == unknown_end && notes->founding == 0;
}

// A voter is bootstrapped exactly once, and never runs without its log afterwards.
Result<void> check_bootstrap(bool first, const FoundLog& found) {
  if (found.damage) return first ? Result<void>(std::unexpected(*found.damage)) : Result<void>();
  const Recovered& recovered = found.recovered;
  const bool empty = recovered.last == Index(0);
  const bool voted = recovered.hard_state.term > Term(1) || recovered.hard_state.vote != nobody;
  if (first && (!empty || voted)) {
    return fail(ErrorCode::exists,
                fmt::format("this log already has {}: bootstrap a node only once; start it without bootstrapping, "
                            "or give it an empty data directory",
                            empty ? "a vote" : "entries"));
  }
  if (empty && !recovered.notes.empty() && (voted || !is_of_interrupted_join(recovered.notes))) {
    return fail(
        ErrorCode::corrupt,
        "the log is missing, but this node has been a member of its cluster: restore the log; a node without its "
        "log must not vote (docs/guide/troubleshooting.md)");
  }
  if (!first && empty) {
    return fail(ErrorCode::not_found,
                "the log is empty: this node has not been bootstrapped and belongs to no cluster yet");
  }
  return {};
}

// Reads the node's notes about itself and its peers. They may only be missing if its very first start ended before they
// were written.
Result<Notes> read_notes(const NodeOptions& options, const Recovered& recovered, const LogStore& log) {
  if (recovered.notes.empty() && recovered.last > Index() && is_store_of_first_release(log)) {
    Notes notes;
    notes.incarnation = directory_without_notes;
    return notes;
  }
  const bool first_start = recovered.last <= Index(1) && recovered.hard_state.vote == nobody;
  if (recovered.notes.empty() && first_start) return Notes{};
  if (recovered.notes.empty()) {
    return fail(ErrorCode::corrupt,
                "the log store returned a log but not this node's notes (WriteBatch::notes), and must keep "
                "both; treat this node's data as lost (docs/guide/troubleshooting.md)");
  }
  auto notes = decode_notes(recovered.notes);
  if (notes && notes->outdated) {
    return fail(
        ErrorCode::wrong_incarnation,
        "this is an older copy of the node's data directory: its later votes and acknowledged entries are missing; see "
        "'A node that lost its directory' in docs/guide/troubleshooting.md");
  }
  if (notes) {
    for (const NodeId peer : options.forget)
      notes->peers.erase(peer);
    for (const NodeId peer : recovered.forget)
      notes->peers.erase(peer);
  }
  return notes;
}

// Calls one of the pilot's parts during the start. An exception makes the start fail.
template <class T, class Call>
Result<T> call_part(std::string_view part, std::string_view when, Call call) {
  try {
    return call();
  } catch (const std::exception& e) {
    return fail(ErrorCode::failed, fmt::format("{} threw {}: {}", part, when, e.what()));
  } catch (...) {
    return fail(ErrorCode::failed, fmt::format("{} threw {}", part, when));
  }
}

Result<std::uint32_t> version_of(const StateMachine& machine) {
  auto version = call_part<std::uint32_t>("the state machine", "when asked for its version",
                                          [&] { return machine.machine_version(); });
  if (version == 0u) return fail(ErrorCode::invalid, "the state machine's machine_version is 0; it must be 1 or more");
  return version;
}

// Whether the last entry that the state machine has applied fits the log.
Result<void> check_applied(Index applied, const Recovered& log) {
  const Index end = std::max(log.last, log.acknowledged.index);
  if (applied > end && !log.doubt) {
    return fail(ErrorCode::invalid,
                fmt::format("the state machine has applied entry {} but the log ends at entry {}: they do not belong "
                            "together, or the log was lost; start with the log that this state was built from, or with "
                            "an empty state machine",
                            applied.value(), end.value()));
  }
  return {};
}

Result<FoundSnapshots> open_snapshots(SnapshotStore* store) {
  if (store == nullptr) return {};
  return call_part<FoundSnapshots>("the snapshot store", "when opened", [&] { return store->open(); });
}

// Removes from the list the snapshots that this log does not continue from, and returns their indexes. They belong to a
// log that was replaced, or were never installed.
std::vector<Index> take_orphan_snapshots(std::vector<SnapshotInfo>& snapshots, const Log& log) {
  std::vector<Index> useless;
  std::erase_if(snapshots, [&](const SnapshotInfo& each) {
    if (!log.has(each.base.position)) useless.push_back(each.base.position.index);
    return !log.has(each.base.position);
  });
  return useless;
}

// Why the state machine's state cannot be restored; nothing if it can.
std::optional<Error> check_restorable(Index applied, Index base, const FoundSnapshots& found) {
  if (applied >= base || base <= Index(1) || !found.snapshots.empty()) return std::nullopt;
  return Error{ErrorCode::compacted,
               fmt::format("the state machine has applied entry {} but the log starts after entry {}, and there is no "
                           "snapshot of the entries before{}{}",
                           applied.value(), base.value(), found.damaged.empty() ? "" : ": ",
                           found.damaged.empty() ? "" : found.damaged.back())};
}

// Whether the state machine keeps its state and continues from the log. A newer snapshot is no reason to replace the
// state: the snapshot may be damaged, and the entries in between are in the log, and are often not even commands.
bool log_continues(Index applied, Index base) { return applied > Index(0) && applied >= base; }

// For a machine that keeps its state: the snapshot from which the node rebuilds its own state. Null: from the log's
// base. Release 0.3 has saved some snapshots without a time.
const SnapshotInfo* snapshot_before(Index applied, const std::vector<SnapshotInfo>& snapshots) {
  const auto found = std::find_if(snapshots.rbegin(), snapshots.rend(), [applied](const SnapshotInfo& each) {
    return each.base.position.index <= applied && each.base.time != WallTime();
  });
  return found == snapshots.rend() ? nullptr : &*found;
}

Index last_known(Index applied, Index base, const std::vector<SnapshotInfo>& snapshots) {
  if (!log_continues(applied, base))
    return std::max(applied, snapshots.empty() ? Index() : snapshots.back().base.position.index);
  const SnapshotInfo* const snapshot = snapshot_before(applied, snapshots);
  return snapshot == nullptr ? std::max(base, Index(1)) : snapshot->base.position.index;
}

void choose_state(Jobs& jobs, Index applied) {
  const bool is_behind = jobs.snapshot_set.newest() > applied;
  if (!log_continues(applied, jobs.node.raft().log().base().index)) {
    if (is_behind) jobs.restorer.install(jobs.snapshot_set.stored().back());
    return;
  }
  if (const SnapshotInfo* snapshot = snapshot_before(applied, jobs.snapshot_set.stored()))
    jobs.state.reached(snapshot->base);
  if (is_behind) jobs.restorer.keep_in_reserve(jobs.snapshot_set.newest());
}

// Returns an error if the loading of a snapshot did not finish, and that snapshot is gone. A sole member is exempt: it
// never removes a snapshot that it has failed to load, so the operator has removed it, and knows the machine's files.
std::optional<Error> check_reload_ended(Notes& notes, Index applied, const FoundSnapshots& found, bool has_help) {
  const bool was_removed = !has_help && found.snapshots.empty() && found.damaged.empty();
  if (applied > Index(0) || was_removed) notes.stack.is_reloading = false;
  if (!notes.stack.is_reloading || !found.snapshots.empty()) return std::nullopt;
  return Error{ErrorCode::corrupt, "the state machine may hold a part of a snapshot that is gone"};
}

// Whether the entries in the log are those that the machine has applied at their indexes. A log that has lost its end may
// have entries again that a later leader had replaced. A database loses log and state together.
bool has_applied_this_log(const Raft& raft, bool has_database) {
  return has_database || raft.log().last().term == raft.term() || (!raft.doubt() && !raft.lacks_entries());
}

Result<Raft> make_raft(const RaftOptions& options, const Genesis* genesis, bool joins, const FoundLog& found,
                       Instant now) {
  if (genesis != nullptr) return joins ? Raft::join(options, *genesis, now) : Raft::bootstrap(options, *genesis, now);
  auto raft = Raft::make(options, found.recovered, now);
  if (!raft) return raft;
  if (found.new_base) raft->install(*found.new_base);
  if (raft->genesis() == nullptr) {
    return std::unexpected(
        unrecoverable_error({ErrorCode::corrupt, "the log does not start with a cluster's first entry"}));
  }
  return raft;
}

}  // namespace

Result<std::unique_ptr<Node>> Node::start(const NodeOptions& options, Pilot pilot, Executor& executor) {
  return open({}, options, pilot, executor);
}

Result<std::unique_ptr<Node>> Node::bootstrap(const Genesis& genesis, const NodeOptions& options, Pilot pilot,
                                              Executor& executor) {
  return open({&genesis}, options, pilot, executor);
}

Result<std::unique_ptr<Node>> Node::join(const Genesis& genesis, const NodeOptions& options, Pilot pilot,
                                         Executor& executor) {
  return open({&genesis, true}, options, pilot, executor);
}

Result<std::unique_ptr<Node>> Node::open(FirstStart first, const NodeOptions& options, Pilot pilot,
                                         Executor& executor) {
  KEEL_TRY(validate(options));
  const auto timed = std::make_shared<TimerMachine>(pilot.machine, pilot.timers);
  StateMachine& machine = *timed;
  auto found = call_part<FoundLog>("the log store", "when opened", [&] { return open_log(pilot.log); });
  if (!found) return std::unexpected(found.error());

  const auto refuse = [&](const Error& why) -> Result<std::unique_ptr<Node>> {
    machine.use_node_executor(nullptr);
    pilot.log.close();
    if (pilot.snapshots != nullptr) pilot.snapshots->close();
    return std::unexpected(why);
  };
  if (auto good = check_bootstrap(first.genesis != nullptr, *found); !good) return refuse(good.error());
  auto notes = read_notes(options, found->recovered, pilot.log);
  if (!notes) return refuse(notes.error());
  if (options.start == Start::new_cluster && notes->acknowledged == unknown_end) {  // the operator overrules the wait
    notes->joining = false;
    notes->acknowledged = {};
  }
  first.joins = first.joins || (first.genesis != nullptr && notes->joining);
  auto snapshots = open_snapshots(pilot.snapshots);
  if (!snapshots) return refuse(snapshots.error());
  if (auto left = give_up_damaged(*found, snapshots->snapshots, *notes); !left) return refuse(left.error());
  auto applied = call_part<Index>("the state machine", "when asked for its last applied entry", [&] {
    machine.use_node_executor(&executor);
    return machine.applied();
  });
  if (!applied) return refuse(applied.error());
  if (auto good = apply_recovery_state(*found, *notes, options.raft.id, *applied); !good) return refuse(good.error());
  LogPosition& acknowledged = found->recovered.acknowledged;

  const std::vector<Index> damaged = pilot.log.can_replace() ? take_replaceable(*found) : std::vector<Index>();

  NodeOptions own = options;
  if (pilot.gate != nullptr) own.raft.peers_hold_appends = true;
  own.forget.insert(own.forget.end(), found->recovered.forget.begin(), found->recovered.forget.end());
  if (options.min_room != NodeOptions{.raft = {.seed = 0}}.min_room) own.min_free_bytes = options.min_room;
  own.raft.seed = seed_of_start(options.raft, *notes, executor);
  auto raft = make_raft(own.raft, first.genesis, first.joins, *found, executor.now());
  if (!raft) return refuse(raft.error());
  if (auto good = check_own_format(*raft->configurations().current(), options); !good) return refuse(good.error());
  const auto version = version_of(machine);
  if (!version) return refuse(version.error());
  if (auto good = check_own_version(*raft->configurations().current(), *version); !good) return refuse(good.error());
  if (first.joins) notes->joining = true;
  if (first.joins) acknowledged = unknown_end;
  if (raft->lacks_entries()) notes->acknowledged = acknowledged;
  const Payload first_entry = encode(*raft->genesis());
  notes->genesis.assign(as_text(first_entry.bytes()));
  notes->recovery_state = recovery_state_of(*raft, notes->recovery_state, !notes->peers.empty());
  raft->limit_promises(
      notes->recovery_state.longest_promise.value_or(Duration()));  // nothing is sent before the notes are durable
  if (!notes->recovery_state.distrusts_machine && *applied > notes->recovery_state.distrusted_index) {
    if (auto good = check_applied(*applied, found->recovered); !good) return refuse(good.error());
  }
  const std::vector<Index> useless = take_orphan_snapshots(snapshots->snapshots, raft->log());
  // If the pilot brings timers, this start is a replay or follows one, and the record is of the same machine.
  if (pilot.timers == nullptr) {
    if (auto good = check_stack(notes->stack, timed->stack(), !snapshots->snapshots.empty()); !good)
      return refuse(good.error());
  }
  const Index newest = snapshots->snapshots.empty() ? Index() : snapshots->snapshots.back().base.position.index;
  const auto judged = call_part<void>("the state machine", "when asked for its history", [&] {
    return judge_machine_history(
        {machine, *applied, *raft->configurations().current(), newest, pilot.snapshots != nullptr, first.joins,
         found->is_shortened && timed->stack().has_database},
        *notes);
  });
  if (!judged) return refuse(judged.error());
  if (notes->recovery_state.distrusts_machine) *applied = Index();
  std::optional<Error> lost_state = check_restorable(*applied, raft->log().base().index, *snapshots);
  if (notes->recovery_state.distrusts_machine && newest == Index()) lost_state = distrusted_machine_error();
  if (!lost_state)
    lost_state = check_reload_ended(*notes, *applied, *snapshots, !is_alone(*raft) && pilot.snapshots != nullptr);
  if (lost_state && (is_alone(*raft) || pilot.snapshots == nullptr))
    return refuse(lost_state->code == ErrorCode::wrong_cluster ? *lost_state : unrecoverable_error(*lost_state));

  raft->protect_applied(
      std::max(newest, has_applied_this_log(*raft, timed->stack().has_database) ? *applied : Index()));
  const Index known = last_known(*applied, raft->log().base().index, snapshots->snapshots);
  auto impl = std::make_shared<Impl>(
      std::move(own), Pilot{pilot.transport, pilot.log, machine, pilot.snapshots, pilot.observer, pilot.gate}, executor,
      std::move(*raft),
      FoundAtStart{.notes = std::move(*notes),
                   .snapshots = std::move(snapshots->snapshots),
                   .applied = *applied,
                   .log_time = found->new_base ? found->new_base->time : found->recovered.base.time,
                   .machine_version = *version,
                   .timed = timed,
                   .known = known});
  Jobs& jobs = impl->jobs();
  choose_state(jobs, *applied);
  jobs.machine_feed.start(known);
  std::unique_ptr<Node> node(new Node(std::move(impl)));
  const auto begun =
      call_part<void>("the log store, the gate or the transport", "when the node started", [&]() -> Result<void> {
        if (auto opened = jobs.gate.start(jobs.exchange, jobs.snapshot_set.newest()); !opened) return opened;
        node->impl_->begin();
        if (found->recovered.torn_tail) node->impl_->record(LogTailCut{*found->recovered.torn_tail});
        jobs.repair.start(damaged, found->damage ? found->damage : found->corrected);
        if (lost_state) jobs.restorer.lose_state(*lost_state);
        for (std::string& what : snapshots->damaged)
          node->impl_->record(SnapshotFailed{{ErrorCode::corrupt, std::move(what)}});
        for (const Index index : useless)
          jobs.snapshot_set.drop(index);
        pilot.transport.attach(options.raft.group, *node);
        return {};
      });
  if (!begun) return std::unexpected(begun.error());
  return node;
}

Node::Impl::Impl(NodeOptions options, Pilot pilot, Executor& executor, Raft raft, FoundAtStart found)
    : Runtime(std::move(options), executor, std::move(raft)), jobs_(*this, pilot, std::move(found)) {}

void Node::Impl::begin() {
  if (jobs_.pilot.observer != nullptr) events().add(*jobs_.pilot.observer);
  raft().want_events(events().wanted() | handled_events);
  const Log& log = raft().log();
  record(NodeStarted{raft().term(), log.last().index});
  if (jobs_.metadata.notes().incarnation == directory_without_notes)
    record(OptionsWarning{std::string(without_notes_advice)});
  jobs_.state.start();
  jobs_.output.follow_settings();
  jobs_.eligibility.start();
  jobs_.membership.start();
  jobs_.clock.start(jobs_.pilot.log, {log.first(), log.stable()}, jobs_.state.log_time(), alive());
  // A joining node writes its notes first. Otherwise a power cut could leave only the first entry, and the node would
  // look like a founder.
  if (log.stable() == Index(0) && jobs_.metadata.notes().joining) jobs_.metadata.write();
  // Start writing a new log's first entry before any message can ask this node for a vote or an acknowledgement.
  if (log.stable() == Index(0)) guard([this] { do_work(); });
  jobs_.founding.recall(jobs_.snapshot_set.newest());
  jobs_.scrubber.start();
  jobs_.identity.introduce();
  wake();
}

}  // namespace keel
