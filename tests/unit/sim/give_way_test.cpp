// A leader whose heartbeats pass and whose entries do not.
#include <gtest/gtest.h>

#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

Messages entries_from(NodeArg node) { return Messages::of<AppendRequest>().with_entries().from(node); }

TEST(StuckLeader, GivesWayAndStaysAway) {
  for (const Messages& lost :
       {entries_from(1), Messages::of<AppendRequest>().from(1), Messages::of<AppendReply>().to(1)}) {
    SCOPED_TRACE(lost.text());
    World world;
    world.elect(1);
    ASSERT_TRUE(world.change_members({{.id = NodeId(1), .priority = 200}}));
    world.drop(lost);
    world.submit_async(1, "k=1");
    world.run_until(!node(1).is_leader(), 11s);
    EXPECT_TRUE(world.raft(1).status().gave_way);
    world.run_while(!node(1).is_leader(), 40s);
    EXPECT_TRUE(world.submit("k=2").ok());
  }
}

TEST(StuckLeader, LetsTheOthersCampaignFirst) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    World world({.seed = seed});
    world.elect(1);
    world.drop(entries_from(1) || Messages::of<TimeoutNow>());
    world.submit_async(1, "k=1");
    world.run_until(!node(1).is_leader(), 6s);
    world.run_while(!node(1).is_leader(), 10s);
    EXPECT_TRUE(world.submit("k=2").ok());
  }
}

TEST(StuckLeader, StaysIfTheOthersCannotDoWithoutIt) {
  World world;
  world.elect(1);
  world.crash(3);
  world.drop(entries_from(1));
  world.submit_async(1, "k=1");
  world.run_while(node(1).is_leader(), 30s);
}

TEST(HealthyLeader, StaysWhileAMinorityGetsNoEntries) {
  World world;
  world.elect(1);
  world.drop(entries_from(1).to(3));
  EXPECT_TRUE(world.submit(1, "k=1").ok());
  world.run_while(node(1).is_leader(), 30s);
}

TEST(HealthyLeader, StaysWhileALargeEntryCrossesASlowLink) {
  World world;
  world.elect(1);
  world.network().delay(Messages::of<AppendRequest>(), 20s);
  const SubmittedCommand large = world.submit_async(1, "k=" + std::string(500'000, '.'));
  world.run_while(node(1).is_leader(), 25s);
  EXPECT_TRUE(large.ok());
}

// Nothing is committed for half a minute, because each follower takes one entry a second.
TEST(HealthyLeader, StaysWhileItsFollowersCatchUp) {
  WorldOptions options;
  options.node.raft.max_append_entries = options.node.raft.max_inflight_messages = 1;
  World world(options);
  world.elect(1);
  world.crash(3);
  for (int i = 0; i < 30; ++i)
    ASSERT_TRUE(world.submit(1, "k=1").ok());
  world.network().delay(Messages::of<AppendRequest>().to(3), 1s);
  world.restart(3);
  world.drop(entries_from(1).to(2));
  const SubmittedCommand last = world.submit_async(1, "k=2");
  world.run_while(node(1).is_leader(), 45s);
  EXPECT_TRUE(last.ok());
}

}  // namespace
}  // namespace keel::sim
