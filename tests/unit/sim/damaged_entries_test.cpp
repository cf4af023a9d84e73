// Logs with single damaged entries, of which other nodes have intact copies.
#include <algorithm>

#include <gtest/gtest.h>

#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

constexpr int marked_values = 40;

std::string marked_value(int number) { return "<" + std::to_string(number) + ">" + std::string(200, '.'); }

// Flips a bit of the entry with this value, `before` bytes before the value: 30 are in the frame's header.
void flip_in_entry(World& world, NodeArg node, int number, std::size_t before = 0) {
  const std::string mark = "<" + std::to_string(number) + ">";
  for (const std::string& name : world.disk(node).files()) {
    if (!segment_sequence(name)) continue;
    const std::vector<std::byte> bytes = world.disk(node).contents(name);
    const auto found = std::ranges::search(bytes, std::as_bytes(std::span(mark)));
    if (found.empty()) continue;
    world.disk(node).flip(name, static_cast<std::uint64_t>(found.begin() - bytes.begin()) - before, 3);
    world.checks().expect(node.id, Trouble::storage_rots);
    return;
  }
  FAIL() << "no entry has " << mark;
}

// With small segments the damage is in sealed ones, and found only when the entry is read.
class DamagedEntries : public testing::TestWithParam<std::uint64_t> {
 protected:
  static WorldOptions options(std::uint64_t seed) { return {.seed = seed, .segment_bytes = GetParam()}; }
  static void write_and_stop(World& world) {
    world.elect(1);
    for (int i = 0; i < marked_values; ++i)
      ASSERT_TRUE(world.submit("k" + std::to_string(i) + "=" + marked_value(i)).ok());
    world.settle();
    for (const NodeId id : world.all())
      world.stop(id);
  }
  static void expect_everything(World& world) {
    world.elect();
    world.settle();
    for (const NodeId id : world.running()) {
      for (int i = 0; i < marked_values; ++i)
        EXPECT_EQ(world.read(id, "k" + std::to_string(i)), marked_value(i));
    }
  }
};
INSTANTIATE_TEST_SUITE_P(InSegmentsOf, DamagedEntries, testing::Values(4096, 65536));

TEST_P(DamagedEntries, AreReplacedWhenEveryNodeHasSome) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    World world(options(seed));
    write_and_stop(world);
    Random random(seed);
    for (int i = 0; i < marked_values - 1; i += 1 + static_cast<int>(random.below(std::uint64_t{8}))) {
      const bool hits_header = random.chance(0.3);
      flip_in_entry(world, NodeId(1 + random.below(std::uint64_t{3})), i, hits_header ? 30 : 0);
    }
    for (const NodeId id : world.all())
      world.restart(id);
    expect_everything(world);
  }
}

TEST_P(DamagedEntries, AreReplacedOnDiskWithoutTheThirdNode) {
  World world(options(1));
  write_and_stop(world);
  flip_in_entry(world, 1, 5);
  flip_in_entry(world, 2, 20);
  world.restart(1);
  world.restart(2);
  expect_everything(world);
  EXPECT_EQ(world.count_of<EntriesLost>(), 0u);
  EXPECT_EQ(world.count_of<RepairEnded>(), 2u);
  world.forget_events();
  for (const std::uint64_t id : {1, 2}) {
    world.crash(id);
    world.restart(id);
  }
  expect_everything(world);
  EXPECT_EQ(world.count_of<RepairStarted>(), 0u);
}

// Heads of records and configuration entries too, which no peer can replace.
TEST_P(DamagedEntries, AreRepairedWhereverOneBitOfEachLogFlips) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    World world(options(seed));
    write_and_stop(world);
    Random random(seed);
    // Each node has its own third of the first 3,000 bytes, where the logs have the same entries.
    for (const NodeId id : world.all()) {
      const std::uint64_t at = segment_prefix + (id.value() + seed) % 3 * 1000 + random.below(std::uint64_t{600});
      world.disk(id).flip(segment_name(1), at, static_cast<unsigned>(seed % 8));
      world.checks().expect(id, Trouble::storage_rots);
      world.restart(id);
    }
    expect_everything(world);
  }
}

// Its holder has the longest log, but as a leader it could commit nothing.
TEST_P(DamagedEntries, ThatNobodyElseHasKeepTheirNodeFromLeading) {
  World world(options(1));
  world.elect(1);
  world.settle();
  world.network().isolate(1);
  world.submit_async(1, "k=" + marked_value(1));
  world.submit_async(1, "k=" + marked_value(2));
  world.run_for(300ms);
  world.stop(1);
  flip_in_entry(world, 1, 1);
  world.crash(2);
  world.crash(3);
  world.network().heal();
  for (const NodeId id : world.all())
    world.restart(id);
  world.run_for(100ms);
  world.fire_timer(1, Timer::election);
  world.run_for(100ms);
  EXPECT_NE(world.raft(1).role(), RoleName::leader);
  world.elect();
  EXPECT_TRUE(world.submit("k=new").ok());
  world.settle();
  EXPECT_EQ(world.read(1, "k"), "new");
}

}  // namespace
}  // namespace keel::sim
