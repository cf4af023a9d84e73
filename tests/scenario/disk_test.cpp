#include "keel/sim/sim_disk.hpp"
#include "support.hpp"

namespace keel::sim::test {
namespace {

class Disks : public Scenario {
 protected:
  static WorldOptions nodes(std::size_t count) {
    WorldOptions options = Scenario::nodes(count);
    options.segment_bytes = 4096;
    options.node.min_free_bytes = 1024;
    return options;
  }
};
INSTANTIATE_TEST_SUITE_P(With, Disks, ::testing::ValuesIn(combinations({LogKind::write_ahead})), name_of_combination);

const std::string large = std::string(1000, '.');

// A node loses power at its first file operation, then at its second, and so on, while commands arrive. Data that was
// not synced is lost or torn, but every acknowledged command survives. Segments are small, so that several are
// completed.
// scenario: D-02
// hazard: H43
TEST_P(Disks, SurvivesPowerCutAtEachFileOperation) {
  for (const std::uint64_t victim : {1, 2}) {
    for (std::uint64_t nth = 1; nth <= 25; ++nth) {
      SCOPED_TRACE(nth);
      World world(nodes(3));
      world.elect(1);
      const std::uint64_t last = world.disk(victim).ops() + nth;
      world.disk(victim).crash_at(nth);
      std::vector<SubmittedCommand> commands;
      while (world.disk(victim).ops() < last) {
        commands.push_back(world.submit_async(world.leader() == nobody ? NodeId(3) : world.leader(), "x+=" + large));
        world.run_for(microseconds(300));
      }
      world.crash(victim);
      world.disk(victim).crash_at(0);
      world.restart(victim);
      world.settle();
      for (const SubmittedCommand& command : commands)
        EXPECT_TRUE(!command.ok() || command.applied(victim));
      all_is_well(world);
    }
  }
}

// The first write or sync fails, then the second, and so on. A node that cannot trust its disk stops. If it is a
// follower, the others continue; if it is the leader, another takes over, and the outcome of its pending commands is
// unknown. After the disk is repaired and the node restarted, no acknowledged command is missing.
// scenario: D-04
// hazard: H50
TEST_P(Disks, NodeStopsOnFailedWriteOrSync) {
  for (const DiskOp op : {DiskOp::write, DiskOp::sync}) {
    for (const std::uint64_t victim : {1, 2}) {
      for (std::uint64_t nth = 1; nth <= 6; ++nth) {
        SCOPED_TRACE(nth);
        World world(nodes(3));
        world.elect(1);
        world.settle();
        world.checks().expect(NodeId(victim), Trouble::storage_fails);
        world.disk(victim).fail(op, nth);
        std::vector<SubmittedCommand> commands;
        while (!world.holds(node(victim).has_failed())) {
          commands.push_back(world.submit_async(1, "x+=" + large));
          world.run_for(milliseconds(1));
        }
        world.run_until(node(victim == 1 ? 2 : 1).is_ready() || node(3).is_ready());
        for (const SubmittedCommand& command : commands) {
          if (victim == 1 && command.is_appended()) {
            EXPECT_TRUE(command.ok() || command.outcome() == Outcome::unknown);
          }
        }

        power_cut(world, {victim});
        world.settle();
        for (const SubmittedCommand& command : commands)
          EXPECT_TRUE(!command.ok() || command.applied_everywhere());
        all_is_well(world);
      }
    }
  }
}

// The leader cannot read old entries that a follower lacks, but the third node can. It takes over, and the follower
// catches up while the first disk is still broken.
// scenario: D-04
// hazard: H49
TEST_P(Disks, NodeWithReadableEntriesTakesOver) {
  WorldOptions options = nodes(3);
  options.node.raft.log_cache_bytes = 1;
  World world(options);
  world.elect(1);
  world.network().isolate(3);
  std::vector<SubmittedCommand> commands;
  for (int i = 0; i < 10; ++i)
    commands.push_back(world.submit(1, "x+=" + large));
  world.run_for(milliseconds(200));
  world.checks().expect(NodeId(1), Trouble::storage_fails);
  world.disk(1).fail_all(DiskOp::read, true);
  world.network().heal();
  world.run_until(commands.back().is_applied(3) && node(2).is_ready());
  EXPECT_EQ(world.read(3, "x").size(), 10 * large.size());
  world.disk(1).fail_all(DiskOp::read, false);
  power_cut(world, {1});  // with such a small cache it may have stopped, unable to read entries it had to apply
  all_is_well(world);
}

// A leader's disk fills up: before a write fails, the leader hands over to a node with free space, and commands
// continue. A follower's disk fills up: it accepts no more entries. Both nodes report it, the others continue, and once
// there is space again the node catches up.
// scenario: D-04
TEST_P(Disks, NodeWithFullDiskHandsOverAndRecovers) {
  for (const std::uint64_t victim : {1, 2}) {
    SCOPED_TRACE(victim);
    World world(nodes(3));
    world.elect(1);
    world.run_for(milliseconds(100));  // until the next segment exists
    world.checks().expect(NodeId(victim), Trouble::storage_full);
    world.disk(victim).set_capacity(world.disk(victim).used_bytes());
    std::vector<SubmittedCommand> commands;
    for (int i = 0; i < 20; ++i) {
      commands.push_back(world.submit("x+=" + large));
      world.run_for(milliseconds(30));  // long enough to find that there is no space for a new segment
    }
    EXPECT_TRUE(commands.back().ok());
    EXPECT_FALSE(world.events_of<StorageFull>(victim).empty());
    EXPECT_EQ(world.leaderships(), victim == 1 ? 2u : 1u);
    EXPECT_EQ(world.count_of<NodeFailed>(), 0u);

    world.disk(victim).set_capacity(1u << 30);
    world.run_for(seconds(2));  // it checks the free space from time to time
    EXPECT_TRUE(world.submit("x+=.").applied_everywhere());
    all_is_well(world);
  }
}

// A follower's sync takes ten seconds. Heartbeats continue, the leader commits with the other followers, and the slow
// follower acknowledges nothing that is not durable.
// scenario: D-05
// hazard: H53
TEST_P(Disks, SlowFollowerSyncDelaysNobody) {
  World world(nodes(3));
  world.elect(1);
  world.settle();
  world.run_for(seconds(1));  // nothing is being written any more
  world.checks().expect(NodeId(3), Trouble::storage_stalls);
  world.disk(3).slow_down(seconds(10));
  const SubmittedCommand command = world.submit_async(1, "x=1");
  world.run_until(command.is_answered(), milliseconds(5));
  EXPECT_EQ(leader_changes_in(world, seconds(9)), 0u);
  EXPECT_LT(world.raft(1).status().peers[1].match, command.index());
  EXPECT_FALSE(command.applied(3));
  world.run_for(seconds(2));
  EXPECT_TRUE(command.applied(3)) << "by itself";
  world.disk(3).slow_down({});
  all_is_well(world);
}

// A leader's sync takes ten seconds. Heartbeats continue, but the leader does not count itself, so that one follower's
// acknowledgement commits nothing. After write_stall_timeout it hands over, and it does not campaign until the disk
// works again.
// scenario: D-05
// hazard: H2
// hazard: H53
TEST_P(Disks, LeaderWithHangingDiskHandsOver) {
  World world(nodes(3));
  world.elect(1);
  world.settle();
  const Duration patience = world.raft(1).options().write_stall_timeout;
  world.checks().expect(NodeId(1), Trouble::storage_stalls);
  world.disk(1).hang(true);
  world.hold(append_replies().from(3));
  const SubmittedCommand command = world.submit_async(1, "x=1");
  EXPECT_EQ(leader_changes_in(world, patience - milliseconds(10)), 0u);
  EXPECT_FALSE(command.committed()) << "durable on one node of three";

  world.network().clear_rules();
  world.run_until(!node(1).is_leader() && (node(2).is_ready() || node(3).is_ready()), milliseconds(100));
  EXPECT_EQ(world.events_of<SteppedDown>(1).front().reason, StepDownReason::disk_stalled);
  world.fire_timer(1, Timer::election);
  EXPECT_EQ(world.raft(1).role(), RoleName::follower);
  EXPECT_TRUE(world.submit("x=2").ok());
  EXPECT_FALSE(command.answered());

  world.disk(1).hang(false);
  world.run_until(command.is_answered());
  EXPECT_TRUE(command.ok()) << "the new leader had it, and this node has it now";
  EXPECT_EQ(world.leaderships(), 2u);
  all_is_well(world);
}

// A leader's disk hangs for less than write_stall_timeout: nothing happens.
// scenario: D-05
TEST_P(Disks, ShortHangHasNoEffect) {
  World world(nodes(3));
  world.elect(1);
  world.settle();
  world.disk(1).hang(true);
  const SubmittedCommand command = world.submit_async(1, "x=1");
  world.run_for(seconds(3));
  EXPECT_TRUE(command.committed()) << "by the two others";
  EXPECT_FALSE(command.answered()) << "applied where it is durable";
  world.disk(1).hang(false);
  world.run_until(command.is_answered(), milliseconds(5));
  EXPECT_EQ(world.leaderships(), 1u);
  all_is_well(world);
}

// A bit flips in an entry in the middle of a log. The node names it, keeps the entries before it, and gets the others from
// the leader again.
// scenario: D-03
TEST_P(Disks, FlippedBitHeals) {
  World world(nodes(3));
  world.elect(1);
  const SubmittedCommand command = world.submit("needle=1");
  world.settle();
  world.submit("x=2");
  world.settle();
  world.crash(3);
  flip(world, 3, "needle");
  world.restart(3);
  world.settle();
  ASSERT_EQ(world.events_of<RepairStarted>(3).size(), 1u);
  EXPECT_THAT(world.events_of<RepairStarted>(3).front().error.message,
              ::testing::HasSubstr("entry " + std::to_string(command.index().value()) + " in the log is damaged"));
  EXPECT_EQ(world.events_of<RepairEnded>(3).size(), 1u);
  EXPECT_EQ(world.read(3, "needle"), "1");
  all_is_well(world);
}

// The same on the only node of a cluster: nobody has the entry, so the node does not start, and says which one it is.
// scenario: D-03
TEST_P(Disks, FlippedBitIsNamedOnOnlyNode) {
  World world(nodes(1));
  world.elect(1);
  const SubmittedCommand command = world.submit("needle=1");
  world.submit("x=2");
  const Index damaged = command.index();
  world.crash(1);
  flip(world, 1, "needle");
  const auto started = world.try_restart(1);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, ErrorCode::corrupt);
  EXPECT_THAT(started.error().message, ::testing::HasSubstr("entry " + std::to_string(damaged.value())));
  flip(world, 1, "oeedle");  // back again
  world.restart(1);
  world.elect(1);
  EXPECT_EQ(world.read(1, "needle"), "1") << "nothing was removed";
  all_is_well(world);
}

// Two of three nodes have an acknowledged command. They lose power, and a bit flips at the end of one node's log. The
// node must not treat this as a torn write: together with the third node, which was down all the time, it could elect a
// leader without the command. So the two wait until the old leader is back with its copy.
// scenario: D-03
// hazard: H51
TEST_P(Disks, DamageAtLogEndLosesNothingAcknowledged) {
  World world(nodes(3));
  world.elect(1);
  world.settle();
  world.crash(3);
  for (int i = 0; i < 5; ++i) {
    ASSERT_TRUE(world.submit("x=" + std::to_string(i)).ok());
  }
  world.crash(1);
  world.crash(2);
  flip(world, 2, "x=4");
  world.run_for(milliseconds(10));  // told that the entry is committed, node 2 would lead until it finds no copy
  world.restart(2);
  world.restart(3);
  EXPECT_EQ(leader_changes_in(world, 30 * world.election_timeout()), 0u);
  EXPECT_EQ(world.events_of<RepairEnded>(2).size(), 0u);
  world.restart(1);
  EXPECT_EQ(leader_changes_in(world, 10 * world.election_timeout()), 1u);
  EXPECT_EQ(world.read(3, "x"), "4");
  EXPECT_EQ(world.events_of<RepairEnded>(2).size(), 1u);
  all_is_well(world);
}

// Nodes 1 and 2 acknowledge a command while node 3 is partitioned. Both crash, and node 2 returns with an empty disk,
// or with a copy of its directory from before its last start. It no longer has the command and node 3 never had it:
// together they could elect a leader without it. But node 3 has met the lost state of node 2 and ignores this one. When
// node 1 returns, the command is still there.
// scenario: D-06
TEST_P(Disks, IgnoresVoterThatLostItsDisk) {
  for (const bool is_copy : {false, true}) {
    SCOPED_TRACE(is_copy);
    World world(nodes(3));
    world.elect(1);
    world.settle();
    world.crash(2);
    SimMedia replacement = is_copy ? world.disk(2).copy(7) : SimMedia(7);
    world.restart(2);
    world.settle();
    world.network().isolate(3);
    ASSERT_TRUE(world.submit("x=1").ok());
    world.crash(1);
    world.crash(2);
    world.replace_disk(2, std::move(replacement));
    world.network().heal();

    world.restart(2);
    EXPECT_EQ(leader_changes_in(world, 30 * world.election_timeout()), 0u);
    EXPECT_EQ(world.leader(), nobody);
    world.restart(1);
    world.run_until(node(1).is_ready() || node(3).is_ready());
    EXPECT_EQ(world.read(3, "x"), "1");
    EXPECT_FALSE(world.checks().violation()) << world.checks().violation()->text;
  }
}

}  // namespace
}  // namespace keel::sim::test
