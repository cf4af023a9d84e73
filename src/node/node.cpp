// Start, failure, stop and status of a node, and its public calls.
#include "keel/node/node.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "keel/base/assert.hpp"
#include "keel/wire/frame.hpp"
#include "node/impl.hpp"
#include "node/repair.hpp"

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
  return {};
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
  if (empty && !recovered.notes.empty()) {
    return fail(
        ErrorCode::corrupt,
        "the log is missing, but this node has been a member of its cluster: restore the log; a node without its "
        "log must not vote (docs/operating.md)");
  }
  if (!first && empty) {
    return fail(ErrorCode::not_found,
                "the log is empty: this node has not been bootstrapped and belongs to no cluster yet");
  }
  return {};
}

// Reads the node's notes about itself and its peers. They may only be missing if its very first start ended before they
// were written.
Result<Notes> read_notes(const NodeOptions& options, const Recovered& recovered) {
  const bool first_start = recovered.last <= Index(1) && recovered.hard_state.vote == nobody;
  if (recovered.notes.empty() && first_start) return Notes{};
  if (recovered.notes.empty()) {
    return fail(ErrorCode::corrupt,
                "the log store returned a log but not this node's notes (WriteBatch::notes), and must keep "
                "both; treat this node's data as lost (docs/operating.md)");
  }
  auto notes = decode_notes(recovered.notes);
  if (notes && notes->outdated) {
    return fail(
        ErrorCode::wrong_incarnation,
        "this is an older copy of the node's data directory: its later votes and acknowledged entries are missing; see "
        "'A node that lost its directory' in docs/operating.md");
  }
  if (notes) {
    for (const NodeId peer : options.forget)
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

// Removes those that this log does not continue from: they belong to a log that was replaced, or were never installed.
std::vector<Index> take_useless(std::vector<SnapshotInfo>& snapshots, const Log& log) {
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

Result<Raft> make_raft(const RaftOptions& options, const Genesis* genesis, bool joins, const FoundLog& found,
                       Instant now) {
  if (genesis != nullptr) return joins ? Raft::join(options, *genesis, now) : Raft::bootstrap(options, *genesis, now);
  auto raft = Raft::make(options, found.recovered, now);
  if (!raft) return raft;
  if (found.new_base) raft->install(*found.new_base);
  if (raft->genesis() == nullptr) {
    return std::unexpected(lost_for_good({ErrorCode::corrupt, "the log does not start with a cluster's first entry"}));
  }
  return raft;
}

}  // namespace

Node::Impl::Impl(const NodeOptions& node_options, Pilot pilot_parts, Executor& loop, Raft core, Notes notes,
                 Index machine_applied, std::uint32_t version)
    : options(node_options),
      pilot(pilot_parts),
      executor(loop),
      raft(std::move(core)),
      cluster(raft.genesis()->cluster_id()),
      term_at_start(raft.term()),
      peers(cluster, std::move(notes), options.raft.seed.drawn, options.forget),
      started_at(loop.now()),
      events(loop),
      outbox(pilot.transport),
      clock(loop, options.raft.id, options.let_time_go_back),
      forwards(options.raft.seed.drawn, options.raft.election_timeout),
      forwarded_changes(options.raft.seed.drawn, options.raft.election_timeout),
      applier(pilot.log, pilot.machine,
              {options.max_apply_bytes, options.before_command ? 1 : options.max_apply_entries},
              raft.log().base().index, machine_applied, *this),
      transfers(2 * options.raft.election_timeout),
      contacts(options.contacts),
      machine_version(version),
      reports(options.raft.seed.drawn),
      digester(pilot.machine, loop, [this](const DigestAt& digest) { digest_finished(digest); }),
      check_schedule(options.check_interval, loop.now()),
      state_restored_at(machine_applied),
      last_index_at_start(raft.log().last().index),
      last_issued(raft.log().last()),
      reported_applied(raft.log().base().index) {}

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
  if (auto good = validate(options); !good) return std::unexpected(good.error());
  auto found = call_part<FoundLog>("the log store", "when opened", [&] { return open_log(pilot.log); });
  if (!found) return std::unexpected(found.error());

  const auto refuse = [&](const Error& why) -> Result<std::unique_ptr<Node>> {
    pilot.log.close();
    if (pilot.snapshots != nullptr) pilot.snapshots->close();
    return std::unexpected(why);
  };
  if (auto good = check_bootstrap(first.genesis != nullptr, *found); !good) return refuse(good.error());
  auto notes = read_notes(options, found->recovered);
  if (!notes) return refuse(notes.error());
  if (options.start == Start::new_cluster && notes->acknowledged == unknown_end) {  // the operator overrules the wait
    notes->joining = false;
    notes->acknowledged = {};
  }
  auto snapshots = open_snapshots(pilot.snapshots);
  if (!snapshots) return refuse(snapshots.error());
  if (auto left = give_up_damaged(*found, snapshots->snapshots, *notes); !left) return refuse(left.error());
  const auto applied = call_part<Index>("the state machine", "when asked for its last applied entry",
                                        [&] { return pilot.machine.applied(); });
  if (!applied) return refuse(applied.error());
  if (auto good = recall_pledges(*found, *notes, options.raft.id, *applied); !good) return refuse(good.error());
  LogPosition& acknowledged = found->recovered.acknowledged;

  const std::vector<Index> damaged = pilot.log.can_replace() ? take_replaceable(*found) : std::vector<Index>();

  NodeOptions own = options;
  if (pilot.gate != nullptr) own.raft.peers_hold_appends = true;
  own.raft.seed = seed_of_start(options.raft, *notes, executor);
  auto raft = make_raft(own.raft, first.genesis, first.joins, *found, executor.now());
  if (!raft) return refuse(raft.error());
  if (auto good = check_own_format(*raft->configurations().current(), options); !good) return refuse(good.error());
  const auto version = version_of(pilot.machine);
  if (!version) return refuse(version.error());
  if (auto good = check_own_version(*raft->configurations().current(), *version); !good) return refuse(good.error());
  if (first.joins) notes->joining = true;
  if (first.joins) acknowledged = unknown_end;
  if (raft->lacks_entries()) notes->acknowledged = acknowledged;
  const Payload first_entry = encode(*raft->genesis());
  notes->genesis.assign(reinterpret_cast<const char*>(first_entry.bytes().data()), first_entry.size());
  notes->pledges = pledges_of(*raft, notes->pledges, !notes->peers.empty());
  raft->limit_promises(
      notes->pledges.longest_promise.value_or(Duration()));  // nothing is sent before the notes are durable
  if (auto good = check_applied(*applied, found->recovered); !good) return refuse(good.error());
  const std::vector<Index> useless = take_useless(snapshots->snapshots, raft->log());
  const std::optional<Error> lost_state = check_restorable(*applied, raft->log().base().index, *snapshots);
  if (lost_state && (is_alone(*raft) || pilot.snapshots == nullptr)) return refuse(lost_for_good(*lost_state));

  auto impl = std::make_shared<Impl>(own, pilot, executor, std::move(*raft), std::move(*notes), *applied, *version);
  impl->snapshots.stored = std::move(snapshots->snapshots);
  impl->last_command_time = found->new_base ? found->new_base->time : found->recovered.base.time;
  if (impl->snapshots.newest() > *applied) impl->install(impl->snapshots.stored.back());
  std::unique_ptr<Node> node(new Node(std::move(impl)));
  const auto begun =
      call_part<void>("the log store, the gate or the transport", "when the node started", [&]() -> Result<void> {
        if (auto opened = node->impl_->open_gate(); !opened) return opened;
        node->impl_->begin();
        if (found->recovered.torn_tail) node->impl_->events.record(LogTailCut{*found->recovered.torn_tail});
        for (const Index index : damaged)
          node->impl_->entry_repair.add(index, *found->damage);
        node->impl_->raft.suspend_campaigns(!damaged.empty());
        node->impl_->begin_repair(found->damage ? found->damage : found->corrected);
        if (lost_state) node->impl_->lose_state(*lost_state);
        for (std::string& what : snapshots->damaged)
          node->impl_->events.record(SnapshotFailed{{ErrorCode::corrupt, std::move(what)}});
        for (const Index index : useless)
          node->impl_->drop_snapshot(index);
        pilot.transport.attach(node->impl_->options.raft.group, *node);
        return {};
      });
  if (!begun) return std::unexpected(begun.error());
  return node;
}

Node::Node(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
Node::~Node() { impl_->stop(); }

void Node::Impl::begin() {
  if (pilot.observer != nullptr) events.add(*pilot.observer);
  raft.want_events(events.wanted() | handled_events);
  events.record(NodeStarted{raft.term(), raft.log().last().index});
  if (differs()) {
    events.record(StatesDiffer{peers.notes().differs_at, options.raft.id, true});
    stop_applying(why_machine_stopped());
  }
  follow_settings();
  choose_start();
  began_joining = peers.notes().joining;
  was_member = raft.is_member() && !peers.notes().joining;
  clock.start(pilot.log, {raft.log().first(), raft.log().stable()}, last_command_time, alive());
  // Start writing a new log's first entry before any message can ask this node for a vote or an acknowledgement.
  if (raft.log().stable() == Index(0)) guard([this] { do_work(); });
  recall_founding();
  start_scrubbing();
  introduce();
  wake();
}

// From here on nothing is written, sent or applied. Commands that are in no log were not appended; the outcome of all
// others is unknown.
void Node::Impl::fail_node(const Error& why, ErrorCode waiting) {
  if (!runs()) return;
  state = NodeState::failed;
  failure = why;
  events.record(NodeFailed{why});
  outbox.close();
  applier.stop();
  digester.stop();
  founding_queue.release();  // each command is refused now
  queued_forwards.clear();
  executor.cancel(timer);
  timer = TimerId();
  close_gate({ErrorCode::stopping, "this node failed before the command was appended: " + why.message});
  commands.end_all(last_issued,
                   {ErrorCode::stopping, "this node failed before the command was appended: " + why.message},
                   {waiting, "this node failed; the command may still apply: " + why.message}, completions);
  forwards.end_all({waiting, "this node failed; the command may still apply: " + why.message}, completions);
  reads.end_all({ErrorCode::failed, "this node has failed: " + why.message}, completions);
  transfers.end_all({ErrorCode::failed, "this node has failed: " + why.message}, completions);
  forwarded_changes.end_all({ErrorCode::failed, "this node has failed: " + why.message}, completions);
  end_members_changes({ErrorCode::failed, "this node has failed: " + why.message});
  verifiers.end_all({ErrorCode::failed, "this node has failed: " + why.message}, completions);
  snapshots.end_all({ErrorCode::failed, "this node has failed: " + why.message}, completions);
}

void Node::Impl::stop() {
  if (state == NodeState::stopping || state == NodeState::stopped) return;
  state = NodeState::stopping;  // set first, because the calls below may call `stop` again
  call_at_stop([this] { outbox.flush(); });
  outbox.close();
  applier.stop();
  digester.stop();
  founding_queue.release();  // each command is refused now
  queued_forwards.clear();
  executor.cancel(timer);
  timer = TimerId();
  call_at_stop([this] { pilot.transport.detach(options.raft.group); });
  call_at_stop([this] { stats_at_stop = pilot.log.stats(); });
  call_at_stop([this] { pilot.log.close(); });
  if (pilot.snapshots != nullptr) call_at_stop([this] { pilot.snapshots->close(); });

  const Error unsent{ErrorCode::stopping, "this node stopped before the command was appended"};
  const Error unknown{ErrorCode::leadership_lost, "this node stopped; the command may still apply"};
  call_at_stop([&] { close_gate(unsent); });
  if (pilot.gate != nullptr) call_at_stop([this] { pilot.gate->stopped(); });
  commands.end_all(last_issued, unsent, unknown, completions);
  forwards.end_all(unknown, completions);
  reads.end_all({ErrorCode::stopping, "this node is stopping"}, completions);
  transfers.end_all({ErrorCode::stopping, "this node is stopping"}, completions);
  forwarded_changes.end_all({ErrorCode::stopping, "this node is stopping; the change may still be completed"},
                            completions);
  end_members_changes({ErrorCode::stopping, "this node is stopping; the change may still be completed"});
  verifiers.end_all({ErrorCode::stopping, "this node is stopping"}, completions);
  snapshots.end_all({ErrorCode::stopping, "this node is stopping"}, completions);
  events.record(NodeStopped{});
  events.deliver_all();
  completions.run_all();
  state = NodeState::stopped;
}

std::string_view to_string(NodeState state) {
  constexpr std::array<std::string_view, 4> names = {"running", "failed", "stopping", "stopped"};
  return names[static_cast<std::size_t>(state)];
}

NodeStatus Node::Impl::status() {
  NodeStatus status;
  status.state = state;
  status.failure = failure;
  status.raft = raft.status();
  if (const Member* leader = raft.configurations().current()->find(status.raft.leader)) {
    status.leader_address = leader->address;
    status.leader_data = leader->data;
  }
  status.members = raft.configurations().current();
  status.members_index = raft.configurations().changed_at();
  status.is_member = raft.is_member();
  status.log = state == NodeState::running || state == NodeState::failed ? pilot.log.stats() : stats_at_stop;
  status.peers_met = peers.notes().peers.size() - meeting.size();
  if (raft.role() == RoleName::leader) status.peer_fitness = peer_fitness;
  status.commit_times = commit_times.times();
  status.commands_waiting = commands.size() + forwards.size() + gate.proposals.size();
  status.reads_waiting = reads.size();
  status.snapshot = snapshots.newest();
  if (!snapshots.stored.empty()) status.snapshot_bytes = snapshots.stored.back().bytes;
  status.saving_snapshot = snapshots.saving != nullptr;
  status.restoring = !snapshots.has_state();
  if (snapshots.arriving != nullptr) {
    status.snapshot_bytes_wanted = snapshots.arriving->offer.bytes;
    status.snapshot_bytes_received = snapshots.arriving->offset;
  }
  status.events = events.last_number();
  status.rejected = events.rejected();
  for (const std::uint64_t count : status.rejected)
    status.rejected_messages += count;
  status.caught_exceptions = completions.caught() + events.caught() + outbox.caught() + caught_at_stop;
  status.not_ready = why_not_ready();
  if (runs() && status.raft.ready) status.redundancy = redundancy_of(raft, peer_fitness, !status.not_ready);
  status.directory = peers.notes().incarnation;
  status.is_joining = peers.notes().joining;
  status.check = check_results.latest(checked_members());
  status.differs_at = peers.notes().differs_at;
  status.machine_version = machine_version;
  return status;
}

namespace {

// Answers a call made during or after `stop`, in a separate task that does not need the node.
template <class T>
void answer_stopped(Executor& executor, Completion<T> done) {
  executor.post([done = std::move(done)]() mutable {
    try {
      done(fail(ErrorCode::stopping, "this node has stopped"));
    } catch (...) {
      return;  // the node that would count it is gone
    }
  });
}

// Replaces an empty completion.
constexpr auto ignore = [](const auto&) {};

// The timeout and the deadline of a call as one deadline.
std::optional<Instant> earliest_end(const auto& options, const Executor& executor) {
  if (!options.timeout) return options.deadline;
  const Instant end = executor.now() + *options.timeout;
  return options.deadline ? std::min(*options.deadline, end) : end;
}

bool is_over(NodeState state) { return state == NodeState::stopping || state == NodeState::stopped; }

// A call from another thread would corrupt the node's state.
void check_thread(const Executor& executor) {
  KEEL_ASSERT(executor.is_here(),
              "a keel::Node was called from a thread that does not run its executor; pass the call to "
              "Executor::post, or use keel::Replica, which may be called from any thread");
}

}  // namespace

void Node::submit(ByteView command, SubmitOptions options, Completion<Applied> done) {
  check_thread(impl_->executor);
  if (!done) done = ignore;
  if (is_over(impl_->state)) return answer_stopped(impl_->executor, std::move(done));
  options.deadline = earliest_end(options, impl_->executor);
  impl_->submit(command, std::move(options), std::move(done));
}

void Node::read(ReadOptions options, Completion<Index> done) {
  check_thread(impl_->executor);
  if (!done) done = ignore;
  if (is_over(impl_->state)) return answer_stopped(impl_->executor, std::move(done));
  options.deadline = earliest_end(options, impl_->executor);
  impl_->read(options, std::move(done));
}

void Node::transfer_leadership(NodeId target, Completion<void> done) {
  check_thread(impl_->executor);
  if (!done) done = ignore;
  if (is_over(impl_->state)) return answer_stopped(impl_->executor, std::move(done));
  impl_->transfer_leadership(target, std::move(done));
}

void Node::change_members(std::vector<MemberChange> changes, ChangeOptions options, Completion<Index> done) {
  check_thread(impl_->executor);
  if (!done) done = ignore;
  if (is_over(impl_->state)) return answer_stopped(impl_->executor, std::move(done));
  impl_->change_members(std::move(changes), options, std::move(done));
}

void Node::verify(Duration timeout, Completion<StateCheck> done) {
  check_thread(impl_->executor);
  if (!done) done = ignore;
  if (is_over(impl_->state)) return answer_stopped(impl_->executor, std::move(done));
  impl_->verify(timeout, std::move(done));
}

void Node::set_contacts(std::vector<Member> contacts) {
  check_thread(impl_->executor);
  impl_->contacts = std::move(contacts);
  impl_->guard([this] { impl_->connect_members(); });
}

void Node::give_up_joining(const Error& why) {
  check_thread(impl_->executor);
  impl_->fail_node(why, ErrorCode::failed);
  impl_->wake();
}

void Node::take_snapshot(Completion<Index> done) {
  check_thread(impl_->executor);
  if (!done) done = ignore;
  if (is_over(impl_->state)) return answer_stopped(impl_->executor, std::move(done));
  impl_->take_snapshot(std::move(done));
}

void Node::read_snapshot(Index index, std::uint64_t offset, std::size_t max_bytes,
                         Completion<std::vector<std::byte>> done) {
  check_thread(impl_->executor);
  if (!done) done = ignore;
  if (is_over(impl_->state)) return answer_stopped(impl_->executor, std::move(done));
  impl_->read_for_caller(index, offset, max_bytes, std::move(done));
}

std::vector<SnapshotInfo> Node::snapshots() const {
  check_thread(impl_->executor);
  return impl_->snapshots.stored;
}

void Node::expire(Timer timer) {
  check_thread(impl_->executor);
  impl_->feed([&] { impl_->raft.expire(timer); });
}

void Node::step_down() {
  check_thread(impl_->executor);
  impl_->feed([&] { impl_->raft.step_down(); });
}

void Node::receive(PeerMessage message, ReplyPath reply_path) {
  check_thread(impl_->executor);
  const auto self = impl_;  // a callback may destroy the node
  self->receive(std::move(message), std::move(reply_path));
}
void Node::on_message(PeerMessage message) { receive(std::move(message), {}); }
void Node::on_unreachable(NodeId peer) {
  check_thread(impl_->executor);
  impl_->feed([&] { impl_->raft.unreachable(peer); });
}

void Node::add_observer(Observer& observer) {
  check_thread(impl_->executor);
  impl_->events.add(observer);
  impl_->raft.want_events(impl_->events.wanted() | handled_events);
}

void Node::remove_observer(Observer& observer) {
  check_thread(impl_->executor);
  impl_->events.remove(observer);
  impl_->raft.want_events(impl_->events.wanted() | handled_events);
}

NodeStatus Node::status() const {
  check_thread(impl_->executor);
  return impl_->status();
}
WallTime Node::log_time() const {
  check_thread(impl_->executor);
  return impl_->last_command_time;
}
const Raft& Node::raft() const {
  check_thread(impl_->executor);
  return impl_->raft;
}
std::vector<Event> Node::recent_errors() const {
  check_thread(impl_->executor);
  return {impl_->events.errors().begin(), impl_->events.errors().end()};
}
void Node::stop() {
  check_thread(impl_->executor);
  const auto self = impl_;  // a callback may destroy the node
  self->stop();
}

}  // namespace keel
