// What a host makes of slow state machines, and what it warns of.
#include "keel/port/forwarding_machine.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class HostHealth : public HostsTest {};
INSTANTIATE_TEST_SUITE_P(Threads, HostHealth, one_thread_and_three);

// Each batch takes 80 ms, and blocks nothing.
class SlowCounters final : public ForwardingMachine {
 public:
  explicit SlowCounters(std::unique_ptr<Counters> own) : ForwardingMachine(*own), own_(std::move(own)) {}
  void use_node_executor(Executor* executor) override { executor_ = executor; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    executor_->at(executor_->now() + 80ms, [this, commands, up_to, done = std::move(done)]() mutable {
      inner().apply(commands, up_to, std::move(done));
    });
  }

 private:
  const std::unique_ptr<Counters> own_;
  Executor* executor_ = nullptr;
};

TEST_P(HostHealth, ASplitTimesOutIfItsLoopHasJustHung) {
  if (GetParam() == 1) GTEST_SKIP() << "the host has no loops of its own";
  found(3);
  create_many(1);
  for (sim::LaggingLoop& loop : server(1).process->loops)
    loop.timers().pause();
  const sim::SimTime begin = now();
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::timed_out);
  EXPECT_LT(now(), begin + 1min);
}

TEST_P(HostHealth, AHostGetsNoLeadershipsWhileOneOfItsGroupsReplays) {
  found(3, [](HostOptions& options) {
    options.log_bytes = 1u << 30;
    options.segment_bytes = 4u << 20;
  });
  create_many(12);
  for (int count = 1; count <= 60; ++count)
    ASSERT_EQ(add(1, 1, "a " + std::string(260'000, 'x')), std::to_string(count));
  kill(3);
  run_for(5s);
  server(3).options.make_machine = [](const GroupInfo&) {
    return std::make_unique<SlowCounters>(std::make_unique<Counters>());
  };
  start(3);
  run_for(4s);
  ASSERT_LT(replica(3, 1)->raft()->last_applied(), replica(3, 1)->raft()->commit());
  EXPECT_EQ(list(3).led_here, 0u);
  EXPECT_TRUE(poll_until([&] { return list(3).led_here >= 2; }, 10s));
}

TEST_P(HostHealth, AMachineThatBlocksItsThreadIsNamedWithItsGroup) {
  struct Blocking final : SimpleMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    explicit Blocking(sim::Clock& own) : clock(own) {}
    Reply execute(const Command& /*command*/) override { return clock.jump(700ms), "done"; }
    sim::Clock& clock;
  };
  found(1, [this](HostOptions& options) {
    options.make_machine = [this](const GroupInfo&) { return std::make_unique<Blocking>(server(1).computer.clock); };
  });
  ASSERT_TRUE(create({7, {1}}));
  EXPECT_EQ(add(1, 7, "a"), "done");
  run_for(1s);
  EXPECT_THAT(log, testing::ContainsRegex("group 7: the state machine .*Blocking blocked .* for 700 ms"));
}

TEST_P(HostHealth, AStartWarnsOfAnUnfinishedWriteOnlyAfterAPowerCut) {
  const std::string warning = "the log of the groups ended in bytes of an unfinished write";
  found(1);
  create_many(1, {1});
  start(1);
  EXPECT_FALSE(log.contains(warning));
  for (int cuts = 0; cuts < 40 && !log.contains(warning); ++cuts) {
    run_for(3s);
    begin_add(1, 1, std::string(5000, 'a'), 1s, [](const Result<std::string>&) {});
    ASSERT_TRUE(run_until([&] { return host(1).parts().log.is_writing(); }));
    cut_power(1);
    start(1);
  }
  EXPECT_THAT(log, testing::HasSubstr(warning));
}

}  // namespace
}  // namespace keel::test
