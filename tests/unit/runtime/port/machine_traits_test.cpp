// What machines and wrappers declare, and what each kind of machine can be used for.
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "decision_table.hpp"
#include "keel/port/threaded_machine.hpp"
#include "keel/replica/groups.hpp"
#include "runtime/machine/stack.hpp"
#include "test_executor.hpp"

namespace keel::test {
namespace {

TEST(MachineUses, FollowTheTable) {
  const DecisionTable table("use sessions memory speculative durable database flushable splittable",
                            {{"once     y * * * * * *", "ok"},
                             {"once     n * y * * * *", "invalid: a SpeculativeMachine"},
                             {"once     n n n n * * *", "invalid: Keel cannot apply"},
                             {"once     n n n y * * *", "ok"},
                             {"once     n y n * * * *", "ok"},
                             {"sessions * * * y * * *", "ok"},
                             {"sessions * * * n n * *", "ok"},
                             {"sessions * * * n y * *", "invalid: a wrapper hides the database"},
                             {"recipes  * n * * * * *", "invalid: the recipes run only"},
                             {"recipes  * y y * * * *", "invalid: the recipes run only"},
                             {"recipes  * y n * * * *", "ok"},
                             {"group|group+sessions * * * * y * *", "unsupported: a SqliteStore"},
                             {"group|group+sessions * * * * n n *", "ok"},
                             {"group|group+sessions * y * * n y *", "invalid: a Flushable"},
                             {"group                * n * * n y *", "ok"},
                             {"group+sessions       * n * y n y *", "ok"},
                             {"group+sessions       * n * n n y *", "invalid: with HostOptions::sessions"},
                             {"split    * * * y * * *", "unsupported: a state machine on disk"},
                             {"split    * * * n * y *", "unsupported: a state machine on disk"},
                             {"split    * * * n * n n", "unsupported: the group's state machine cannot"},
                             {"split    * n * n * n y", "unsupported: only a state machine in memory"},
                             {"split    * y y n * n y", "unsupported: only a state machine in memory"},
                             {"split    * y n n * n y", "ok"}});
  const std::map<std::string, MachineUse> uses{{"once", MachineUse::exactly_once},
                                               {"sessions", MachineUse::inside_sessions},
                                               {"recipes", MachineUse::inside_recipes},
                                               {"group", MachineUse::group},
                                               {"group+sessions", MachineUse::group_with_sessions},
                                               {"split", MachineUse::split}};
  table.check([&](const DecisionTable::Case& facts) {
    const auto is = [&](const char* fact) { return facts.at(fact) == "y"; };
    const auto verdict = check_use({.has_sessions = is("sessions"),
                                    .is_in_memory = is("memory"),
                                    .is_speculative = is("speculative"),
                                    .is_splittable = is("splittable"),
                                    .is_flushable = is("flushable"),
                                    .has_durable_part = is("durable"),
                                    .has_database = is("database"),
                                    .takes_sessions = (is("memory") || is("durable")) && !is("speculative")},
                                   uses.at(facts.at("use")));
    return verdict ? "ok" : DecisionTable::text_of(verdict.error());
  });
}

// Its traits leave out those of its base class.
struct DeclaringStore final : DurableMachine, Flushable {
  Index applied() override { return {}; }
  void apply_with(std::span<Command>, Index, Finish, Completion<Replies>) override {}
  void restore_with(std::unique_ptr<SnapshotSource>, Index, Values, Completion<void>) override {}
  Result<Values> values() override { return {}; }
  void flush(Completion<Index>) override {}
  MachineTraits machine_traits() override { return {.flushable = this}; }
};

TEST(DeclaredTraits, OnlyThreadsPassOnValuesAndOnlyOtherWrappersFlushes) {
  TestExecutor worker;
  DeclaringStore store;
  ForwardingMachine wrapper(store);
  ThreadedMachine threaded(store, worker);
  ThreadedMachine twice(threaded, worker);
  ThreadedMachine threaded_wrapper(wrapper, worker);
  ThreadedMachine wrapper_twice(threaded_wrapper, worker);
  const auto passed_on = [](StateMachine& machine) {
    const MachineStack is = describe_machine(machine, machine.machine_traits());
    return std::string(is.stores_values ? "values " : "") + (is.is_flushable ? "flushes" : "");
  };
  EXPECT_EQ(passed_on(store), "values flushes");
  EXPECT_EQ(passed_on(wrapper), "flushes");
  EXPECT_EQ(passed_on(threaded), "values ");
  EXPECT_EQ(passed_on(twice), "values ");
  EXPECT_EQ(passed_on(threaded_wrapper), "");
  EXPECT_EQ(passed_on(wrapper_twice), "");
}

}  // namespace
}  // namespace keel::test
