// Disk use follows the state, and nothing that frees space needs any.
#include "virtual_space.hpp"

namespace keel::test {
namespace {

INSTANTIATE_TEST_SUITE_P(Threads, GroupSpace, one_thread_and_three);

TEST_P(GroupSpace, AnIdleGroupGivesBackTheSpaceOfWhatWasDeleted) {
  begin(3, 1);
  grow(1, 200);
  ASSERT_GT(log_bytes(2), 8 * segment);
  ASSERT_EQ(add(1, 1, "clear"), "done");
  run_for(15s);
  for (std::uint64_t id = 1; id <= 3; ++id)
    EXPECT_LT(log_bytes(id), 3 * segment);
  EXPECT_TRUE(is_quiet());
}

TEST_P(GroupSpace, AMachineThatNamesNoDeletionsGivesItsSpaceBackLater) {
  begin(1, 1, false);
  grow(1, 200);
  ASSERT_EQ(add(1, 1, "clear"), "done");
  run_for(90s);
  EXPECT_LT(log_bytes(1), 3 * segment);
}

TEST_P(GroupSpace, AGroupInMemoryHoldsItsLogWhileTheHostHasSpaceLeft) {
  log_bytes_ = 1u << 30;
  begin(1, 1);
  leave_free(1, 100 * segment);
  ASSERT_EQ(host(1).parts().log.ledger().pressure(), Pressure::high);
  ASSERT_TRUE(wait<void>(
      [&](Completion<void> done) { replica(1, 1)->node()->hold_log("export", Index(3), 5s, std::move(done)); }));
  grow(1, 20);
  EXPECT_EQ(replica(1, 1)->node()->status().raft.first, Index(3));
  EXPECT_EQ(replica(1, 1)->node()->status().log_holder, "the consumer export");
}

TEST_P(GroupSpace, AStateThatDoesNotShrinkIsSavedLessAndLessOften) {
  begin(1, 1);
  grow(1, 50);
  std::set<Index> snapshots;
  for (int count = 0; count < 100; ++count, run_for(10s)) {
    ASSERT_EQ(add(1, 1, "a"), std::to_string(count + 1));
    snapshots.insert(replica(1, 1)->node()->status().snapshot);
  }
  EXPECT_LE(snapshots.size(), 6u);
}

TEST_P(GroupSpace, DisksThatTheGroupsHaveFilledComeToRestAndTakeADeletion) {
  begin(3, 3);
  for (std::uint64_t id = 1; id <= 3; ++id)
    leave_free(id, 20 * segment);
  fill_disks(3);
  run_for(multi::SpaceReclaimer::wait_after_change + 20s);  // by then each group has tried whether its state has shrunk
  const std::uint64_t written = host(1).parts().log.stats().bytes_written;
  run_for(20s);
  EXPECT_LT(host(1).parts().log.stats().bytes_written - written, segment / 4);
  EXPECT_EQ(add(1, 1, "clear"), "done");
  EXPECT_EQ(add(1, 2, key(9999), 1min), "1");
}

TEST_P(GroupSpace, AGroupCanBeRemovedFromDisksThatTheGroupsHaveFilled) {
  begin(3, 12);
  for (std::uint64_t id = 1; id <= 3; ++id)
    leave_free(id, 30 * segment);
  fill_disks(12);
  ASSERT_TRUE(remove(1));
  EXPECT_EQ(add(1, 2, key(9999), 1min), "1");
}

TEST_P(GroupSpace, AGroupCanBeRemovedFromDisksThatAnotherProgramHasFilled) {
  begin(3, 2);
  grow(1, 200);
  for (std::uint64_t id = 1; id <= 3; ++id)
    leave_free(id, 0);
  ASSERT_TRUE(remove(1));
  EXPECT_EQ(add(1, 2, "a", 1min), "1");
}

TEST_P(GroupSpace, AFullHostDropsAReplicaThatWasMovedAway) {
  begin(4, 2);
  grow(1, 200);
  leave_free(3, 0);
  ASSERT_TRUE(move(1, {3, 4}));
  run_for(5s);
  EXPECT_EQ(replica(3, 1), nullptr);
  EXPECT_EQ(add(3, 2, "a"), "1");
}

TEST_P(GroupSpace, GroupsSleepBesideAFullHostWhichCatchesUpWhenItHasSpace) {
  constexpr std::uint64_t groups = 12;
  begin(3, groups);
  leave_free(3, 0);
  for (std::uint64_t group = 1; group <= groups / 2; ++group)
    ASSERT_EQ(add(1, group, key(0)), "1");
  run_for(5s);
  for (int look = 0; look < 20; ++look, run_for(250ms))
    ASSERT_TRUE(is_quiet());
  disk(3).heal();
  run_for(15s);
  for (std::uint64_t group = 1; group <= groups; ++group)
    EXPECT_EQ(replica(3, group)->raft()->commit(), replica(1, group)->raft()->commit());
  EXPECT_GE(list(3).led_here, 2u);
}

TEST_P(GroupSpace, GroupsSleepBesideAHostThatTheyHaveFilled) {
  begin(3, 12);
  leave_free(3, 6 * segment);
  for (std::uint64_t group = 1; group <= 12; ++group)
    grow(group, 30);
  run_for(90s);
  EXPECT_TRUE(poll_until([this] { return is_quiet(); }, 5s));
  disk(3).heal();
  run_for(15s);
  EXPECT_EQ(add(3, 12, key(29)), "2");
}

TEST_P(GroupSpace, DeletionsFreeADiskThatIsMuchSmallerThanTheLogMayBe) {
  log_bytes_ = HostOptions().log_bytes;
  begin(1, 3);
  leave_free(1, 30 * segment);
  fill_disks(3);
  run_for(30s);
  fill_disks(3);
  for (std::uint64_t group = 1; group <= 3; ++group)
    EXPECT_EQ(add(1, group, "clear"), "done");
  run_for(30s);
  EXPECT_LT(log_bytes(1), 10 * segment);
  EXPECT_EQ(add(1, 1, key(9999)), "1");
}

TEST_P(GroupSpace, AGroupWhoseMajorityIsFullRefusesCommandsAndCanBeEmptiedOrMoved) {
  begin(4, 1);
  leave_free(2, 10 * segment);
  leave_free(3, 10 * segment);
  fill_disks(1);
  EXPECT_THAT(add(1, 1, key(9999)), testing::StartsWith("overloaded"));
  EXPECT_EQ(add(1, 1, "clear"), "done");
  run_for(30s);
  EXPECT_EQ(add(1, 1, key(9999)), "1");
  fill_disks(1);
  EXPECT_TRUE(move(1, {3, 4}));
}

TEST_P(GroupSpace, BurstsLeaveNoCommandsThatAFullMajorityCannotStore) {
  begin(3, 1);
  leave_free(2, 10 * segment);
  leave_free(3, 10 * segment);
  for (int number = 0; number < 400; ++number) {
    begin_add(1, 1, key(number), 3s, [](const Result<std::string>&) {});
    if (number % 50 == 49) run_for(1s);
  }
  run_for(20s);
  EXPECT_EQ(add(1, 1, "clear"), "done");
}

TEST_P(GroupSpace, ManyGroupsDoNotSpendTheSameSpace) {
  log_bytes_ = HostOptions().log_bytes;
  begin(1, 30);
  leave_free(1, 10 * segment);
  burst(30);
  expect_that_deletions_free_the_disks(30);
}

// Their first snapshots are tiny, and they fall asleep at once.
TEST_P(GroupSpace, GroupsThatWereEmptiedOnAFullDiskDropTheirLogsWithoutAnotherCommand) {
  log_bytes_ = HostOptions().log_bytes;
  begin(1, 30);
  leave_free(1, 10 * segment);
  burst(30);
  const std::uint64_t full = log_bytes(1);
  for (std::uint64_t group = 1; group <= 30; ++group)
    ASSERT_EQ(add(1, group, "clear"), "done") << group;
  run_for(30s);
  EXPECT_LT(log_bytes(1), full - (2 * segment));
}

TEST_P(GroupSpace, ManyLeadersDoNotSpendTheSameSpaceOfTheirFollowers) {
  begin(3, 30);
  ASSERT_THAT(ask(1, "/members", R"({"changes": "1 priority=200"})"), testing::StartsWith("200"));
  leave_free(2, 10 * segment);
  leave_free(3, 10 * segment);
  burst(30);
  expect_that_deletions_free_the_disks(30);
}

TEST_P(GroupSpace, ManyHostsDoNotSpendTheSameSpaceOfTheirFollowers) {
  begin(16, 1);
  for (std::uint64_t id = 3; id <= size(); ++id)
    ASSERT_TRUE(create({id, {1, 2, id}}));
  leave_free(1, 6 * segment);
  leave_free(2, 6 * segment);
  run_for(5s);
  for (const std::size_t bytes : {120'000u, 90'000u, 60'000u, 45'000u}) {
    for (std::uint64_t id = 3; id <= size(); ++id)
      begin_add(id, id, std::string(bytes, 'x'), 1s, [](const Result<std::string>&) {});
    run_for(1s);
    expect_that_all_is_committed(size());
  }
  run_for(2s);
  for (std::uint64_t id = 3; id <= size(); ++id)
    ASSERT_EQ(add(id, id, "clear"), "done") << id;
}

TEST_P(GroupSpace, ACommandThatFitsOnlyOnTheLeaderIsRefused) {
  begin(3, 1);
  leave_free(2, 10 * segment);
  leave_free(3, 10 * segment);
  EXPECT_THAT(add(1, 1, std::string(6 * segment, 'x'), 2s), testing::StartsWith("overloaded"));
  expect_that_deletions_free_the_disks(1);
}

TEST_P(GroupSpace, ACommandThatNoFollowerCanStoreMakesWayForADeletion) {
  begin(3, 1);
  ASSERT_EQ(add(1, 1, "a"), "1");
  run_for(3s);
  const std::uint64_t leader = leader_of(1);
  // The followers return on smaller disks, after their leader has accepted the command.
  begin_add(leader, 1, std::string(6 * segment, 'x'), 1s, [](const Result<std::string>&) {});
  ASSERT_TRUE(run_until([&] { return replica(leader, 1)->raft()->log().cache_bytes() > segment; }));
  for (const std::uint64_t id : {1 + (leader % 3), 1 + ((leader + 1) % 3)}) {
    disk(id).set_capacity(disk(id).used_bytes() + (6 * segment));
    start(id);
  }
  run_for(10s);
  expect_that_deletions_free_the_disks(1);
}

TEST_P(GroupSpace, AHostThatFilledUpAsAFollowerTakesADeletionAsALeader) {
  begin(3, 1);
  ASSERT_TRUE(create({2, {3}}));
  ASSERT_EQ(add(3, 2, "a"), "1");
  leave_free(3, 6 * segment);
  for (int number = 0; number < 600; ++number)
    ASSERT_EQ(add(1, 1, key(number).substr(0, 3000)), "1");
  ASSERT_LT(replica(3, 1)->raft()->commit(), replica(1, 1)->raft()->commit());
  EXPECT_EQ(add(3, 2, "clear"), "done");
}

TEST_P(GroupSpace, AFollowerThatFilledUpCatchesUpAfterADeletion) {
  begin(3, 1);
  leave_free(3, 8 * segment);
  grow(1, 250);
  ASSERT_EQ(add(1, 1, "clear"), "done");
  run_for(60s);
  EXPECT_EQ(add(3, 1, "a"), "1");
}

TEST_P(GroupSpace, ALargeCommandLeavesTheSpaceThatDeletionsNeed) {
  begin(1, 1);
  grow(1, 50);
  leave_free(1, 10 * segment);
  std::size_t bytes = 4 * segment;
  for (; add(1, 1, std::string(bytes, 'x'), 1s) != "1"; bytes -= segment / 4)
    ASSERT_GT(bytes, segment);
  run_for(30s);
  expect_that_deletions_free_the_disks(1);
  run_for(30s);
  EXPECT_EQ(add(1, 1, std::string(bytes, 'x')), "1");
}

TEST_P(GroupSpace, ALargeCommandNeedsNoQuietMoment) {
  begin(1, 1);
  disk(1).slow_down(10ms);
  for (int count = 0; count < 200; ++count)
    later(count * 5ms, [this] { begin_add(1, 1, "a", 1s, [](const Result<std::string>&) {}); });
  run_for(100ms);
  EXPECT_EQ(add(1, 1, std::string(segment, 'x'), 500ms), "1");
  run_for(2s);
}

TEST_P(GroupSpace, AHostWhoseLeadersRefuseCommandsIsNotReady) {
  begin(1, 1);
  leave_free(1, segment);
  ASSERT_THAT(add(1, 1, "a", 1s),
              testing::AllOf(testing::StartsWith("overloaded"), testing::HasSubstr("remove groups")));
  EXPECT_THAT(ask(1, "/ready"), testing::StartsWith("503"));
  disk(1).heal();
  run_for(3s);
  EXPECT_THAT(ask(1, "/ready"), testing::StartsWith("200"));
}

TEST_P(GroupSpace, AFullHostCreatesItsReplicasWhenItHasSpace) {
  begin(3, 1);
  leave_free(3, 0);
  for (std::uint64_t group = 2; group <= 200; ++group)
    ASSERT_TRUE(create({group, {1, 2, 3}}));
  run_for(3s);
  ASSERT_TRUE(runs(3));
  disk(3).heal();
  run_for(10s);
  EXPECT_EQ(add(3, 200, "a"), "1");
}

TEST_P(GroupSpace, ElectionsDoNotUseUpTheSpaceThatAFullHostNeedsToStart) {
  begin(3, 60);
  for (std::uint64_t group = 1; group <= 60; ++group)
    grow(group, 1);
  run_for(3s);
  for (std::uint64_t round = 0; round < 60 && !host(3).parts().stall(); ++round) {
    disk(3).set_capacity(0);
    start(1 + (round % 3));
    run_for(3s);
    ASSERT_TRUE(runs(3)) << round;
  }
  EXPECT_THAT(log, testing::HasSubstr("no space left"));
  start(3);
  disk(3).heal();
  run_for(10s);
  EXPECT_EQ(add(3, 60, "a"), "1");
}

TEST_P(GroupSpace, AnIdleGroupRepairsWhatTheCleanerFindsDamaged) {
  begin(1, 2);
  ASSERT_EQ(add(1, 1, key(1)), "1");
  ASSERT_EQ(add(1, 2, key(2)), "1");
  ASSERT_TRUE(split(2, {4, "m"}));
  run_for(3s);
  flip("n0001", true);
  flip(" n0002", true);
  churn();
  run_for(10s);
  start(1);
  EXPECT_EQ(add(1, 1, key(1)), "2");
  EXPECT_EQ(add(1, 4, key(2)), "2");
}

TEST_P(GroupSpace, ABusyGroupRepairsWhatTheCleanerFindsDamaged) {
  log_bytes_ = HostOptions().log_bytes;
  begin(1, 1);
  ASSERT_EQ(add(1, 1, key(1)), "1");
  for (int count = 0; count < 100; ++count)
    later(count * 50ms, [this] { begin_add(1, 1, "a", 1s, [](const Result<std::string>&) {}); });
  flip("n0001", true);
  churn();
  run_for(10s);
  start(1);
  EXPECT_EQ(add(1, 1, key(1)), "2");
}

// The group is stopped, so it cannot save its state again.
TEST_P(GroupSpace, TheCleanerRestoresDamageFromParityBeforeItDropsASegment) {
  log_bytes_ = HostOptions().log_bytes;
  begin(1, 1);
  ASSERT_EQ(add(1, 1, key(1)), "1");
  replica(1, 1)->executor().post([this] { replica(1, 1)->stop({ErrorCode::failed, "stopped by the test"}); });
  flip("n0001", false);
  churn();
  run_for(1s);
  EXPECT_THAT(log, testing::HasSubstr("restored from parity"));
  start(1);
  EXPECT_EQ(add(1, 1, key(1)), "2");
}

}  // namespace
}  // namespace keel::test
