#include "keel/sim/sim_disk.hpp"
#include "support.hpp"

namespace keel::sim::test {
namespace {

class Snapshots : public Scenario {
 protected:
  // With a snapshot after a few commands of `fill`.
  static WorldOptions nodes(std::size_t count) {
    WorldOptions options = Scenario::nodes(count);
    options.node.snapshot_log_bytes = 2000;
    options.snapshot_part_bytes = 50'000;
    options.segment_bytes = 4096;
    return options;
  }
  static void fill(World& world, int commands) {
    world.unseen([&] {
      for (int i = 0; i < commands; ++i) {
        submit(world, i);
        if (i % 10 == 9) world.run_for(milliseconds(60));  // for the files of a snapshot
      }
    });
  }
  static void submit(World& world, int number) {
    EXPECT_TRUE(world.submit("x=" + std::to_string(number) + std::string(200, '.')).ok());
  }
  // Makes the state so large that a snapshot is sent in several parts.
  static void fill_much(World& world) {
    world.unseen([&] {
      for (const std::string key : {"a", "b", "c", "d", "e"})
        EXPECT_TRUE(world.submit(key + "=" + std::string(60'000, '.')).ok());
    });
  }
  static Index first_of(const World& world, NodeArg node) { return world.raft(node).log().first(); }
};
INSTANTIATE_TEST_SUITE_P(With, Snapshots, in_every_combination_on_every_log, name_of_combination);

class SnapshotDisks : public Snapshots {
 protected:
  static void restart_with_damaged_snapshots(World& world, NodeArg node) {
    world.crash(node);
    for (const std::string& name : world.disk(node).files()) {
      const bool is_part = name.find(".part-") != std::string::npos;
      if (is_part && world.disk(node).size(name) > 20) world.disk(node).flip(name, 20, 1);
    }
    world.checks().expect(node.id, Trouble::storage_rots);
    world.restart(node);
  }
};
INSTANTIATE_TEST_SUITE_P(With, SnapshotDisks, ::testing::ValuesIn(combinations({LogKind::write_ahead})),
                         name_of_combination);

Messages offers() { return Messages::of<SnapshotOffer>(); }
Messages parts() { return Messages::of<SnapshotPart>(); }

// Each node takes snapshots of its own state machine while commands arrive, and removes from its log what they contain.
// After a restart the state comes from the newest snapshot and the log after it.
// scenario: SN-01
TEST_P(Snapshots, ReplaceBeginningOfLog) {
  World world(nodes(3));
  world.elect(1);
  const std::size_t leaderships = world.leaderships();
  fill(world, 60);
  world.settle();
  for (const NodeId id : world.all()) {
    EXPECT_GE(world.events_of<SnapshotSaved>(id).size(), 3u);
    EXPECT_GT(first_of(world, id), Index(20));
  }
  EXPECT_EQ(world.leaderships(), leaderships);

  power_cut(world, {2});
  world.settle();
  world.run_for(milliseconds(1));
  EXPECT_EQ(world.events_of<SnapshotRestored>(2).size(), 1u);
  EXPECT_EQ(world.read(2, "x").substr(0, 2), "59");
  all_is_well(world);
}

// Commands are acknowledged while a leader writes a snapshot to its disk.
// scenario: SN-01
TEST_P(SnapshotDisks, CommandsDoNotWaitForSnapshot) {
  World world(nodes(3));
  world.elect(1);
  fill_much(world);
  world.run_for(seconds(1));
  fill(world, 1);
  world.node(1).take_snapshot([](const Result<Index>&) {});
  world.run_for(microseconds(100));
  int meanwhile = 0;
  while (world.node(1).status().saving_snapshot) {
    submit(world, ++meanwhile);
  }
  EXPECT_GT(meanwhile, 3);
  all_is_well(world);
}

// A follower was away for so long that the leader no longer has the entries that it needs. It gets a snapshot, then the
// entries after it.
// scenario: SN-02
TEST_P(Snapshots, FollowerGetsSnapshotThenLog) {
  World world(nodes(3));
  world.elect(1);
  world.network().isolate(3);
  fill(world, 60);
  ASSERT_GT(first_of(world, 1), world.raft(3).log().last().index.next());
  world.network().heal();
  world.settle();
  world.run_for(milliseconds(1));
  EXPECT_EQ(world.events_of<LogReplaced>(3).size(), 1u);
  EXPECT_EQ(world.events_of<SnapshotRestored>(3).size(), 1u);
  EXPECT_EQ(world.read(3, "x").substr(0, 2), "59");
  all_is_well(world);
}

// Every other part of a snapshot is lost, and the leader changes in the middle. The receiver asks again for what it
// lacks, and asks the new leader, until it has everything.
// scenario: SN-03
// hazard: H48
TEST_P(Snapshots, TransferSurvivesLostPartsAndNewLeader) {
  World world(nodes(3));
  world.elect(1);
  world.network().isolate(3);
  fill_much(world);
  fill(world, 60);
  world.drop(parts().every(2));
  world.network().heal();
  world.run_until(parts().nth(2), Moment::delivered);
  world.elect(2);
  world.run_until(all_caught_up(), seconds(60));
  EXPECT_EQ(world.read(3, "e").size(), 60'000u);
  all_is_well(world);
}

// The receiver of a snapshot loses power when the first part has arrived, the second, and so on, and once more while it
// replaces its log. It starts with its old state or the new one. The same for the sender: another node continues.
// scenario: SN-03
// hazard: H46
TEST_P(Snapshots, ReceiverOrSenderCrashesAtEachStep) {
  for (const std::uint64_t victim : {3, 1}) {
    for (std::uint64_t step = 1; step <= 8; ++step) {
      SCOPED_TRACE(step);
      World world(nodes(3));
      world.elect(1);
      world.network().isolate(3);
      fill_much(world);
      fill(world, 30);
      world.network().heal();
      world.holds_within(
          node(3).where("has everything", [](const Raft& raft) { return raft.log().first() > Index(5); }),
          milliseconds(step * 3));
      power_cut(world, {victim});
      world.run_for(microseconds(step * 200));
      power_cut(world, {victim});
      world.run_until(all_caught_up(), seconds(30));
      EXPECT_EQ(world.read(3, "x").substr(0, 2), "29");
      all_is_well(world);
    }
  }
}

// Offers of a snapshot arrive when the follower has already installed it and continued from the log. It ignores them.
// scenario: SN-04
TEST_P(Snapshots, IgnoresOldSnapshot) {
  World world(nodes(3));
  world.elect(1);
  world.network().isolate(3);
  fill(world, 60);
  world.network().heal();
  world.hold(offers());
  world.run_until(is_held(offers(), 3));
  world.deliver_one(offers());
  world.run_until(node(3).where("has installed it", [](const Raft& raft) { return raft.log().first() > Index(20); }));
  fill(world, 5);
  const Index committed = world.raft(3).commit();
  world.deliver_all(offers());
  world.run_for(seconds(1));
  EXPECT_GE(world.raft(3).commit(), committed);
  EXPECT_EQ(world.events_of<LogReplaced>(3).size(), 1u);
  all_is_well(world);
}

// The log's first entry, which names the members, is only in a snapshot. After all nodes have lost power they still know
// each other.
// scenario: SN-05
TEST_P(Snapshots, IncludeMembership) {
  World world(nodes(3));
  world.elect(1);
  fill(world, 60);
  world.settle();
  power_cut(world, {1, 2, 3});
  world.settle();
  for (const NodeId id : world.all()) {
    EXPECT_GT(first_of(world, id), Index(1));
    EXPECT_EQ(world.raft(id).configurations().current()->members.size(), 3u);
  }
  all_is_well(world);
}

// A node loses power at the first disk operation after a snapshot was started, at the second, and so on: while it writes
// the snapshot, between the snapshot and the removal of old entries, and after that. Nothing is missing afterwards.
// scenario: SN-06
// hazard: H45
TEST_P(SnapshotDisks, SurvivePowerCutAtEachOperation) {
  for (std::uint64_t nth = 1; nth <= 30; ++nth) {
    SCOPED_TRACE(nth);
    World world(nodes(3));
    world.elect(1);
    fill(world, 30);
    world.settle();
    const std::uint64_t last = world.disk(2).ops() + nth;
    world.disk(2).crash_at(nth);
    fill(world, 1);
    world.node(2).take_snapshot([](const Result<Index>&) {});
    while (world.disk(2).ops() < last)
      fill(world, 1);
    power_cut(world, {2});
    world.settle();
    const auto on_first = world.read(1, "x");  // apart, because compilers evaluate arguments in different orders
    EXPECT_EQ(world.read(2, "x"), on_first);
    all_is_well(world);
  }
}

// A follower that receives everything some round trips late never needs a snapshot: the log keeps the entries after the
// newest snapshot but one. A follower that is down does not keep the log from being compacted.
// scenario: SN-07
TEST_P(Snapshots, LogKeepsEnoughForSlowFollowerButNotForDeadOne) {
  World world(nodes(3));
  world.elect(1);
  Link slow = {};
  slow.min_latency = slow.max_latency = milliseconds(15);
  world.network().set_link(1, 3, slow);
  fill(world, 100);
  world.settle();
  EXPECT_EQ(world.count_of<LogReplaced>(), 0u);

  world.crash(3);
  const Index before = first_of(world, 1);
  fill(world, 100);
  EXPECT_GT(first_of(world, 1), before + 50);
  world.restart(3);
  all_is_well(world);
}

// An old entry is damaged on both nodes that have it. The third node, which was away, needs it. The state machines still have
// its effect, so the leader takes a snapshot and sends that instead.
// scenario: D-03
TEST_P(SnapshotDisks, SnapshotReplacesEntryThatNobodyCanRead) {
  WorldOptions options = nodes(3);
  options.node.snapshot_log_bytes = 1u << 30;
  options.node.raft.log_cache_bytes = 0;
  World world(options);
  world.elect(1);
  world.network().isolate(3);
  ASSERT_TRUE(world.submit("needle=1").ok());
  fill(world, 60);
  flip(world, 1, "needle");
  flip(world, 2, "needle");
  world.network().heal();
  world.settle();
  EXPECT_EQ(world.read(3, "needle"), "1");
  EXPECT_EQ(world.count_of<RepairStarted>(), world.count_of<RepairEnded>());
  EXPECT_GE(world.count_of<SnapshotSaved>(), 1u);
  all_is_well(world);
}

// Nobody needs an old entry that is damaged. The node finds it by itself, and writes a peer's copy over it.
// scenario: D-03
TEST_P(SnapshotDisks, DamageIsFoundBeforeItMatters) {
  WorldOptions options = nodes(3);
  options.node.snapshot_log_bytes = 1u << 30;
  options.node.scrub_interval = seconds(2);
  World world(options);
  world.elect(1);
  const SubmittedCommand command = world.submit("needle=1");
  fill(world, 60);
  world.run_for(seconds(1));
  flip(world, 2, "needle");
  world.run_for(seconds(5));
  EXPECT_EQ(world.events_of<RepairStarted>(2).size(), 1u);
  EXPECT_EQ(world.events_of<RepairEnded>(2).size(), 1u);
  EXPECT_LE(first_of(world, 2), command.index());
  EXPECT_EQ(world.count_of<RepairStarted>(), 1u) << "later rounds find no damage";
  all_is_well(world);
}

// All snapshots of a node are damaged, and its log no longer has what they contained. It asks the leader for one. Its own log
// continues from there.
// scenario: D-03, SN-04
TEST_P(SnapshotDisks, NodeWithoutIntactSnapshotGetsOne) {
  World world(nodes(3));
  world.elect(1);
  fill(world, 60);
  world.settle();
  ASSERT_GT(first_of(world, 3), Index(20));
  const Index last = world.raft(3).log().last().index;
  restart_with_damaged_snapshots(world, 3);
  world.settle();
  world.run_for(seconds(1));
  EXPECT_EQ(world.events_of<RepairStarted>(3).size(), 1u);
  EXPECT_EQ(world.events_of<RepairEnded>(3).size(), 1u);
  EXPECT_EQ(world.read(3, "x").substr(0, 2), "59");
  EXPECT_EQ(world.events_of<EntriesTruncated>(3).size(), 0u) << "the log up to " << last.value() << " is intact";
  all_is_well(world);
}

// A node forwards a command while its damaged state is being replaced. The snapshot that it gets contains the command, so it
// never sees the command itself. An entry of a later term does not prove that the command was discarded.
// scenario: D-03, C-16
TEST_P(SnapshotDisks, CommandInsideReceivedSnapshotIsNotReportedDiscarded) {
  World world(nodes(3));
  world.elect(1);
  fill(world, 60);
  world.settle();
  restart_with_damaged_snapshots(world, 3);
  world.hold(Messages::of<SnapshotRequest>());
  world.run_until(is_held(Messages::of<SnapshotRequest>(), 1));
  const SubmittedCommand command = world.submit_async(3, "x=last");
  world.run_until(command.is_applied(1));
  const Index applied = world.raft(1).last_applied();
  world.node(1).take_snapshot([](const Result<Index>&) {});
  world.run_until(Condition("the leader has saved a snapshot with the command",
                            [&](const sim::World&) { return world.node(1).status().snapshot >= applied; }));

  world.release();
  world.elect(2);
  world.settle();
  EXPECT_EQ(command.outcome(), Outcome::unknown);
  EXPECT_EQ(world.read(3, "x"), "last");
  all_is_well(world);
}

}  // namespace
}  // namespace keel::sim::test
