// Timers in clusters on virtual time.
#include <gtest/gtest.h>

#include "alarms.hpp"
#include "keel/port/speculative_machine.hpp"
#include "keel/sim/world.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;
using test::Alarms;

template <class Machine = Alarms>
WorldOptions with_alarms() {
  WorldOptions options;
  options.node.start = Start::join_or_found;
  options.node.check_interval = {};
  options.machine = [](NodeId) { return std::make_unique<Machine>(); };
  return options;
}

const test::AlarmModel& model_of(World& world, NodeArg node) {
  return dynamic_cast<Alarms&>(world.machine(node)).model();
}

// On every node that is up, and at the same indexes.
void expect_fired(World& world, std::uint64_t count) {
  world.settle();
  for (const NodeId node : world.running()) {
    EXPECT_EQ(model_of(world, node).fired(), count) << "node " << node.value();
    EXPECT_EQ(model_of(world, node).wrong(), "");
    EXPECT_EQ(model_of(world, node).text(), model_of(world, world.leader()).text());
    EXPECT_EQ(world.node(node).status().timers, model_of(world, node).pending());
  }
}

void save_snapshot(World& world, NodeArg node) {
  std::optional<Result<Index>> saved;
  world.node(node).take_snapshot([&](Result<Index> index) { saved = std::move(index); });
  world.run_until(Condition("the snapshot is saved", [&](const World&) { return saved.has_value(); }));
  ASSERT_TRUE(saved.value()) << saved.value().error().message;
}

TEST(Timers, FireOnTimeWhenNobodyWritesAndThenTheLogRests) {
  World world(with_alarms());
  const NodeId leader = world.elect();
  const Index set = world.submit("set a 5000 end").index();
  world.run_for(4980ms);
  EXPECT_EQ(world.raft(leader).log().last().index, set);
  world.run_for(40ms);
  EXPECT_EQ(model_of(world, leader).fired(), 1u);
  world.run_for(1min);
  expect_fired(world, 1);
  EXPECT_EQ(world.raft(leader).log().last().index, set.next());
}

TEST(Timers, AtTheEndsOfTimeNeverFireOrFireAtOnce) {
  struct Extremes final : Alarms {
    Reply execute(const Command& command) override {
      if (command.is_timer()) return command.cancel("never") ? "both" : "one";
      const bool are_set = command.schedule("never", WallTime::max()) && command.schedule("past", WallTime::min());
      return are_set ? "set" : "refused";
    }
  };
  World world(with_alarms<Extremes>());
  world.elect();
  EXPECT_EQ(world.submit("").reply(), "set");
  world.run_for(3s);
  ASSERT_EQ(world.checks().applied_commands().size(), 2u);
  EXPECT_EQ(world.checks().applied_commands().back().reply, "both");
}

TEST(Timers, DoNotFireIfCancelledOrReplacedWhileTheirEntryIsOnItsWay) {
  World world(with_alarms());
  const NodeId leader = world.elect();
  world.submit("set a 100 old set b 100 old");
  world.hold(Messages::of<AppendRequest>());
  const SubmittedCommand change = world.submit_async(leader, "cancel a set b 60000 new");
  world.run_for(200ms);
  EXPECT_EQ(world.raft(leader).log().last().index, change.index() + 2);
  world.release();
  expect_fired(world, 0);
  world.run_for(1min);
  expect_fired(world, 1);
}

TEST(Timers, MayCancelOneThatIsDueAtTheSameMoment) {
  World world(with_alarms());
  world.elect();
  world.submit("set a 100 cancel,b set b 100 end set c 100 end");
  world.run_for(1s);
  expect_fired(world, 2);
}

TEST(Timers, FireOnceIfTheLeaderDiesAtAnyMoment) {
  for (Duration moment = 99ms; moment < 104ms; moment += 100us) {
    World world(with_alarms());
    const NodeId first = world.elect();
    world.submit("set a 100 end");
    world.run_for(moment);
    world.crash(first);
    world.elect();
    world.restart(first);
    world.run_for(1s);
    expect_fired(world, 1);
  }
}

TEST(Timers, WaitWithoutSpinningWhileTheLeaderRefusesEntries) {
  World world(with_alarms());
  world.elect(NodeArg(1));
  world.submit("set a 100 end");
  world.drop(Messages::any().to(NodeArg(2)));
  world.node(NodeArg(1)).transfer_leadership(NodeId(2), {});
  for (const SimTime end = world.now() + 5s; world.now() < end;)
    ASSERT_TRUE(world.step() && world.steps() < 20'000);
  world.release();
  expect_fired(world, 1);
}

TEST(Timers, SurviveSnapshotsAndARestartOfAllAndReachANodeThatLags) {
  World world(with_alarms());
  world.elect(NodeArg(1));
  world.crash(NodeArg(3));
  for (const char* command : {"set a 60000 end", "set b 60000 end", "cancel a"}) {
    world.submit(command);
    world.run_for(200ms);
    save_snapshot(world, NodeArg(1));
    save_snapshot(world, NodeArg(2));
  }
  world.crash(NodeArg(1));
  world.crash(NodeArg(2));
  for (const NodeId node : world.all())
    world.restart(node);
  expect_fired(world, 0);
  EXPECT_FALSE(world.events_of<SnapshotRestored>(NodeArg(3)).empty());
  world.elect(NodeArg(3));
  world.run_for(1min);
  expect_fired(world, 1);
}

TEST(Timers, ThatAreDueTogetherLetCommandsPass) {
  World world(with_alarms());
  const NodeId leader = world.elect();
  std::string many;
  for (int i = 0; i < 5000; ++i)
    many += fmt::format("set t{} 1000 end ", i);
  world.submit(many);
  world.run_until(Condition("a timer has fired", [&](const World&) { return model_of(world, leader).fired() > 0; }));
  world.submit("");
  EXPECT_LT(model_of(world, leader).fired(), 5000u);
  world.run_for(1s);
  expect_fired(world, 5000);
}

TEST(Timers, WithMoreDataThanAnEntryMayHaveStillFire) {
  struct Large final : Alarms {
    Reply execute(const Command& command) override {
      if (command.is_timer()) return std::to_string(command.bytes.size());
      return command.schedule("a", command.time(), std::string(100'000, 'x')) ? "set" : "refused";
    }
  };
  WorldOptions options = with_alarms<Large>();
  options.node.raft.max_entry_bytes = 50'000;
  World world(options);
  world.elect();
  world.submit("");
  world.run_for(1s);
  EXPECT_EQ(world.checks().applied_commands().back().reply, "100000");
}

TEST(Timers, ThatCrashEveryReplicaCanBeSkippedForGood) {
  struct Fragile final : Alarms {
    Reply execute(const Command& command) override {
      if (command.is_timer()) throw std::runtime_error("a bug");
      return Alarms::execute(command);
    }
  };
  World world(with_alarms<Fragile>());
  world.elect();
  const Index timer = world.submit("set a 5000 end").index().next();
  for (const NodeId node : world.all()) {
    world.options(node).skip_entry = timer.next();  // after the next leader's first entry
    world.crash(node);
  }
  for (const NodeId node : world.all())
    world.restart(node);
  ASSERT_EQ(world.raft(world.elect()).log().last().index, timer);
  world.run_for(10s);
  EXPECT_EQ(world.submit("set b 100000 end").reply(), "");
  world.settle();
  for (const NodeId node : world.all()) {
    EXPECT_FALSE(world.node(node).status().failure);
    EXPECT_EQ(world.node(node).status().timers, 1u);
  }
}

TEST(Timers, AreRefusedAtFormatLevelOne) {
  WorldOptions options = with_alarms();
  options.node.start.reset();
  World world(options);
  world.elect();
  EXPECT_EQ(world.submit("set a 1 end cancel a").reply(), "wrong_versionnone");
}

TEST(Timers, AreRefusedToAMachineThatMightLoseThem) {
  struct Silent final : Alarms {
    [[nodiscard]] bool state_is_in_memory() const override { return false; }
  };
  struct Early final : Alarms {
    [[nodiscard]] bool wants_appended() const override { return true; }
  };
  for (const WorldOptions& options : {with_alarms<Silent>(), with_alarms<Early>()}) {
    World world(options);
    world.elect();
    EXPECT_EQ(world.submit("set a 1 end").reply(), "unsupported");
  }
}

TEST(Timers, StopAMachineThatHasKeptItsStateWithoutThem) {
  WorldOptions options = with_alarms();
  options.durable_machine = true;
  World world(options);
  world.elect(NodeArg(1));
  world.submit("set a 5000 end");
  world.settle();
  world.stop(NodeArg(3));
  world.restart(NodeArg(3));
  world.checks().expect(NodeId(3), Trouble::machine_fails);
  world.run_for(10s);
  const auto failure = world.node(NodeArg(3)).status().failure;
  EXPECT_TRUE(failure && failure->message.contains("but not its timers"));
}

}  // namespace
}  // namespace keel::sim
