// Settings whose timeouts are too short for the network or the disks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

Result<Index> change_settings(World& world, const ClusterSettings& settings) {
  return world.change_members({}, {.cluster = {.settings = settings}});
}

TEST(ShortTimeouts, AreRefusedWithTheMeasurements) {
  World world({.link = {.min_latency = 20ms, .max_latency = 20ms}, .log = LogKind::memory, .sync_latency = 10ms});
  world.elect(1);
  world.run_for(5s);
  for (const ClusterSettings& settings : std::vector<ClusterSettings>{{.election_timeout = 2ms},
                                                                      {.election_timeout = 100ms},
                                                                      {.heartbeat_interval = 10us},
                                                                      {.write_stall_timeout = 4ms},
                                                                      {.write_stall_timeout = 20ms}}) {
    const auto changed = change_settings(world, settings);
    ASSERT_FALSE(changed);
    EXPECT_EQ(changed.error().code, ErrorCode::invalid);
    EXPECT_THAT(changed.error().message, testing::HasSubstr("for a round trip to a majority"));
  }
  EXPECT_TRUE(change_settings(world, {.election_timeout = 250ms, .write_stall_timeout = 200ms}));
  EXPECT_TRUE(change_settings(world, {.write_stall_timeout = 0ms}));
}

// The settings were right until the network and the disks became slow. All nodes restart, so none remembers better times.
class OutgrownTimeouts : public testing::TestWithParam<std::tuple<std::size_t, bool>> {};
INSTANTIATE_TEST_SUITE_P(Of, OutgrownTimeouts, testing::Combine(testing::Values(1, 3), testing::Bool()));

TEST_P(OutgrownTimeouts, CanBeChangedBack) {
  const auto [nodes, of_elections] = GetParam();
  World world({.nodes = nodes, .keep_events = false, .tail = 0});
  world.elect(1);
  ASSERT_TRUE(change_settings(
      world, of_elections ? ClusterSettings{.election_timeout = 30ms} : ClusterSettings{.write_stall_timeout = 30ms}));
  world.settle();
  world.network().set_links({.min_latency = 50ms, .max_latency = 50ms});
  for (const NodeId id : world.all()) {
    world.crash(id);
    world.checks().expect(id, Trouble::storage_stalls);
    world.disk(id).slow_down(50ms);
    world.restart(id);
  }
  world.run_for(40s);
  const std::size_t leaderships = world.leaderships();
  for (int i = 0; i < 20; ++i)
    ASSERT_TRUE(world.submit("k=1").ok());
  EXPECT_EQ(world.leaderships(), leaderships);
  EXPECT_TRUE(world.raft(world.leader()).status().falls_back);
  ASSERT_TRUE(change_settings(world, {.election_timeout = 900ms}));
  world.settle();
  for (const NodeId id : world.all())
    EXPECT_EQ(world.raft(id).options().election_timeout, 900ms);
}

TEST(ShortTimeouts, ThatWorkSurviveFailoversAndPartitions) {
  World world;
  world.elect(1);
  ASSERT_TRUE(change_settings(world, {.election_timeout = 100ms}));
  for (int i = 0; i < 5; ++i) {
    world.network().isolate(world.leader());
    world.run_for(10s);
    world.network().heal();
    world.settle();
  }
  for (const NodeId id : world.all())
    EXPECT_EQ(world.raft(id).options().election_timeout, 100ms);
}

}  // namespace
}  // namespace keel::sim
