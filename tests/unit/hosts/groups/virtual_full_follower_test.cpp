// A follower catches up as soon as it has the space for what its leader can send.
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class FullFollower : public HostsTest {
 protected:
  static constexpr std::uint64_t segment = 256u << 10;

  void begin(std::uint64_t hosts, std::uint64_t log_bytes) {
    found(hosts, [=](HostOptions& options) {
      options.log_bytes = log_bytes;
      options.segment_bytes = segment;
      options.memory_bytes = 128u << 20;
    });
    create_many(1);
  }
  void restart_with_free_bytes(std::uint64_t id, std::uint64_t bytes) {
    sim::SimMedia& disk = server(id).computer.media;
    disk.set_capacity(disk.used_bytes() + bytes);
    start(id);
  }
  // Host 3 has no space for the group's state, misses a move to host 4, and sleeps while that host leads.
  void sleep_under_unknown_leader() {
    begin(4, 0);
    restart_with_free_bytes(3, 8 * segment);
    for (const char letter : {'b', 'c', 'd'})
      ASSERT_EQ(add(1, 1, std::string(6 * segment, letter)), "1");
    ASSERT_TRUE(move(1, {1, 4}));
    ASSERT_TRUE(poll_until([&] { return leader_of(1) != 0; }));
    replica(leader_of(1), 1)->node()->transfer_leadership(NodeId(4), [](const Result<void>&) {});
    run_for(1min);
    ASSERT_EQ(leader_of(1), 4u);
    ASSERT_FALSE(replica(3, 1)->raft()->cluster().is_member(NodeId(4)));
    ASSERT_TRUE(poll_until([&] { return replica(3, 1)->raft()->is_asleep(); }, 5s));
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, FullFollower, testing::Values(std::size_t{1}));

TEST_P(FullFollower, GetsTheSnapshotThatHasReplacedADroppedCommand) {
  begin(3, 0);
  restart_with_free_bytes(3, 8 * segment);
  run_for(5s);
  ASSERT_EQ(add(3, 1, "a"), "1");
  ASSERT_EQ(add(1, 1, "b" + std::string(6 * segment, ' ')), "1");
  fill(1, 1);
  run_for(10s);
  EXPECT_EQ(add(3, 1, "a"), "2");
}

TEST_P(FullFollower, GetsTheOnlySnapshotOfAnIdleLeader) {
  begin(3, 0);
  restart_with_free_bytes(3, 8 * segment);
  run_for(5s);
  ASSERT_EQ(add(3, 1, "a"), "1");
  ASSERT_EQ(add(1, 1, "b" + std::string(6 * segment, ' ')), "1");
  run_for(30s);
  EXPECT_EQ(add(3, 1, "a"), "2");
}

TEST_P(FullFollower, SleepsAndIsNotReadyUntilTheSnapshotFitsAlsoAfterARestart) {
  begin(3, 0);
  ASSERT_EQ(add(3, 1, "a"), "1");
  restart_with_free_bytes(3, 8 * segment);
  for (const char letter : {'b', 'c', 'd'})
    ASSERT_EQ(add(1, 1, std::string(6 * segment, letter)), "1");
  kill(3);
  start(leader_of(1));
  run_for(10s);
  start(3);
  run_for(1min);
  int awake = 0;
  for (int look = 0; look < 100; ++look) {
    run_for(130ms);
    awake += replica(3, 1)->raft()->is_asleep() ? 0 : 1;
    ASSERT_TRUE(replica(3, 1)->problem());
  }
  EXPECT_LT(awake, 5);
  server(3).computer.media.heal();
  EXPECT_TRUE(poll_until([&] { return !replica(3, 1)->problem(); }, 15s));
  EXPECT_EQ(add(3, 1, "a"), "2");
}

TEST_P(FullFollower, SleepsAlthoughItDoesNotKnowItsLeaderAsAMember) {
  ASSERT_NO_FATAL_FAILURE(sleep_under_unknown_leader());
  const Raft& follower = *replica(3, 1)->raft();

  // Neither a turn of the sleeping leader nor a lost note leaves the follower awake.
  replica(4, 1)->node()->expire(Timer::election);
  EXPECT_FALSE(run_until([&] { return !follower.is_asleep(); }, 100ms));
  replica(3, 1)->node()->wake();
  ASSERT_FALSE(follower.is_asleep());
  EXPECT_TRUE(poll_until([&] { return follower.is_asleep(); }, 5s));
}

TEST_P(FullFollower, NoticesTheDeathOfALeaderThatItDoesNotKnowAsAMember) {
  ASSERT_NO_FATAL_FAILURE(sleep_under_unknown_leader());
  kill(4);
  run_for(10s);
  sim::SimMedia& disk = server(3).computer.media;
  disk.set_capacity(disk.used_bytes() + (48 * segment));
  EXPECT_EQ(add(2, 1, "a", 1min), "1");
}

TEST_P(FullFollower, AnIdleGroupDropsALargeCommandBeforeAnyDiskIsFull) {
  begin(3, 0);
  ASSERT_EQ(add(1, 1, "b" + std::string(6 * segment, ' ')), "1");
  run_for(30s);
  EXPECT_LT(replica(1, 1)->node()->status().log.bytes, segment);
}

TEST_P(FullFollower, OneWithSpaceDoesNotSleepWithoutEntriesThatItsLeaderExpects) {
  begin(3, 0);
  const std::uint64_t leader = leader_of(1);
  const std::uint64_t other = (leader % 3) + 1;
  const auto follower = replica(other, 1);
  follower->node()->wake();
  run_for(1ms);
  const LogPosition last = follower->raft()->log().last();
  multi::HostHeartbeat heartbeat{};
  heartbeat.sleep.push_back({GroupId(1), {last.term, last.index.next()}});
  host(other).parts().loops.deliver_notes(NodeId(leader), heartbeat);
  EXPECT_FALSE(follower->raft()->is_asleep());
}

TEST_P(FullFollower, TheTargetOfAMoveTakesALargeCommandFromAFullMajority) {
  constexpr std::size_t large = 5u << 20;
  begin(4, 256u << 20);
  ASSERT_EQ(add(1, 1, std::string(large, 'x')), "1");
  for (std::uint64_t id = 1; id <= 3; ++id)
    restart_with_free_bytes(id, large + (3 * segment));
  run_for(5s);
  EXPECT_TRUE(move(1, {3, 4}));
}

TEST_P(FullFollower, TakesOverAnIdleGroupFromAHostWhoseDiskHangs) {
  begin(3, 0);
  for (const std::uint64_t id : {2, 3}) {
    for (std::uint64_t bytes = 8 * segment; host(id).parts().log.ledger().fits(SpaceUse::leadership);
         bytes -= segment / 4) {
      restart_with_free_bytes(id, bytes);
      run_for(3s);
    }
  }
  ASSERT_EQ(add(2, 1, "a"), "1");
  replica(2, 1)->node()->transfer_leadership(NodeId(1), [](const Result<void>&) {});
  run_for(10s);
  ASSERT_EQ(leader_of(1), 1u);
  ASSERT_EQ(replica(1, 1)->shared_node()->fitness_of(NodeId(2)), Fitness::full);
  server(1).computer.media.hang(true);
  run_for(12s);
  EXPECT_THAT(replica(2, 1)->raft()->leader().value(), testing::AnyOf(2u, 3u));
  EXPECT_EQ(add(2, 1, "a"), "2");
}

}  // namespace
}  // namespace keel::test
