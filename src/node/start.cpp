// Inspects the stores and the state machine, and starts the node as start_plan.hpp decides.
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/wire/frame.hpp"
#include "node/impl.hpp"
#include "node/start_plan.hpp"
#include "runtime/machine/default_release.hpp"
#include "runtime/machine/machine_driver.hpp"
#include "runtime/machine/release_hash.hpp"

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
  KEEL_TRY(at_least_one("max_waiting_commands", options.max_waiting_commands));
  KEEL_TRY(at_least_one("max_forwarded_bytes", options.max_forwarded_bytes));
  KEEL_TRY(at_least_one("max_waiting_reads", options.max_waiting_reads));
  KEEL_TRY(at_least_one("max_apply_bytes", options.max_apply_bytes));
  KEEL_TRY(at_least_one("max_apply_entries", options.max_apply_entries));
  KEEL_TRY(at_most("raft.max_entry_bytes", options.raft.max_entry_bytes, wire::max_payload_bytes));
  KEEL_TRY(at_most("raft.max_append_bytes", options.raft.max_append_bytes, wire::max_payload_bytes / 2));
  if (options.max_machine_stall < Duration())
    return fail(ErrorCode::invalid, "max_machine_stall is negative; it must be a time, or 0 for no limit");
  return {};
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

// Null without Pilot::sessions. A Replica and a Host have their own.
Result<std::shared_ptr<MachineDriver>> drive(const Pilot& pilot) {
  if (!pilot.sessions) return nullptr;
  return call_part<std::shared_ptr<MachineDriver>>("the state machine", "when asked for its traits", [&] {
    return std::make_shared<MachineDriver>(pilot.machine, MachineDriver::Options{.sessions = pilot.sessions});
  });
}

NodeOptions options_in_force(NodeOptions options, const Pilot& pilot, const Recovered& log) {
  if (pilot.gate != nullptr) options.raft.peers_hold_appends = true;
  options.forget.insert(options.forget.end(), log.forget.begin(), log.forget.end());
  return options;
}

std::optional<KeptFiles> inspect_files(StateMachine& machine, Index applied, bool tries_snapshot) {
  if (applied == Index() || machine.state_is_in_memory()) return std::nullopt;
  KeptFiles files{.history = machine.applied_history()};
  if (tries_snapshot) {
    const auto source = machine.snapshot();
    files.can_be_replaced = source || source.error().code != ErrorCode::unsupported;
  }
  return files;
}

Result<FoundMachine> inspect_machine(TimerMachine& machine, Executor& executor, bool tries_snapshot) {
  constexpr std::string_view part = "the state machine";
  const auto applied = call_part<Index>(part, "when asked for its last applied entry", [&] {
    machine.use_node_executor(&executor);
    return machine.applied();
  });
  if (!applied) return std::unexpected(applied.error());
  FoundMachine facts{.applied = *applied, .stack = machine.stack()};
  facts.version =
      call_part<std::uint32_t>(part, "when asked for its version", [&] { return machine.machine_version(); });
  facts.files = call_part<std::optional<KeptFiles>>(part, "when asked for its history",
                                                    [&] { return inspect_files(machine, *applied, tries_snapshot); });
  return facts;
}

// Completes `facts`, which have the opened log, and gives `options` the seed of this start.
Result<StartPlan> inspect_and_plan(NodeFacts facts, NodeOptions& options, const Pilot& pilot, TimerMachine& machine,
                                   Executor& executor) {
  KEEL_ASSIGN(auto notes, admit_log(facts, options));

  facts.has_snapshot_store = pilot.snapshots != nullptr;
  if (facts.has_snapshot_store) {
    KEEL_ASSIGN(facts.snapshots, call_part<FoundSnapshots>("the snapshot store", "when opened",
                                                           [&] { return pilot.snapshots->open(); }));
  }
  facts.machine =
      inspect_machine(machine, executor, facts.genesis != nullptr && notes.joining && facts.has_snapshot_store);
  if (facts.machine && options.hold_differing_release && !facts.machine->stack.records_results &&
      policy_of(options).refuses_idle_options) {
    return fail(ErrorCode::invalid,
                "`hold_differing_release` has no effect, because the state machine records no results: use a typed "
                "machine, or set MachineTraits::records_results");
  }
  facts.has_gate = pilot.gate != nullptr;
  facts.log_can_replace = pilot.log.can_replace();
  facts.is_of_replay = pilot.timers != nullptr;
  options.raft.seed = seed_of_start(options.raft, notes, executor);
  facts.now = executor.now();
  return plan_start(std::move(facts), std::move(notes), options);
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
  KEEL_ASSIGN(const auto driver, drive(pilot));
  const auto timed = std::make_shared<TimerMachine>(driver ? driver->outermost() : pilot.machine, pilot.timers);
  KEEL_ASSIGN(auto log, call_part<FoundLog>("the log store", "when opened", [&] { return open_log(pilot.log); }));
  NodeOptions own = options_in_force(options, pilot, log.recovered);
  auto plan = inspect_and_plan({first.genesis, first.joins, std::move(log)}, own, pilot, *timed, executor);
  if (!plan) {
    timed->use_node_executor(nullptr);
    pilot.log.close();
    if (pilot.snapshots != nullptr) pilot.snapshots->close();
    return std::unexpected(std::move(plan).error());
  }

  if (own.release == 0 && timed->stack().records_results) own.release = hash_of_release(default_release(pilot.machine));
  plan->found.timed = timed;
  plan->found.driver = driver;
  const Index known = plan->found.last_known();
  const Pilot parts{pilot.transport, pilot.log, *timed, pilot.snapshots, pilot.observer, pilot.gate};
  auto impl = std::make_shared<Impl>(std::move(own), parts, executor, std::move(plan->raft), std::move(plan->found));
  Jobs& jobs = impl->jobs();
  if (plan->to_install) jobs.restorer.install(*plan->to_install);
  if (plan->reached) jobs.state.reached(*plan->reached);
  if (plan->in_reserve != Index()) jobs.restorer.keep_in_reserve(plan->in_reserve);
  jobs.machine_feed.start(known);
  std::unique_ptr<Node> node(new Node(std::move(impl)));
  const auto begun =
      call_part<void>("the log store, the gate or the transport", "when the node started", [&]() -> Result<void> {
        if (auto opened = jobs.gate.start(jobs.exchange, jobs.snapshot_set.newest()); !opened) return opened;
        node->impl_->begin();
        if (plan->torn_tail) node->impl_->record(LogTailCut{*plan->torn_tail});
        jobs.repair.start(plan->damaged_entries, plan->log_damage);
        if (plan->lost_state) jobs.restorer.lose_state(*plan->lost_state);
        for (std::string& what : plan->damaged_snapshots)
          node->impl_->record(SnapshotFailed{{ErrorCode::corrupt, std::move(what)}});
        for (const Index index : plan->orphan_snapshots)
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
  jobs_.versions.start();
  jobs_.state.start();
  jobs_.output.follow_settings();
  jobs_.newcomer.start();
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
