// Nodes that do not know how far their logs reached.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"
#include "sim/random/log_damage.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

void write_keys(World& world, int count) {
  for (int i = 0; i < count; ++i)
    ASSERT_TRUE(world.submit("k=" + std::to_string(i) + std::string(100, '.')).ok());
}

void crash_with_damage(World& world, NodeArg node, EndDamage how, std::uint64_t bytes = 1500) {
  world.crash(node);
  ASSERT_TRUE(destroy_log_end(world.disk(node), how, bytes));
  world.checks().log_cut(node.id);
}

// Leaves the beginning of a write that never ended.
void crash_with_torn_write(World& world, NodeArg node) {
  world.crash(node);
  std::vector<std::byte> bytes = world.disk(node).contents(segment_name(1));
  const auto last = std::find_if(bytes.rbegin(), bytes.rend(), [](std::byte b) { return b != std::byte{}; });
  *(last.base() + 600) = std::byte{1};
  world.disk(node).put(segment_name(1), bytes);
}

Condition somebody_leads() {
  return {"some node leads", [](const World& world) { return world.leader() != nobody; }};
}

// Nodes 1 and 2 have committed entries that node 3 lacks. All are down, and the log of node 2 has lost its end.
class DestroyedLogEnd : public testing::TestWithParam<std::tuple<EndDamage, bool>> {
 protected:
  DestroyedLogEnd() {
    world_.elect(1);
    write_keys(world_, 5);
    world_.crash(3);
    write_keys(world_, 20);
    world_.crash(1);
  }
  static EndDamage damage() { return std::get<0>(GetParam()); }
  void expect_everything() {
    world_.elect();
    world_.settle();
    EXPECT_THAT(world_.read(2, "k"), testing::StartsWith("19."));
  }

  World world_{{.pre_vote = std::get<1>(GetParam())}};
};
INSTANTIATE_TEST_SUITE_P(By, DestroyedLogEnd,
                         testing::Combine(testing::Values(EndDamage::removed, EndDamage::shortened, EndDamage::wiped),
                                          testing::Bool()));

TEST_P(DestroyedLogEnd, ElectsNobodyWhoMayLackEntries) {
  crash_with_damage(world_, 2, damage(), 4500);
  world_.restart(2);
  world_.restart(3);
  world_.run_while(!somebody_leads(), 12s);
  world_.crash(2);  // the files no longer show the damage
  world_.restart(2);
  world_.run_while(!somebody_leads(), damage() == EndDamage::wiped ? 12s : 60s);
  world_.restart(1);
  world_.run_until(somebody_leads(), 6s);
  expect_everything();
}

TEST_P(DestroyedLogEnd, IsRepairedWithoutANewWrite) {
  world_.restart(1);
  world_.restart(3);
  world_.elect(1);
  write_keys(world_, 20);
  world_.settle();
  crash_with_damage(world_, 2, damage());
  const LogPosition last = world_.raft(1).log().last();
  world_.restart(2);
  world_.run_for(2s);
  EXPECT_EQ(world_.raft(2).log().last(), last);
  EXPECT_FALSE(world_.raft(2).doubt());
  EXPECT_EQ(world_.events_of<RepairEnded>(2).size(), 1u);
  world_.crash(1);
  world_.crash(2);
  world_.restart(2);
  world_.run_until(somebody_leads(), 6s);
  expect_everything();
}

TEST(DoubtedLog, DoesNotKeepTheLastLeaderFromLeadingAgain) {
  World world;
  world.elect(1);
  world.crash(3);
  write_keys(world, 20);
  crash_with_damage(world, 2, EndDamage::removed);
  world.run_until(node(1).is_follower());
  world.restart(2);
  world.run_until(node(1).is_ready(), 5s);
}

TEST(DoubtedLog, IsNotTakenForAnEmptyDirectory) {
  World world;
  world.elect(1);
  world.crash(3);
  write_keys(world, 20);
  crash_with_damage(world, 2, EndDamage::removed);
  world.run_until(node(1).is_follower());
  world.options(2).start = Start::existing;
  world.restart(2);
  world.run_until(node(1).is_ready(), 5s);
  EXPECT_THAT(world.read(2, "k"), testing::StartsWith("19."));
}

TEST(DoubtedLog, OutlastsARestart) {
  World world;
  world.elect(1);
  write_keys(world, 5);
  crash_with_damage(world, 2, EndDamage::removed);
  world.network().isolate(2);
  world.restart(2);
  world.run_for(1s);
  world.crash(2);
  world.restart(2);
  EXPECT_EQ(world.raft(2).doubt().end, LogEnd::lost);
}

TEST(DoubtedLog, EndsWithoutANewWrite) {
  World world;
  world.elect(1);
  write_keys(world, 5);
  world.settle();
  crash_with_torn_write(world, 2);
  world.restart(2);
  world.run_for(1s);
  EXPECT_FALSE(world.raft(2).doubt());
}

TEST(DoubtedLog, NeedsOneSureVoterOfTwo) {
  World world({.nodes = 2});
  world.elect(2);
  write_keys(world, 20);
  world.crash(1);
  crash_with_damage(world, 2, EndDamage::shortened);
  world.restart(1);
  world.restart(2);
  world.run_until(node(1).is_ready(), 5s);
  world.settle();
}

TEST(DoubtedLog, OfAMajorityElectsNobody) {
  World world;
  world.elect(1);
  world.crash(3);
  write_keys(world, 20);
  for (const int id : {1, 2})
    crash_with_damage(world, id, EndDamage::removed);
  for (const NodeId id : world.all())
    world.restart(id);
  world.run_while(!somebody_leads(), 60s);
}

TEST(TornLogs, DelayNoElectionWhenAllVotersAreBack) {
  World world;
  world.elect(1);
  write_keys(world, 5);
  for (const NodeId id : world.all())
    crash_with_torn_write(world, id);
  for (const NodeId id : world.all()) {
    world.restart(id);
    ASSERT_EQ(world.raft(id).doubt().end, LogEnd::torn);
  }
  world.run_until(somebody_leads(), 3s);
  for (const NodeId id : world.all())
    EXPECT_TRUE(world.events_of<OptionsWarning>(id).empty());
}

TEST(TornLogs, WaitForAbsentVotersFromWhenAMajorityIsThere) {
  WorldOptions options;
  options.node.raft.absent_member_wait = 30s;
  World world(options);
  world.elect(1);
  write_keys(world, 5);
  world.crash(1);
  world.crash(3);
  crash_with_torn_write(world, 2);
  world.restart(2);
  world.run_for(60s);
  world.restart(3);
  world.run_while(!somebody_leads(), 30s);
  world.run_until(somebody_leads(), 6s);
  EXPECT_THAT(world.events_of<OptionsWarning>(2).back().what, testing::HasSubstr("within absent_member_wait"));
}

TEST(DoubtedLog, MakesEachWaitingNodeSayOnceWhomItWaitsFor) {
  for (const bool is_torn : {true, false}) {
    World world;
    world.elect(1);
    write_keys(world, 20);
    world.settle();
    world.crash(1);
    world.crash(3);
    is_torn ? crash_with_torn_write(world, 2) : crash_with_damage(world, 2, EndDamage::shortened);
    world.restart(2);
    world.restart(3);
    const auto warns = testing::ElementsAre(testing::Field(
        &OptionsWarning::what,
        testing::AllOf(testing::HasSubstr("waits for node 1"), testing::HasSubstr("the log of node 2"))));
    world.run_for(2200ms);
    EXPECT_THAT(world.events_of<OptionsWarning>(3), warns);
    world.run_while(!somebody_leads(), 10s);
    EXPECT_THAT(world.events_of<OptionsWarning>(3), warns);
    if (is_torn) {
      EXPECT_THAT(world.events_of<OptionsWarning>(2), warns);
    }
    EXPECT_THAT(world.node(3).status().why_no_leader, testing::HasSubstr("waits for node 1"));
  }
}

TEST(TornLogs, DoNotDelayASingleNode) {
  World world({.nodes = 1});
  world.elect(1);
  write_keys(world, 5);
  crash_with_torn_write(world, 1);
  world.restart(1);
  world.run_until(somebody_leads(), 3s);
}

TEST(WholeLogs, NeedNoWaitForAbsentVoters) {
  World world;
  world.elect(1);
  write_keys(world, 5);
  for (const NodeId id : world.all())
    world.crash(id);
  world.restart(2);
  world.restart(3);
  world.run_until(somebody_leads(), 3s);
}

class GrownCluster : public testing::Test {
 protected:
  GrownCluster() {
    world_.elect(1);
    write_keys(world_, 10);
    EXPECT_TRUE(world_.change_members(
        {{.id = NodeId(2), .role = MemberRole::voter}, {.id = NodeId(3), .role = MemberRole::voter}}));
    write_keys(world_, 10);
    world_.settle();
  }
  // In the first command, or in the head of the first record.
  void flip_early_bit(bool in_command) {
    world_.stop(1);
    const std::vector<std::byte> bytes = world_.disk(1).contents(segment_name(1));
    const auto command = std::ranges::search(bytes, std::as_bytes(std::span("k=0.", 4))).begin();
    world_.disk(1).flip(segment_name(1),
                        in_command ? static_cast<std::uint64_t>(command - bytes.begin()) : segment_prefix + 30, 0);
    if (!in_command) world_.disk(1).flip(segment_name(1), segment_prefix + 30, 1);  // one bit would be corrected
    world_.checks().expect(NodeId(1), Trouble::storage_rots);
  }
  void expect_repair() {
    world_.network().isolate(1);
    world_.restart(1);
    world_.run_while(node(1).is_follower(), 30s);
    world_.network().heal();
    world_.settle();
    EXPECT_EQ(world_.events_of<RepairEnded>(1).size(), 1u);
  }

  World world_{{.founders = 1}};
};

TEST_F(GrownCluster, RepairsADamagedEntryOfItsFounder) {
  flip_early_bit(true);
  expect_repair();
}

TEST_F(GrownCluster, ReplacesTheLogOfItsFounder) {
  flip_early_bit(false);
  expect_repair();
}

TEST_F(GrownCluster, ThatHasShrunkAgainKeepsItsDamagedLog) {
  ASSERT_TRUE(world_.change_members(
      {{.id = NodeId(2), .role = MemberRole::none}, {.id = NodeId(3), .role = MemberRole::none}}));
  world_.run_for(1s);
  flip_early_bit(false);
  const auto started = world_.try_restart(1);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, ErrorCode::corrupt);
}

}  // namespace
}  // namespace keel::sim
