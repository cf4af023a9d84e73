// How long a follower needs for a snapshot, on virtual time: far away, under load, and when its sender dies.
#include <string>

#include <gtest/gtest.h>

#include "keel/sim/world.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

WorldOptions transfer_options() {
  WorldOptions options;
  options.log = LogKind::memory;
  options.tail = 0;
  options.node.snapshot_log_bytes = 1u << 30;
  return options;
}

void save_snapshot_on(World& world, NodeArg id) {
  bool is_saved = false;
  world.node(id).take_snapshot([&](const Result<Index>& saved) { is_saved = saved.has_value(); });
  world.run_until({"the snapshot is saved", [&](const World&) { return is_saved; }});
}

// Node 3 misses so many values of 100 kB, and then needs a snapshot. Nodes 1 and 2 have different ones.
void leave_node_3_behind(World& world, int values) {
  world.elect(1);
  world.settle();
  world.crash(3);
  for (int i = 0; i < values; ++i)
    ASSERT_TRUE(world.submit(std::to_string(i) + "=" + std::string(100'000, '.')).ok());
  for (const std::uint64_t id : {1, 2, 1, 2}) {
    ASSERT_TRUE(world.submit("x+=.").applied_everywhere());
    save_snapshot_on(world, id);
  }
}

TEST(SnapshotSpeed, FarFollowerNeedsFewRoundTrips) {
  World world(transfer_options());
  leave_node_3_behind(world, 30);
  world.network().set_link(1, 3, {.min_latency = 150ms, .max_latency = 150ms});
  world.restart(3);
  EXPECT_TRUE(world.holds_within(all_caught_up(), 2s));
  EXPECT_EQ(world.events_of<SnapshotRestored>(3).size(), 1u);
}

TEST(SnapshotSpeed, NextLeaderTakesOverAtOnceFromADeadSender) {
  WorldOptions options = transfer_options();
  options.node.snapshot_bytes_per_second = 300'000;
  World world(options);
  leave_node_3_behind(world, 9);
  world.restart(3);
  world.run_until(Messages::of<SnapshotPart>().nth(5), Moment::delivered);
  world.crash(1);
  world.run_until(node(2).is_leader());
  EXPECT_TRUE(world.holds_within(node(2).is_ready(), 4s)) << "a transfer takes 3 s";
}

// The leader takes a snapshot every half second. The transfer and the entries that gather meanwhile take much longer.
TEST(SnapshotSpeed, FollowerUnderLoadNeedsOnlyOneSnapshot) {
  WorldOptions options = transfer_options();
  options.node.snapshot_policy = [](const SnapshotSituation& now) { return now.log_bytes > 25'000; };
  options.node.snapshot_bytes_per_second = 50'000;
  options.node.raft.max_inflight_bytes = options.node.raft.max_append_bytes = 10'000;
  World world(options);
  leave_node_3_behind(world, 3);
  world.network().set_link(1, 3, {.min_latency = 150ms, .max_latency = 150ms});
  world.restart(3);
  world.run_until(Messages::of<SnapshotRequest>(), Moment::delivered);  // an offer alone holds no log
  const auto lag = [&] { return world.raft(1).commit() - world.raft(3).commit(); };
  for (int i = 0; i < 600 && (i == 0 || lag() > 5); ++i) {
    ASSERT_TRUE(world.submit("x=" + std::string(5'000, '.')).ok());
    world.run_for(100ms);
  }
  EXPECT_LE(lag(), 5u);
  EXPECT_EQ(world.events_of<LogReplaced>(3).size(), 1u);
}

}  // namespace
}  // namespace keel::sim
