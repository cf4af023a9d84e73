#include "keel/sim/world.hpp"

#include <gtest/gtest.h>

#include "keel/sim/sim_disk.hpp"

namespace keel::sim {
namespace {

// Requests to a crashed process are never answered, and their callers are notified.
TEST(World, TellsWhoWaitedWhenAProcessDies) {
  World world;
  const NodeId leader = world.elect();
  int told = 0;
  const SubmittedCommand command = world.post_command(leader, "x=1", {}, [&] { ++told; });
  const SubmittedRead read = world.post_read(leader, {}, [](StateMachine&) { return std::string(); }, [&] { ++told; });
  world.crash(leader);
  EXPECT_EQ(told, 2);
  EXPECT_TRUE(command.is_lost());
  EXPECT_TRUE(read.is_lost());
}

// The caller may already be destroyed.
TEST(World, TellsNobodyWhenItEnds) {
  int told = 0;
  {
    World world;
    const NodeId leader = world.elect();
    world.post_command(leader, "x=1", {}, [&] { ++told; });
    world.post_read(leader, {}, [](StateMachine&) { return std::string(); }, [&] { ++told; });
  }
  EXPECT_EQ(told, 0);
}

TEST(World, RepeatsAJoinThatACrashHasInterruptedAfterTheNotes) {
  int empty_logs = 0;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    World world({.nodes = 2, .seed = seed, .log = LogKind::write_ahead});
    const NodeId joiner(2);
    world.crash(joiner);
    world.renew_disk(joiner);
    world.restart(joiner);
    while (world.checks().durable(joiner).notes.empty())
      ASSERT_TRUE(world.step());
    world.crash(joiner);
    const Result<void> started = world.try_restart(joiner);
    ASSERT_TRUE(started) << started.error().message;
    empty_logs += world.checks().durable(joiner).last() == Index() ? 1 : 0;
  }
  EXPECT_GT(empty_logs, 0) << "the first entry survived every crash";
}

// The inputs that one node receives at the same time.
struct ArrivalTimes final : TraceSink {
  void on_trace(const TraceEvent& event) override {
    if (event.kind != TraceKind::delivered && event.kind != TraceKind::durable) return;
    off_grain += event.at.time_since_epoch() % grain == Duration(0) ? 0 : 1;
    ++inputs;
  }
  Duration grain = std::chrono::milliseconds(2);
  std::size_t inputs = 0;
  std::size_t off_grain = 0;
};

// hazard: H42
TEST(World, AGrainGathersWhatComesIntoTurns) {
  for (const LogKind log : {LogKind::write_ahead, LogKind::memory}) {
    ArrivalTimes arrivals;
    WorldOptions options{.log = log, .grain = arrivals.grain};
    options.link.max_latency = std::chrono::milliseconds(3);
    const auto turns = [&options](TraceSink* sink) {
      World world(options);
      if (sink != nullptr) world.add_sink(*sink);
      const NodeId leader = world.elect();
      const auto gathered = [&world] { return world.counters().of("turns: with a message and a write's end"); };
      const auto before = gathered();  // nodes that start at the same time run in step for a while
      for (int i = 0; i < 50; ++i) {
        world.submit_async(leader, "x=1");
        world.run_for(std::chrono::microseconds(700));
      }
      world.settle();
      return gathered() - before;
    };
    EXPECT_GE(turns(&arrivals), 10u);
    EXPECT_GE(arrivals.inputs, 100u);
    EXPECT_EQ(arrivals.off_grain, 0u);
    options.grain = {};
    EXPECT_EQ(turns(nullptr), 0u);
  }
}

// Power loss removes acknowledged entries that the disk had reported as synced. The leader detects that and sends them
// again. hazard: H51
TEST(World, ADiskMayLoseWhatItCalledSynced) {
  World world;
  world.elect(1);
  world.settle();
  SimMedia earlier = world.disk(2).copy(7);
  ASSERT_TRUE(world.submit(1, "x=1").ok());
  world.settle();
  world.crash(2);
  world.revert_disk(2, std::move(earlier));
  world.restart(2);
  EXPECT_EQ(world.checks().lost_entries(NodeId(2)), LostEntries::unnoticed);
  world.settle();
  EXPECT_EQ(world.events_of<EntriesLost>(2).size(), 1u);
  EXPECT_EQ(world.checks().lost_entries(NodeId(2)), LostEntries::none);
  EXPECT_EQ(world.read(2, "x"), "1");
}

}  // namespace
}  // namespace keel::sim
