// The MachineRunner: its warning about a state machine that blocks the loop, and what it knows of the machine.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "forwarded_hooks.hpp"
#include "keel/port/threaded_machine.hpp"
#include "machines.hpp"
#include "runtime/machine/session_machine.hpp"
#include "server/group/machine_runner.hpp"
#include "test_executor.hpp"

namespace {
struct Audit final : keel::ForwardingMachine {
  using ForwardingMachine::ForwardingMachine;
};
}  // namespace

namespace keel::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

class Stalls : public testing::Test {
 protected:
  Stalls() {
    machine_.on_call = [this](const std::string&) { executor_.advance(cost_); };
    watch_.start([] { return MachineRunner::Timeouts{100ms, 1s}; });
  }
  void apply(Duration cost) {
    cost_ = cost;
    Command command = command_at(7, "x");
    watch_.apply({&command, 1}, Index(7), [](const Result<Replies>&) {});
  }

  TestExecutor executor_;
  Duration cost_ = 3s;
  Scroll machine_;
  SessionMachine sessions_{machine_};
  std::vector<std::string> lines_;
  EventLog log_{[this](const LogLine& line) { lines_.emplace_back(line.text); }, LogLevel::warn};
  MachineRunner watch_{sessions_, executor_, log_};
};

TEST_F(Stalls, TheWarningNamesMachineCallEntryTimeAndRemedy) {
  apply(449ms);
  EXPECT_THAT(lines_, ElementsAre());
  apply(3s);
  EXPECT_THAT(lines_,
              ElementsAre(AllOf(HasSubstr("machine keel::test::Scroll blocked"), HasSubstr("3000 ms in `apply`"),
                                HasSubstr("entry 7"), HasSubstr("use `ReplicaOptions::machine_thread`"))));
}

TEST_F(Stalls, AreReportedOncePerMinuteUnlessTheyGetMuchWorse) {
  for (int i = 0; i < 4; ++i)
    apply(1s);
  apply(2s);
  executor_.advance(1min);
  apply(500ms);
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("1000 ms"), HasSubstr("3 more times"), HasSubstr("500 ms")));
}

TEST_F(Stalls, SnapshotsRestoresDigestsAndQueriesAreTimedToo) {
  auto source = watch_.snapshot();
  executor_.advance(1min);
  watch_.restore(std::move(source.value()), Index(7), [](const Result<void>&) {});
  executor_.advance(1min);
  (void)watch_.quick_digest();
  executor_.advance(1min);
  watch_.run_read_query({}, [this](ReadPoint) { executor_.advance(1s); }, [] {});
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("`save`"), HasSubstr("`load`"), HasSubstr("digest"), HasSubstr("query")));
}

TEST_F(Stalls, TheNameHasOnlyWhatRunsOnTheLoop) {
  Audit audit(sessions_);
  EXPECT_EQ(MachineRunner(audit, executor_, log_).name(), "keel::test::Scroll inside Audit");
  ThreadedMachine threaded(machine_, executor_);
  Audit outer(threaded);
  EXPECT_EQ(MachineRunner(outer, executor_, log_).name(), "Audit");
}

using Runner = Stalls;

TEST_F(Runner, KeepsOnlyTheTraitsAndTheStartOfAResumedMachine) {
  HookProbe probe;
  MachineRunner runner(probe, executor_, log_);
  EXPECT_EQ(hooks_not_forwarded(runner, probe), HookNames{"machine_traits"});
  runner.resume_at(Index(8), nullptr);
  EXPECT_EQ(hooks_not_forwarded(runner, probe), (HookNames{"applied", "applied_history", "machine_traits"}));
  EXPECT_EQ(runner.applied(), Index(8));
  EXPECT_TRUE(runner.machine_traits().needs_order);
}

TEST_F(Runner, FindsEachPartOnceEvenInsideAWrapperThatDeclaresNothing) {
  struct Opaque final : StateMachine {
    explicit Opaque(StateMachine& machine) : inner(machine) {}
    Index applied() override { return inner.applied(); }
    void apply(std::span<Command>, Index, Completion<Replies>) override {}
    void use_node_executor(Executor* executor) override { inner.use_node_executor(executor); }
    StateMachine& inner;
  };
  ThreadedMachine hidden(machine_, executor_);
  Opaque opaque(hidden);
  ThreadedMachine declared(opaque, executor_);
  MachineRunner runner(declared, executor_, log_);
  EXPECT_EQ(runner.machine_traits().parts.workers.size(), 1u);
  runner.use_node_executor(&executor_);
  (void)runner.applied();
  EXPECT_EQ(runner.machine_traits().parts.workers.size(), 2u);
}

}  // namespace
}  // namespace keel::test
