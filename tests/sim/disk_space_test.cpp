// Logs and disks that fill and empty. Whenever the data fits again, the cluster must serve again by itself.
#include <string>

#include <gtest/gtest.h>

#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"
#include "keel/storage/write_ahead_log.hpp"
#include "seeds.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// A cluster whose logs and disks are only a few times as large as its data.
class TightCluster {
 public:
  struct Sizes {
    std::size_t nodes = 3;
    std::uint64_t disk_bytes = 2'000'000;
    std::uint64_t log_bytes = 400'000;
    std::uint64_t values = 20;  // of `value_bytes` each
    std::uint64_t seed = 1;
  };
  static constexpr std::uint64_t value_bytes = 4'000;

  explicit TightCluster(const Sizes& sizes) : sizes_(sizes), world_(options()) {
    for (const NodeId id : world_.all())
      world_.checks().expect(id, Trouble::storage_full);
    free_disks();
    world_.elect();
  }

  World& world() { return world_; }
  // Another program takes all but so many bytes.
  void crowd(NodeId id, std::uint64_t free_bytes) {
    world_.disk(id).set_capacity(std::min(world_.disk(id).used_bytes() + free_bytes, sizes_.disk_bytes));
  }
  void free_disks() {
    for (const NodeId id : world_.all())
      world_.disk(id).set_capacity(sizes_.disk_bytes);
  }
  void restart_all() {
    for (const NodeId id : world_.all())
      world_.stop(id);
    for (const NodeId id : world_.all())
      world_.restart(id);
  }
  // Overwrites the values in turn. False if a write is refused for longer than `patience`.
  bool write(int count, Duration patience) {
    for (int i = 0; i < count; ++i) {
      const std::string command = std::to_string(written_ % sizes_.values) + "=" + std::string(value_bytes, '.');
      for (const SimTime end = world_.now() + patience; !try_write(command); world_.run_for(100ms)) {
        if (world_.now() >= end) return false;
      }
      ++written_;
      world_.run_for(20ms);
    }
    return true;
  }
  // For a failed expectation's text.
  std::string describe() {
    std::string text = world_.describe();
    for (const NodeId id : world_.running()) {
      const LogStats log = world_.node(id).status().log;
      text += "\nnode " + std::to_string(id.value()) + " uses " + std::to_string(world_.disk(id).used_bytes()) +
              " of " + std::to_string(sizes_.disk_bytes) + " bytes: log " + std::to_string(log.bytes) + " of " +
              std::to_string(sizes_.log_bytes) + ", left " + std::to_string(log.left) + "; data " +
              std::to_string(sizes_.values * value_bytes) + "; snapshots";
      for (const SnapshotInfo& each : world_.node(id).snapshots())
        text += " " + std::to_string(each.bytes) + " at " + std::to_string(each.base.position.index.value());
    }
    return text;
  }

 private:
  bool try_write(const std::string& text) {
    if (world_.leader() == nobody) return false;
    const SubmittedCommand command = world_.submit_async(world_.leader(), text, {.timeout = 500ms});
    world_.run_until(command.is_answered());
    return command.ok();
  }
  // As the World makes it.
  [[nodiscard]] ClusterId cluster_id() const {
    std::vector<Member> members;
    members.reserve(sizes_.nodes);
    for (std::uint64_t id = 1; id <= sizes_.nodes; ++id)
      members.push_back({.id = NodeId(id)});
    return make_genesis("sim", std::move(members)).cluster_id();
  }
  WorldOptions options() {
    WorldOptions options;
    options.nodes = sizes_.nodes;
    options.seed = sizes_.seed;
    options.tail = 0;
    options.snapshot_part_bytes = 32u << 10;
    options.node.min_free_bytes = 16u << 10;
    options.node.raft.max_entry_bytes = 8u << 10;
    options.node.raft.max_append_bytes = 8u << 10;
    options.node.snapshot_log_bytes = sizes_.log_bytes / 16;
    options.make_log = [this](NodeId id, Disk& disk, Executor& executor) {
      const WriteAheadLogOptions log{
          .segment_bytes = 32u << 10, .max_log_bytes = sizes_.log_bytes, .salt_seed = ++logs_opened_};
      return std::make_unique<WriteAheadLog>(disk, executor, log, LogIdentity{cluster_id(), GroupId(), id});
    };
    return options;
  }

  Sizes sizes_;
  std::uint64_t logs_opened_ = 0;
  std::uint64_t written_ = 0;
  World world_;
};

TEST(DiskSpace, WritesGoOnWhenSpaceReturns) {
  for (const bool restarts : {false, true}) {
    SCOPED_TRACE(restarts);
    TightCluster cluster({.log_bytes = 200'000, .values = 100});
    ASSERT_TRUE(cluster.write(100, 3s));
    cluster.world().run_for(1s);
    for (const NodeId id : cluster.world().all())  // another program also takes whatever the node frees
      cluster.world().disk(id).set_capacity(0);
    ASSERT_FALSE(cluster.write(100, 3s));
    cluster.free_disks();
    if (restarts) cluster.restart_all();
    EXPECT_TRUE(cluster.write(60, 4s));
  }
}

// Three snapshots never fit.
TEST(DiskSpace, DataThatFitsTwiceIsOverwrittenForever) {
  for (const std::size_t nodes : {1, 3}) {
    SCOPED_TRACE(nodes);
    TightCluster cluster({.nodes = nodes, .disk_bytes = 1'300'000, .values = 100});
    ASSERT_TRUE(cluster.write(300, 3s)) << cluster.describe();
    cluster.restart_all();
    EXPECT_TRUE(cluster.write(150, 4s));
  }
}

// The second snapshot, which lets the log be compacted, would be due only after more entries than the log holds.
TEST(DiskSpace, AFullLogIsCompactedWhateverThePolicySays) {
  TightCluster cluster({.nodes = 1, .log_bytes = 200'000});
  cluster.world().options(1).snapshot_policy = [](const SnapshotSituation&) { return false; };
  cluster.restart_all();
  EXPECT_TRUE(cluster.write(150, 4s));
}

TEST(DiskSpace, TheOlderSnapshotIsNotGivenUpForADamagedOne) {
  TightCluster cluster({.nodes = 1});
  World& world = cluster.world();
  ASSERT_TRUE(cluster.write(50, 3s));
  world.run_for(1s);
  const std::vector<SnapshotInfo> before = world.node(1).snapshots();
  ASSERT_EQ(before.size(), 2u);
  std::string newest_part;
  for (const std::string& name : world.disk(1).files()) {
    if (name.contains(".part-")) newest_part = std::max(newest_part, name);
  }
  world.checks().expect(NodeId(1), Trouble::storage_rots);
  world.disk(1).flip(newest_part, 20, 1);
  world.disk(1).set_capacity(0);
  ASSERT_TRUE(world.submit("x=1").ok());
  world.node(1).take_snapshot({});
  world.run_for(1s);
  world.crash(1);
  cluster.free_disks();
  world.restart(1);
  world.elect();
  EXPECT_EQ(world.read(1, "x"), "1");
}

TEST(DiskSpace, AFollowerMakesRoomForTheLeadersSnapshot) {
  TightCluster cluster({.values = 50});
  World& world = cluster.world();
  ASSERT_TRUE(cluster.write(120, 3s));
  world.run_for(1s);
  const NodeId follower = world.some_follower();
  world.stop(follower);
  ASSERT_TRUE(cluster.write(150, 3s));
  cluster.crowd(follower, 100'000);
  world.restart(follower);
  EXPECT_TRUE(world.holds_within(all_caught_up(), 10s));
  EXPECT_EQ(world.events_of<LogReplaced>(follower).size(), 1u);
}

class DiskSpaceSeeds : public testing::TestWithParam<std::uint64_t> {};

TEST_P(DiskSpaceSeeds, ClusterServesAgainAfterDisksFillAndEmpty) {
  Random random(GetParam());
  const std::uint64_t values = random.between(5, 50);
  TightCluster cluster({.nodes = random.chance(0.3) ? 1u : 3u,
                        .disk_bytes = 2 * values * TightCluster::value_bytes + random.between(500'000, 800'000),
                        .log_bytes = random.between(170'000, 800'000),
                        .values = values,
                        .seed = GetParam()});
  World& world = cluster.world();
  for (int round = 0; round < 4; ++round) {
    for (const NodeId id : world.all()) {
      if (random.chance(0.7)) cluster.crowd(id, random.chance(0.5) ? 0 : random.between(0, 150'000));
    }
    (void)cluster.write(static_cast<int>(random.between(10, 60)), 2s);
    if (random.chance(0.5)) cluster.free_disks();
    const NodeId victim(random.between(1, world.size()));
    if (!random.chance(0.5)) continue;
    random.chance(0.5) ? world.crash(victim) : world.stop(victim);
    (void)cluster.write(static_cast<int>(random.between(0, 30)), 2s);
    world.restart(victim);
  }
  cluster.free_disks();
  // A node that needed a new log file on a full disk has stopped, and is restarted by its supervisor.
  for (const NodeId id : world.all()) {
    if (!world.holds(node(id).has_failed())) continue;
    world.crash(id);
    world.restart(id);
  }
  ASSERT_TRUE(cluster.write(60, 10s)) << cluster.describe();
  ASSERT_TRUE(world.holds_within(all_caught_up(), 30s)) << cluster.describe();
  world.settle();
  world.check_commands();
}
INSTANTIATE_TEST_SUITE_P(Seed, DiskSpaceSeeds, testing::Range<std::uint64_t>(1, 1 + seed_count(20)));

}  // namespace
}  // namespace keel::sim
