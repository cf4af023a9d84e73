// Groups whose machines throw in tasks of their own, or are inside a call when their replica stops.
#include <stdexcept>

#include "keel/port/threaded_machine.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

// Applies each batch in one task, after another that calls `step`.
struct CountersInTasks final : ForwardingMachine {
  CountersInTasks(Counters& counters, std::function<void()> before)
      : ForwardingMachine(counters), step(std::move(before)) {}
  void use_node_executor(Executor* given) override { executor = given; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    executor->post(step);
    executor->post([=, this, done = std::move(done)]() mutable { inner().apply(commands, up_to, std::move(done)); });
  }

  std::function<void()> step;
  Executor* executor = nullptr;
};

struct TaskParts {
  TaskParts(Executor& thread, std::function<void()> step) : tasks(counters, std::move(step)), threaded(tasks, thread) {}
  Counters counters;
  CountersInTasks tasks;
  ThreadedMachine threaded;
};

class MachineLife : public HostsTest {
 protected:
  struct Machine final : TaskParts, ForwardingMachine {
    Machine(MachineLife& owner, std::uint64_t host)
        : TaskParts(owner.platform_.executor(),
                    [&owner, host] {
                      if (owner.steps_[host]) std::exchange(owner.steps_[host], nullptr)();
                    }),
          ForwardingMachine(owner.has_thread_ ? static_cast<StateMachine&>(threaded) : tasks),
          test(owner),
          count(owner.machines_[host]) {
      ++count;
    }
    ~Machine() override { --count; }
    [[nodiscard]] bool state_is_in_memory() const override { return test.is_in_memory_; }

    const MachineLife& test;
    int& count;
  };

  void begin(const std::function<void(const GroupInfo&)>& delete_state = {}) {
    found(4, [this, delete_state](HostOptions& options) {
      options.make_machine = [this, id = options.id](const GroupInfo&) { return std::make_unique<Machine>(*this, id); };
      options.delete_state = delete_state;
      options.exactly_once = is_in_memory_;
      options.max_machine_hang = max_hang_;
    });
    create_many(1);
  }
  // Time passes inside a query of host 3's machine, so that machine hangs until `meanwhile` returns.
  void hang(const std::function<void()>& meanwhile) {
    bool has_returned = false;
    replica(3, 1)->calls().value()->query(
        {}, [&](ReadPoint) { meanwhile(), has_returned = true; }, [](const Result<void>&) {});
    ASSERT_TRUE(run_until([&] { return has_returned; }));
    run_for(2s);
  }
  void close_third_host() {
    host(3).stop();
    host(3).release([this] { is_released_ = true; }, [this] { is_left_behind_ = true; });
  }
  void expect_failure_of(std::uint64_t id) {
    run_for(3s);
    EXPECT_THAT(replica(id, 1)->node()->status().failure.value_or(Error()).message, testing::HasSubstr("bad luck"));
    EXPECT_NE(leader_of(1), id);
    EXPECT_EQ(add(leader_of(1), 1, "b"), "1");
  }
  static void throw_bad_luck() { throw std::runtime_error("bad luck"); }
  const Machine& machine_on(std::uint64_t id) { return dynamic_cast<const Machine&>(replica(id, 1)->machine().own()); }

  Duration max_hang_ = 50s;
  bool is_released_ = false;
  bool is_left_behind_ = false;
  bool has_thread_ = true;
  bool is_in_memory_ = true;
  std::map<std::uint64_t, std::function<void()>> steps_;  // by host; each runs once
  std::map<std::uint64_t, int> machines_;

 private:
  sim::Computer computer_{environment(), address_of(150), sim::Random(1)};
  sim::SimPlatform platform_{computer_};
};
INSTANTIATE_TEST_SUITE_P(Threads, MachineLife, one_thread_and_three);

TEST_P(MachineLife, NoTaskEndsABatchAfterAnotherHasThrown) {
  has_thread_ = GetParam() > 1;
  begin();
  const std::uint64_t first = leader_of(1);
  steps_[first] = throw_bad_luck;
  EXPECT_THAT(add(first, 1, "a"), testing::StartsWith("failed"));
  expect_failure_of(first);
  EXPECT_EQ(machine_on(first).counters.get("a"), "0");
}

TEST_P(MachineLife, ATimerThatThrowsFailsASleepingLeader) {
  has_thread_ = GetParam() > 1;
  begin();
  const std::uint64_t first = leader_of(1);
  Executor& executor = *machine_on(first).tasks.executor;
  executor.at(executor.now() + 1ms, throw_bad_luck);
  expect_failure_of(first);
}

TEST_P(MachineLife, ACallersExceptionGoesToTheLoopAndFailsNoMachine) {
  if (GetParam() > 1) return;  // only the host's own simulated loop goes on after an exception
  begin();
  replica(1, 1)->calls().value()->query({}, [](ReadPoint) {}, [](const Result<void>&) { throw_bad_luck(); });
  EXPECT_THROW(run_for(1s), std::runtime_error);
  EXPECT_EQ(add(1, 1, "a"), "1");
}

TEST_P(MachineLife, NoTaskRunsAfterARemoval) {
  has_thread_ = GetParam() > 1;
  begin();
  Executor& executor = *machine_on(1).tasks.executor;
  executor.at(executor.now() + 5s, [] { ADD_FAILURE() << "a timer of a destroyed machine ran"; });
  ASSERT_TRUE(remove(1));
  run_for(6s);
}

TEST_P(MachineLife, FilesAreDeletedOnlyAfterTheHungCallHasReturned) {
  int deletions = 0;
  begin([&](const GroupInfo&) { ++deletions; });
  hang([&] {
    ASSERT_TRUE(remove(1));
    run_for(11s);
    EXPECT_EQ(machines_[3], 1);
    EXPECT_EQ(deletions, 2);
    EXPECT_THAT(log, testing::HasSubstr("of a stopped replica hangs"));
  });
  EXPECT_EQ(machines_[3], 0);
  EXPECT_EQ(deletions, 3);
}

TEST_P(MachineLife, AGroupReturnsToAHostUntilTooManyOfItsMachinesHangThere) {
  begin();
  const std::function<void()> leave_and_return = [&] {
    const bool has_room = std::cmp_less(machines_[3], multi::RetiredMachines::max_per_group);
    ASSERT_TRUE(move(1, {.from = 3, .to = 4}));
    ASSERT_EQ(move(1, {.from = 4, .to = 3}, 5s).has_value(), has_room);
    if (has_room) hang(leave_and_return);
  };
  hang(leave_and_return);
  EXPECT_EQ(machines_[3], 1);
  EXPECT_EQ(add(3, 1, "a"), "1");
}

TEST_P(MachineLife, AClosingHostWaitsForASlowMachine) {
  begin();
  hang([&] {
    close_third_host();
    run_for(70s);
    EXPECT_FALSE(is_released_ || is_left_behind_);
  });
  EXPECT_TRUE(is_released_);
  EXPECT_EQ(machines_[3], 0);
}

TEST_P(MachineLife, AClosingHostGivesUpAMachineThatHungBefore) {
  begin();
  hang([&] {
    run_for(12s);
    close_third_host();
    run_for(45s);
    EXPECT_FALSE(is_left_behind_);
    run_for(10s);
    EXPECT_TRUE(is_left_behind_);
  });
  EXPECT_TRUE(is_released_);
}

TEST_P(MachineLife, ByDefaultAClosingHostWaitsForTheMachineOfAFormerReplica) {
  max_hang_ = HostOptions().max_machine_hang;
  begin();
  hang([&] {
    ASSERT_TRUE(move(1, {.from = 3, .to = 4}));
    close_third_host();
    run_for(30s);
    EXPECT_FALSE(is_released_ || is_left_behind_);
  });
  EXPECT_TRUE(is_released_);
}

TEST_P(MachineLife, ByDefaultARemovalWaitsForTheMachineOfItsOwnHost) {
  max_hang_ = HostOptions().max_machine_hang;
  begin();
  std::optional<int> machines_at_return;
  hang([&] {
    EXPECT_EQ(code_of(wait<void>([&](auto done) { on(3).remove(GroupId(1), 15s, std::move(done)); })),
              ErrorCode::timed_out);
    on(3).remove(GroupId(1), 1min, [&](const Result<void>& removed) {
      if (removed) machines_at_return = machines_[3];
    });
    run_for(3s);
  });
  EXPECT_EQ(machines_at_return, 0);
}

TEST_P(MachineLife, ByDefaultNoMachineGetsASuccessorWhileItRuns) {
  max_hang_ = HostOptions().max_machine_hang;
  begin();
  hang([&] {
    ASSERT_TRUE(move(1, {.from = 3, .to = 4}));
    EXPECT_FALSE(move(1, {.from = 4, .to = 3}, 5s));
    EXPECT_EQ(machines_[3], 1);
  });
  EXPECT_EQ(add(3, 1, "a"), "1");
}

TEST_P(MachineLife, AMachineOnDiskGetsNoSuccessorWhileItRuns) {
  is_in_memory_ = false;
  begin();
  hang([&] {
    ASSERT_TRUE(move(1, {.from = 3, .to = 4}));
    EXPECT_FALSE(move(1, {.from = 4, .to = 3}, 5s));
    EXPECT_EQ(machines_[3], 1);
  });
  EXPECT_EQ(add(3, 1, "a"), "1");
}

}  // namespace
}  // namespace keel::test
