// Whole replicas, their clients and their operator, in the simulator.
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/port/simple_machine.hpp"
#include "keel/sim/random_run.hpp"
#include "keel/sim/shrink.hpp"
#include "operator_schedules.hpp"
#include "runtime/machine/session_machine.hpp"
#include "seeds.hpp"

namespace keel::sim {
namespace {

// This program has no databases, so keel-sim would not repeat its run. tests/unit/apps/keel-sim has such seeds.
bool draws_database(std::uint64_t seed) {
  const StoreKind store = draw_schedule(seed, operator_profile()).machine.store;
  return store == StoreKind::sqlite || store == StoreKind::rocksdb;
}

// Requires that the last step is taken, and that the runs pass.
void expect_steps_pass(std::uint64_t seeds, std::size_t founders, const std::vector<StepKind>& kinds) {
  for (std::uint64_t seed = 1; seed <= seed_count(seeds); ++seed) {
    const RunReport report = run_schedule(with_steps(seed, founders, kinds));
    ASSERT_FALSE(report.failed) << report.text;
    EXPECT_GT(report.counters.of("operator: " + std::string(to_string(kinds.back()))), 0u) << to_string(kinds.back());
  }
}

// Counts its commands. `forgets`: its snapshots lack the last one.
class OperatedTally final : public SimpleMachine {
 public:
  explicit OperatedTally(bool forgets = false) : forgets_(forgets) {}
  Reply execute(const Command& command) override {
    in_sessions_ += command.envelope.session != 0 ? 1 : 0;
    return std::to_string(++count_);
  }
  [[nodiscard]] std::optional<std::string> save() const override {
    return std::to_string(count_ - (forgets_ ? 1 : 0)) + " " + std::to_string(in_sessions_);
  }
  bool load(std::string_view state) override {
    count_ = std::stoll(std::string(state));
    in_sessions_ = std::stoll(std::string(state.substr(state.find(' '))));
    return true;
  }
  [[nodiscard]] long long count() const { return count_; }
  [[nodiscard]] long long in_sessions() const { return in_sessions_; }

 private:
  const bool forgets_;
  long long count_ = 0;
  long long in_sessions_ = 0;
};

struct TallyParts {
  OperatedTally tally;
  SessionMachine sessions{tally};
};
struct TallyWithSessions final : TallyParts, ForwardingMachine {
  TallyWithSessions() : ForwardingMachine(sessions) {}
};

RunOptions tally_options(MachineFactory machine) {
  return {.machine = std::move(machine), .command = [](Random&) { return std::string("count"); }};
}

TEST(Operator, FixedSeedsPassAndReachWhatTheProfileRequires) {
  Counters counters;
  for (std::uint64_t seed = 1; seed <= seed_count(20); ++seed) {
    if (draws_database(seed)) continue;
    const RunReport report = run_seed(seed, operator_profile());
    ASSERT_FALSE(report.failed) << "keel-sim --profile operator --seed " << seed << "\n" << report.text;
    counters.add(report.counters);
  }
  for (const std::string_view name : must_reach(operator_profile(), all_seeds ? 100 : 0))
    EXPECT_GT(counters.of(name), 0u) << name;
}

TEST(Operator, RotatingSeedsPass) {
  const char* const base = std::getenv("KEEL_SEED_BASE");
  const std::uint64_t first = base == nullptr ? 21 : std::stoull(base);
  for (std::uint64_t seed = first; seed < first + seed_count(5); ++seed) {
    if (draws_database(seed)) continue;
    const RunReport report = run_seed(seed, operator_profile());
    ASSERT_FALSE(report.failed) << "keel-sim --profile operator --seed " << seed << "\n" << report.text;
  }
}

TEST(Operator, TakesEveryStepInAClusterThatOneNodeHasFounded) {
  for (std::size_t kind = 0; kind < step_kinds; ++kind) {
    Schedule schedule = with_steps(kind + 1, 1, {StepKind::grow, StepKind::replace, static_cast<StepKind>(kind)});
    schedule.steps.front().choice = 2;  // two joiners
    schedule.steps.back() = {.kind = static_cast<StepKind>(kind)};
    schedule.machine.store = StoreKind::files;  // some steps need a store with sessions
    schedule.sessions = true;
    const RunReport report = run_schedule(schedule);
    ASSERT_FALSE(report.failed) << report.text;
    EXPECT_GT(report.counters.of("operator: " + std::string(to_string(schedule.steps.back().kind))), 0u) << kind;
    if (!all_seeds && kind == 1) break;
  }
}

TEST(Operator, ASavedScheduleGivesTheSameRunWithAndWithoutATrace) {
  const Schedule drawn = draw_schedule(3, operator_profile());
  const auto parsed = parse_schedule(to_text(drawn));
  ASSERT_TRUE(parsed) << parsed.error().message;
  TailTrace first(1);
  TailTrace second(1);
  const RunReport traced = run_schedule(drawn, {.sink = &first});
  EXPECT_EQ(run_schedule(*parsed, {.sink = &second}).digest, traced.digest);
  EXPECT_EQ(first.digest(), second.digest());
  EXPECT_EQ(run_schedule(drawn).digest, traced.digest);
  EXPECT_NE(run_seed(4, operator_profile()).digest, traced.digest);
  EXPECT_EQ(parse_schedule(to_text(drawn) + "storm 2.5s\n").value().storm, std::chrono::milliseconds(2500));
  EXPECT_THAT(parse_schedule(to_text(drawn) + "operator dance\n").error().message, testing::HasSubstr("at 'dance'"));
}

TEST(Operator, ANodeThatIsReadyAfterItsRestartTakesACommand) {
  expect_steps_pass(30, 3, {StepKind::roll, StepKind::roll});
}

TEST(Operator, AThreadedMachineGetsItsSnapshotsUnderLoadAndIsNoticedWhenItHangs) {
  for (const ThreadPlace place : {ThreadPlace::inside, ThreadPlace::outside}) {
    for (const StepKind kind : {StepKind::saturate, StepKind::hang_machine}) {
      Schedule schedule = with_steps(1, place == ThreadPlace::inside ? 1 : 3, {kind});
      schedule.machine = {.thread = place};
      const RunReport report = run_schedule(schedule);
      ASSERT_FALSE(report.failed) << report.text;
      EXPECT_EQ(report.counters.of("operator: " + std::string(to_string(kind))), 1u);
    }
  }
}

TEST(Operator, ALeaderWithoutAMachineThreadHandsOverBeforeASlowSave) {
  Schedule schedule = with_steps(1, 3, {StepKind::hang_machine});
  schedule.machine = {};
  const RunReport report = run_schedule(schedule);
  ASSERT_FALSE(report.failed) << report.text;
  EXPECT_GT(report.counters.of("snapshots: hand-overs before a save"), 0u);
}

TEST(Operator, WithoutItsDatabaseARunUsesFilesAndSaysSo) {
  Schedule schedule = with_steps(1, 1, {});
  schedule.machine.store = StoreKind::rocksdb;
  EXPECT_EQ(parse_schedule(to_text(schedule)).value().machine.store, StoreKind::rocksdb);
  const RunReport report = run_schedule(schedule);
  ASSERT_FALSE(report.failed) << report.text;
  EXPECT_EQ(report.counters.of("stores: files"), 1u);
  EXPECT_EQ(report.counters.of("stores: rocksdb"), 0u);
}

TEST(Operator, AFounderWithoutItsDiskStartsAfterTheMembersHaveChanged) {
  expect_steps_pass(2, 1, {StepKind::grow, StepKind::grow, StepKind::second_cluster});
}

TEST(Operator, AUsersMachineGetsItsSessionsHereAndInTheProfileClients) {
  RunOptions options = tally_options([](NodeId) { return std::make_unique<TallyWithSessions>(); });
  int checked = 0;
  options.check_machine = [&](StateMachine& machine) {
    ++checked;
    return dynamic_cast<TallyWithSessions&>(machine).tally.in_sessions() > 0 ? "" : "no command had a session";
  };
  for (const char* profile : {"operator", "clients"}) {
    checked = 0;
    const RunReport report = run_seed(1, *find_profile(profile), options);
    ASSERT_FALSE(report.failed) << report.text;
    EXPECT_GT(report.counters.of("sessions: commands acknowledged"), 0u) << profile;
    EXPECT_GT(checked, 0) << profile;
  }
}

TEST(SessionsOfAUser, AreHiddenFromTheCommandsThatItsCheckSees) {
  RunOptions options = tally_options([](NodeId) { return std::make_unique<TallyWithSessions>(); });
  options.check = [](World& world) {
    long long count = 0;
    for (const AppliedCommand& applied : world.checks().applied_commands()) {
      if (applied.command != "count" || applied.reply != std::to_string(++count)) return "unexpected: " + applied.reply;
    }
    return std::string(
        dynamic_cast<TallyWithSessions&>(world.machine(world.leader())).tally.count() == count ? "" : "too few");
  };
  Counters counters;
  for (std::uint64_t seed = 1; seed <= seed_count(6); ++seed) {
    const RunReport report = run_seed(seed, *find_profile("clients"), options);
    ASSERT_FALSE(report.failed) << report.text;
    counters.add(report.counters);
  }
  EXPECT_TRUE(!all_seeds || counters.of("sessions: repetitions in the log") > 0);
}

TEST(Operator, FindsAUsersBadSnapshotAndShrinksTheSteps) {
  Schedule schedule = with_steps(1, 3, {StepKind::taken_id, StepKind::change_role, StepKind::roll});
  schedule.world.node.snapshot_log_bytes = 512;
  const RunReport sound =
      run_schedule(schedule, tally_options([](NodeId) { return std::make_unique<OperatedTally>(); }));
  ASSERT_FALSE(sound.failed) << sound.text;
  RunOptions options = tally_options([](NodeId) { return std::make_unique<OperatedTally>(true); });
  const auto shrunk = shrink(schedule, {.run = options, .max_runs = 40});
  ASSERT_TRUE(shrunk) << shrunk.error().message;
  EXPECT_EQ(shrunk->failure.check, "state machine safety") << shrunk->failure.text;
  EXPECT_LT(shrunk->schedule.steps.size(), schedule.steps.size());
}

TEST(Operator, AReplacedMachineDoesNotKeepTheLeaderFromANodeThatKnowsOnlyTheGenesis) {
  expect_steps_pass(20, 1,
                    {StepKind::grow, StepKind::grow, StepKind::grow, StepKind::grow, StepKind::absent_member,
                     StepKind::absent_member, StepKind::second_cluster});
}

TEST(Operator, FindsStaleReads) {
  bool is_found = false;
  for (std::uint64_t seed = 1; seed <= 10 && !is_found; ++seed)
    is_found = run_seed(seed, operator_profile(), {.reads = ReadLevel::local}).check == "linearizability";
  EXPECT_TRUE(is_found);
}

TEST(Operator, RefusesAMachineThatStartsWithAState) {
  struct Parts {
    OperatedTally tally;
  };
  struct Durable final : Parts, ForwardingMachine {
    Durable() : ForwardingMachine(tally) {}
    Index applied() override { return Index(5); }
  };
  EXPECT_EQ(run_seed(1, operator_profile(), tally_options([](NodeId) { return std::make_unique<Durable>(); })).check,
            "options");
}

TEST(Operator, RefusesOptionsThatNeedAWorld) {
  const RunReport report = run_seed(1, operator_profile(), {.check = [](World&) { return std::string(); }});
  EXPECT_EQ(report.check, "options");
  EXPECT_THAT(report.text, testing::HasSubstr("check_machine"));
}

}  // namespace
}  // namespace keel::sim
