// A state machine that differs is found by the nodes themselves, in whole clusters with lost messages and crashes.
#include <gtest/gtest.h>

#include "keel/sim/random.hpp"
#include "keel/sim/register_machine.hpp"
#include "keel/sim/world.hpp"
#include "seeds.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// Changes the state as no command did.
void plant_difference(World& world, NodeId node) {
  world.checks().expect(node, Trouble::machine_differs);
  constexpr std::string_view change = "planted=1";
  dynamic_cast<RegisterMachine&>(world.machine(node))
      .execute({Index(), Term(), EntryKind::command, std::as_bytes(std::span(change)), {}, nullptr});
}

void expect_to_be_found(std::uint64_t seed, bool on_leader) {
  SCOPED_TRACE("seed " + std::to_string(seed));
  Random random(seed);
  WorldOptions options{.nodes = random.chance(0.5) ? 3u : 5u, .seed = seed, .log = LogKind::memory};
  options.node.start = Start::new_cluster;
  options.node.check_interval = 3s;
  options.node.snapshot_log_bytes = 2000;
  options.machine_latency = random.between(Duration(0), 5ms);
  options.link.loss = 0.05;
  World world(options);
  world.elect();
  world.run_for(1s);
  const NodeId leader = world.elect();
  const NodeId planted = on_leader ? leader : world.some_follower();
  const NodeId restarted = planted == leader ? world.some_follower() : leader;
  world.crash(restarted);
  world.restart(restarted);
  plant_difference(world, planted);
  for (int step = 0; step < 600 && world.node(planted).status().differs_at == Index(); ++step) {
    world.submit_async(NodeId(random.between(1, options.nodes)), "k+=x");
    world.run_for(100ms);
  }
  world.run_for(10s);
  for (const NodeId node : world.all()) {
    EXPECT_EQ(world.node(node).status().differs_at != Index(), node == planted) << "node " << node.value();
    EXPECT_FALSE(world.events_of<StatesDiffer>(node).empty());
  }
  EXPECT_NE(world.elect(), planted);
  EXPECT_TRUE(world.submit("after=1").ok());
}

TEST(DifferingMachine, IsFoundOnAFollower) {
  for (std::uint64_t seed = 1; seed <= seed_count(20); ++seed)
    expect_to_be_found(seed, false);
}

TEST(DifferingMachine, IsFoundOnTheLeader) {
  for (std::uint64_t seed = 1; seed <= seed_count(20); ++seed)
    expect_to_be_found(seed, true);
}

}  // namespace
}  // namespace keel::sim
