// Replicas and disks that fail or hang for good, and nobody repairs.
#include <map>

#include "damaged_media.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

// What goes wrong with the machines of one replica.
struct Ailment {
  int failures = 0;  // of the next batches
  int hangs = 0;
  int failed_starts = 0;
  int machines = 0;  // made so far
};

class AilingCounters final : public SimpleMachine, public Splittable {
 public:
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = !saves_}; }
  AilingCounters(Ailment& ailment, bool saves) : ailment_(ailment), saves_(saves) {
    ++ailment.machines;
    if (take(ailment.failed_starts)) throw std::bad_alloc();
  }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (take(ailment_.failures)) throw std::bad_alloc();
    if (!take(ailment_.hangs)) SimpleMachine::apply(commands, up_to, std::move(done));
  }
  Reply execute(const Command& command) override { return own_.execute(command); }
  [[nodiscard]] std::optional<std::string> save() const override { return saves_ ? own_.save() : std::nullopt; }
  bool load(std::string_view state) override { return own_.load(state); }
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& info) override { return own_.split(info); }

 private:
  static bool take(int& count) { return std::exchange(count, std::max(count - 1, 0)) > 0; }

  Ailment& ailment_;
  const bool saves_;
  Counters own_;
};

class UnfitReplicas : public HostsTest {
 protected:
  static constexpr int always = 1'000'000;

  // The groups are on hosts 1 to 3. With more hosts there is placement.
  void begin(std::uint64_t hosts, std::uint64_t groups, bool saves = true) {
    found(hosts, [=, this](HostOptions& options) {
      options.heartbeat_interval = 250ms;
      options.max_machine_stall = 2s;
      options.max_machine_hang = max_hang_;
      if (hosts > 3) options.placement = {{.dead_after = 3s}};
      options.make_machine = [this, saves, id = options.id](const GroupInfo& group) {
        return std::make_unique<AilingCounters>(ailment(id, group.id), saves);
      };
    });
    create_many(groups);
    run_for(10s);
  }
  Ailment& ailment(std::uint64_t id, std::uint64_t group = 1) { return ailments_[{id, group}]; }
  const multi::Listings& listings(std::uint64_t id) { return host(id).parts().catalogue.state(); }
  // Through any replica that works.
  void write(std::uint64_t group, std::size_t padding = 0) {
    ASSERT_TRUE(poll_until([&] {
      const std::uint64_t id = leader_of(group);
      return id != 0 && !add(id, group, "w" + std::string(padding, ' '), 1s).contains(':');
    }));
  }
  void write_for(Duration time, std::uint64_t groups) {
    for (const sim::SimTime end = now() + time; now() < end; run_for(2s)) {
      for (std::uint64_t group = 1; group <= groups; ++group)
        write(group);
    }
  }
  bool is_rebuilt(std::uint64_t id) {
    return poll_until([&] { return ailment(id).machines > 1 && !replica(id, 1)->problem(); });
  }
  bool is_emptied(std::uint64_t id) {
    return poll_until(
        [&] { return host((id % size()) + 1).parts().catalogue.check_removal({NodeId(id)}).has_value(); });
  }

  Duration max_hang_ = 10s;

 private:
  std::map<std::pair<std::uint64_t, std::uint64_t>, Ailment> ailments_;
};
INSTANTIATE_TEST_SUITE_P(Threads, UnfitReplicas, one_thread_and_three);

TEST_P(UnfitReplicas, AFailedLeaderAndAHungFollowerOfAnIdleGroupAreRebuiltInPlace) {
  begin(3, 1);
  const std::uint64_t failed = leader_of(1);
  const std::uint64_t hung = (failed % 3) + 1;
  ailment(failed).failures = ailment(failed).failed_starts = 1;
  ailment(hung).hangs = 1;
  EXPECT_EQ(add((hung % 3) + 1, 1, "a"), "1");
  ASSERT_TRUE(is_rebuilt(failed) && is_rebuilt(hung));
  kill((hung % 3) + 1);
  run_for(5s);
  EXPECT_EQ(add(failed, 1, "a"), "2");
  EXPECT_EQ(add(hung, 1, "a"), "3");
}

TEST_P(UnfitReplicas, AMachineThatMayOnlyBeSlowIsKeptForMaxMachineHang) {
  max_hang_ = 10min;
  begin(3, 1);
  const std::uint64_t slow = (leader_of(1) % 3) + 1;
  ailment(slow).hangs = 1;
  write(1);
  run_for(10min);
  EXPECT_EQ(ailment(slow).machines, 1);
  EXPECT_TRUE(is_rebuilt(slow));
}

TEST_P(UnfitReplicas, AMachineThatMayOnlyBeSlowIsNotReplacedByDefault) {
  max_hang_ = HostOptions().max_machine_hang;
  begin(3, 1);
  const std::uint64_t slow = (leader_of(1) % 3) + 1;
  ailment(slow).hangs = 1;
  write(1);
  run_for(12min);
  EXPECT_EQ(ailment(slow).machines, 1);
}

TEST_P(UnfitReplicas, AHungOneUsesASnapshotThatHasArrivedWhileACallerWaited) {
  max_hang_ = HostOptions().max_machine_hang;
  begin(3, 1);
  const std::uint64_t slow = (leader_of(1) % 3) + 1;
  ailment(slow).hangs = 1;
  begin_add(slow, 1, "a", 20s, [](const Result<std::string>&) {});
  run_for(5s);
  write(1);
  const auto hung = replica(slow, 1);
  const Index last = replica(leader_of(1), 1)->raft()->commit();
  ASSERT_TRUE(poll_until([&] { return hung->shared_node()->fetch_state(last); }, 10s));
  ASSERT_LT(hung->raft()->log().base().index, last);
  run_for(30s);
  EXPECT_GE(hung->raft()->log().base().index, last);
}

TEST_P(UnfitReplicas, AMachineWithoutSnapshotsIsRebuiltFromItsLog) {
  begin(3, 1, false);
  ailment(2).failures = 1;
  write(1);
  EXPECT_TRUE(is_rebuilt(2));
}

TEST_P(UnfitReplicas, AGroupRecoversFromAFaultThatStrikesAllItsMachinesOnce) {
  begin(3, 1);
  fill(1, 1);
  run_for(1s);
  ailment(1).failures = ailment(2).failures = ailment(3).failures = 1;
  EXPECT_NE(add(1, 1, "a"), "1");
  ASSERT_TRUE(is_rebuilt(1) && is_rebuilt(2) && is_rebuilt(3));
  EXPECT_EQ(add(1, 1, "a"), "2");
}

TEST_P(UnfitReplicas, ASplitThatNeedsAFailedReplicaIsSoonAbandoned) {
  begin(3, 1);
  kill(3);
  run_for(3s);
  ailment(2).failures = 1;
  EXPECT_EQ(add(1, 1, "a"), "1");
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::no_quorum);
  ASSERT_TRUE(is_rebuilt(2));
  EXPECT_TRUE(split(1, {2, "m"}));
}

TEST_P(UnfitReplicas, ASplitBesideTwoHungReplicasIsSoonAbandoned) {
  begin(3, 1);
  const std::uint64_t leader = leader_of(1);
  ailment((leader % 3) + 1).hangs = ailment(((leader + 1) % 3) + 1).hangs = 1;
  EXPECT_EQ(add(leader, 1, "a"), "1");
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::no_quorum);
  ASSERT_TRUE(is_rebuilt((leader % 3) + 1));
  EXPECT_TRUE(split(1, {2, "m"}));
}

TEST_P(UnfitReplicas, FillNoDiskAndAreRebuiltEverMoreRarely) {
  begin(3, 3);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    sim::SimMedia& disk = server(id).computer.media;
    disk.set_capacity(disk.used_bytes() + 2'000'000);
  }
  ailment(2, 1).failures = ailment(3, 2).hangs = always;
  for (int count = 0; count < 300; ++count) {
    ASSERT_NO_FATAL_FAILURE(write(1 + (count % 2), 20'000));
    run_for(10ms);
  }
  EXPECT_EQ(add(2, 3, "a"), "1");
  EXPECT_EQ(add(3, 3, "a"), "2");
  EXPECT_LT(replica(2, 1)->log_bytes() + replica(3, 2)->log_bytes(), 600'000u);
  write_for(80s, 1);
  EXPECT_EQ(ailment(2).machines, 3);
}

TEST_P(UnfitReplicas, ACommandThatFailsEverywhereWaitsForACorrectedRelease) {
  begin(4, 1);
  fill(1, 1);
  run_for(1s);
  const Index listed = listings(1).index;
  ailment(1).failures = ailment(2).failures = ailment(3).hangs = always;
  EXPECT_NE(add(1, 1, "a"), "1");
  run_for(1min);
  EXPECT_EQ(listings(1).index, listed);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    EXPECT_EQ(std::exchange(ailment(id), {}).machines, id == 3 ? 1 : 3);
    start(id);
  }
  run_for(5s);
  EXPECT_EQ(add(1, 1, "a"), "2");
}

TEST_P(UnfitReplicas, AMoveIsCancelledAlthoughNoMachineWorks) {
  begin(4, 2);
  ASSERT_TRUE(wait<void>([&](auto done) { host(1).parts().placer.set_paused(true, 10s, std::move(done)); }));
  for (std::uint64_t id = 1; id <= 4; ++id)
    ailment(id, 1).hangs = ailment(id, 2).failures = always;
  for (const std::uint64_t group : {1, 2}) {
    const multi::Hosts voters = listings(1).groups.at(GroupId(group)).voters;
    const std::uint64_t from = voters[0].value();
    const std::uint64_t spare = 1 + 2 + 3 + 4 - from - voters[1].value() - voters[2].value();
    EXPECT_NE(add(from, group, "a", 3s), "1");
    EXPECT_EQ(code_of(move(group, {from, spare}, 5s)), ErrorCode::timed_out);
    EXPECT_TRUE(move(group, {spare, from}, 5s));
    EXPECT_EQ(replica(spare, group), nullptr);
  }
}

TEST_P(UnfitReplicas, PlacementEmptiesAHostWhoseMachinesKeepFailingAndComesToRest) {
  begin(4, 4);
  for (std::uint64_t group = 1; group <= 4; ++group)
    (group % 2 == 0 ? ailment(2, group).failures : ailment(2, group).hangs) = always;
  write_for(20s, 4);
  ASSERT_TRUE(is_emptied(2));
  const Index listed = listings(1).index;
  write_for(30s, 4);
  EXPECT_EQ(listings(1).index, listed);
}

// Host 2 returns to an image of its disk, and elects host 3 without the writes that it had shared with host 1.
TEST_P(UnfitReplicas, PlacementLeavesTheLastCopyOfWritesToTheOperator) {
  begin(4, 1);
  ASSERT_TRUE(wait<void>([&](auto done) { host(1).parts().placer.set_paused(true, 10s, std::move(done)); }));
  kill(3);
  run_for(5s);
  write(1);
  run_for(2s);
  const MediaFiles image = files_of(server(2).computer.media);
  EXPECT_EQ(add(1, 1, "a"), "1");
  replica(1, 1)->node()->take_snapshot({});
  run_for(2s);
  for (const std::uint64_t id : {1, 2, 4})
    kill(id);
  replace_files(server(2).computer.media, image);
  for (const std::uint64_t id : {2, 3, 4})
    start(id);
  write(1);
  start(1);
  write_for(6s, 1);
  ASSERT_TRUE(replica(1, 1)->may_be_last_copy());
  ASSERT_TRUE(wait<void>([&](auto done) { host(2).parts().placer.set_paused(false, 10s, std::move(done)); }));
  write_for(90s, 1);
  ASSERT_NE(replica(1, 1), nullptr);
  EXPECT_TRUE(move(1, {1, 4}));
}

TEST_P(UnfitReplicas, PlacementComesToRestIfTheOnlySpareHostFailsToo) {
  begin(4, 1);
  ailment(2).failures = ailment(4).failures = always;
  write_for(40s, 1);
  EXPECT_GT(ailment(4).machines, 0);
  const Index listed = listings(1).index;
  write_for(30s, 1);
  EXPECT_EQ(listings(1).index, listed);
  EXPECT_FALSE(listings(1).groups.at(GroupId(1)).is_changing());
}

TEST_P(UnfitReplicas, IdleGroupsLeaveTheHungDiskOfTheCataloguesLeaderUntilItReturns) {
  begin(4, 4);
  const std::uint64_t hung = host(1).core().group().node().raft().leader().value();
  server(hung).computer.media.hang(true);
  ASSERT_TRUE(is_emptied(hung));
  EXPECT_THAT(list((hung % 4) + 1).placement.dead, testing::ElementsAre(hung));
  server(hung).computer.media.heal();
  run_for(30s);
  EXPECT_EQ(list(hung).here, 3u);
  EXPECT_THAT(list(hung, {.only = GroupFilter::unhealthy}).groups, testing::IsEmpty());
}

TEST_P(UnfitReplicas, GroupsLeaveAHostWhoseThreadIsBlocked) {
  if (GetParam() == 1) GTEST_SKIP() << "the host has no loops of its own";
  begin(4, 4);
  server(2).process->loops.front().timers().pause();
  EXPECT_TRUE(is_emptied(2));
}

}  // namespace
}  // namespace keel::test
