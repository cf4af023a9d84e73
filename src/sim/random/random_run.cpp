#include "keel/sim/random_run.hpp"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "keel/sim/history.hpp"
#include "keel/sim/register_machine.hpp"
#include "sim/machine/replay_checks.hpp"
#include "sim/machine/users_machine.hpp"
#include "sim/random/storm.hpp"
#include "sim/random/workload.hpp"
#include "sim/runs.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t search_budget = 5'000'000;  // tries for one key's history
constexpr int final_queries = 100;

// One run, phase by phase.
class Run {
 public:
  Run(const Schedule& schedule, const RunOptions& options)
      : schedule_(schedule),
        options_(options),
        world_(with(schedule, options)),
        storm_(world_, schedule),
        workload_(world_, schedule, options) {
    world_.checks().hide_sessions();
    if (options.sink != nullptr) world_.add_sink(*options.sink);
  }

  void go() {
    world_.note(TraceKind::fault, nobody, summary(schedule_));
    workload_.start();
    storm_.start();
    world_.run_for(schedule_.storm);
    world_.note(TraceKind::fault, nobody, "peace");
    storm_.calm();
    recover();
    stay_calm();
    finish();
  }

  void report(RunReport& report) const {
    report.digest = world_.digest();
    report.steps = world_.steps();
    report.simulated = world_.now().time_since_epoch();
    report.counters = world_.counters();
    report.counters.add(storm_.counters());
    report.counters.add(workload_.counters());
  }

 private:
  static WorldOptions with(const Schedule& schedule, const RunOptions& options) {
    WorldOptions world = schedule.world;
    world.seed = schedule.seed;
    world.bootstrapped = false;
    world.keep_events = false;
    world.node.raft.absent_member_wait = usual_wait_for_absent(world.node.raft.election_timeout);
    if (options.uses_timers) world.durable_machine = false;
    if (schedule.automatic_start || options.uses_timers) world.node.start = Start::join_or_found;
    world.machine = options.machine;
    if ((schedule.sessions || options.sessions) && !options.machine)
      world.machine = [](NodeId) { return std::make_unique<SessionRegisters>(); };
    if (options.sessions && options.machine)
      world.machine = [make = options.machine](NodeId id) { return with_sessions(make(id)); };
    world.make_log = options.make_log;
    world.make_gate = options.make_gate;
    world.tail = options.tail;
    return world;
  }

  // Requires a leader, nodes that have caught up, and a new command that all of them apply. The clients continue, so a
  // node has caught up when it has applied everything that was committed when the faults were healed.
  void recover() {
    SimTime bound = world_.now() + recovery_bound + extra_time_to_catch_up();
    if (schedule_.world.founders != 0) {
      storm_.restore_members(bound);
      bound = world_.now() + recovery_bound + extra_time_to_catch_up();
    }
    world_.run_until(one_leader(), bound - world_.now());
    const Index committed = world_.checks().committed();
    world_.run_until(all_applied(committed), bound - world_.now());
    for (SubmittedCommand fresh = submit_fresh(); !fresh.ok(); fresh = submit_fresh()) {
      world_.run_until(fresh.is_answered(), bound - world_.now());
      if (fresh.ok()) {
        world_.run_until(all_applied(fresh.index()), bound - world_.now());
        return world_.run_for(bound - world_.now());
      }
      if (fresh.outcome() == Outcome::unknown || world_.now() >= bound) break;
      world_.run_for(world_.election_timeout() / 10);  // the command was refused, so it is safe to retry
    }
    world_.fail("recovery", "no new command was applied after all faults had been healed");
  }

  // A node that has lost its directory may get the whole log again entry by entry, each with a round trip and a sync.
  [[nodiscard]] Duration extra_time_to_catch_up() const {
    constexpr std::uint64_t usual = 1000;
    const Index committed = world_.checks().committed();
    std::uint64_t missing = 0;
    for (const NodeId node : world_.all())
      missing = std::max(missing, committed - std::min(committed, world_.checks().durable(node).last()));
    // Each round trip and each sync takes at least one WorldOptions::grain. A gate also fetches the entries' data.
    return missing > usual || options_.make_gate ? missing * 15ms : missing * 3 * schedule_.world.grain;
  }

  SubmittedCommand submit_fresh() {
    Random random(schedule_.seed);
    const std::string command = options_.command ? options_.command(random) : "fresh=1";
    const NodeId leader = world_.leader();
    return world_.submit_async(leader == nobody ? world_.running().front() : leader, command);
  }

  [[nodiscard]] std::uint64_t count(std::string_view name) const { return world_.counters().of(name); }

  // Whether the leader hands over, or has done so and its successor is being elected.
  [[nodiscard]] bool leader_changes() const {
    return world_.leader() == nobody || std::ranges::any_of(world_.running(), [this](NodeId id) {
             const auto* leader = std::get_if<Leader>(&world_.raft(id).role_state());
             return leader != nullptr && leader->transfer;
           });
  }

  void stay_calm() {
    world_.checks().expect_nothing();
    storm_.expect_rot();
    const std::size_t before = world_.leaderships();
    const std::uint64_t repairs = count("repairs: begun");
    const std::uint64_t transfers = count("event: TransferStarted");
    const bool changes = leader_changes();
    world_.run_for(peace_time);
    // A leader that now finds a bit that was flipped earlier hands over while it is repaired. A witness hands over to a
    // voter once that has caught up, and a voter, after a while, to the one with the highest priority.
    const std::uint64_t explained = count("repairs: begun") - repairs + (changes ? 1 : 0) +
                                    std::min<std::uint64_t>(count("event: TransferStarted") - transfers, 2);
    if (world_.leaderships() > before + explained)
      world_.fail("stability", "the leader changed though no fault was active");
  }

  void finish() {
    workload_.stop();
    const Condition over("every client has received its answer", [this](const World&) { return workload_.idle(); });
    world_.run_until(over, 20s);
    world_.settle();
    world_.check_commands();
    const auto& cluster = world_.raft(world_.leader()).cluster();
    std::vector<NodeId> members = world_.running();
    std::erase_if(members, [&](NodeId id) { return !cluster.is_member(id); });
    check_identities(members);
    run_own_check(members);
    compare_machines(members);
    if (options_.query) compare_answers(members);
    if (const std::string wrong = workload_.broken_promise(); !wrong.empty()) world_.fail("clients", wrong);
    if (options_.command) return;
    if (auto judged = check_linearizable(workload_.history(), search_budget); !judged) {
      world_.fail("linearizability", judged.error().message);
    }
  }

  // A member can refuse another cluster, or a lost directory, only if it knows the right one.
  void check_identities(const std::vector<NodeId>& members) {
    for (const NodeId id : members) {
      const Notes notes = decode_notes(world_.checks().durable(id).notes).value_or(Notes());
      if (notes.founding == 0) world_.fail("identity", fmt::format("node {} does not know the founding", id.value()));
      for (const NodeId other : members) {
        if (other == id || notes.peers.contains(other)) continue;
        world_.fail("identity", fmt::format("node {} has not met node {}", id.value(), other.value()));
      }
    }
  }

  // The user's check runs before the machines are compared, because it can say what is wrong with a state, not only
  // that two states differ.
  void run_own_check(const std::vector<NodeId>& members) {
    for (const NodeId id : members) {
      const std::string wrong = options_.check_machine ? options_.check_machine(world_.machine(id)) : "";
      if (!wrong.empty()) world_.fail("own check", fmt::format("node {}: {}", id.value(), wrong));
    }
    if (!options_.check) return;
    if (const std::string wrong = options_.check(world_); !wrong.empty()) world_.fail("own check", wrong);
  }

  void compare_machines(const std::vector<NodeId>& members) {
    for (const NodeId id : members) {
      const auto* machine = dynamic_cast<const Digestible*>(&world_.machine(id));
      if (machine == nullptr) return;
      if (machine->digest() == dynamic_cast<const Digestible&>(world_.machine(members.front())).digest()) continue;
      world_.fail("equal states",
                  fmt::format("the state machines of nodes {} and {} have different digests after the same commands",
                              members.front().value(), id.value()));
    }
  }

  void compare_answers(const std::vector<NodeId>& members) {
    Random random(schedule_.seed);
    StateMachine& first = world_.machine(members.front());
    for (int asked = 0; asked < final_queries; ++asked) {
      const std::string query = options_.query(random);
      const std::string expected = answer_of(options_, first, query);
      for (const NodeId id : members | std::views::drop(1)) {
        const std::string answer = answer_of(options_, world_.machine(id), query);
        if (answer == expected) continue;
        const std::string name = name_of_call(first, query);
        world_.fail("equal answers",
                    fmt::format("nodes {} and {} have had the same commands, but the second one's answer to the query "
                                "{} {}: a field is not saved, a query changes the state, or the machine is not "
                                "deterministic",
                                members.front().value(), id.value(), call_text(name, query),
                                contrast(options_, name, answer, expected)));
      }
    }
  }

  const Schedule& schedule_;
  const RunOptions& options_;
  World world_;
  Storm storm_;
  Workload workload_;
};

RunReport report_of_violation(std::uint64_t seed, const Violation& violation) {
  RunReport report;
  report.seed = seed;
  report.failed = true;
  report.check = violation.check;
  report.text = Failed(violation.check, violation.text).what();
  return report;
}

std::optional<Violation> check_before_run(std::uint64_t seed, const RunOptions& options) {
  if (!options.replays && !options.query) return std::nullopt;
  if (!options.machine) return Violation{"options", "replays and queries need a state machine: set `machine`"};
  if (!options.command) return Violation{"options", "there are no commands: set `command`, or give typed_options one"};
  if (options.query && !options.answer) return Violation{"options", "`query` is set, but `answer` is not"};
  if (options.setup) options.setup();
  return check_replays(seed, options);
}

}  // namespace

#ifndef KEEL_SIM_WITH_REPLICAS
RunReport run_operator(const Schedule& schedule, const RunOptions& /*options*/) {
  return report_of_violation(schedule.seed,
                             {"options", "whole replicas need a Keel that is built with KEEL_WITH_ASIO"});
}
#endif

RunReport run_seed(std::uint64_t seed, const Profile& profile, const RunOptions& options) {
  return run_schedule(draw_schedule(seed, profile), options);
}

RunReport detail::run_seed_by_name(std::uint64_t seed, std::string_view profile, const RunOptions& options) {
  if (const Profile* found = find_profile(profile)) return run_seed(seed, *found, options);
  std::string names;
  for (const std::vector<Profile>* list : {&profiles(), &replica_profiles()}) {
    for (const Profile& each : *list)
      names += fmt::format("{}{}", names.empty() ? "" : ", ", each.name);
  }
  return report_of_violation(seed,
                             {"options", fmt::format("unknown profile '{}': expected one of {}", profile, names)});
}

RunReport run_schedule(const Schedule& schedule, const RunOptions& options) {
  if (const auto wrong = check_before_run(schedule.seed, options)) return report_of_violation(schedule.seed, *wrong);
  if (options.setup) options.setup();
  RunReport report = schedule.whole_replicas ? run_operator(schedule, options) : judge<Run>(schedule, options);
  report.seed = schedule.seed;
  if (report.failed) report.text += "\ndrawn: " + summary(schedule);
  return report;
}

}  // namespace keel::sim
