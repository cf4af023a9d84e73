// Ranges on disks that are too small for them.
#include "virtual_large_ranges.hpp"

namespace keel::test {
namespace {

class RangeDiskSpace : public LargeRangesTest {
 protected:
  // Restarts the host with a database that takes space.
  void limit_disk(std::uint64_t id, std::uint64_t free_bytes) {
    kill(id);
    server(id).ranges_take_space = true;
    start(id);
    leave_free(id, free_bytes);
  }
  // Host 4 has the snapshot of range 1, and no space to load it.
  void pause_a_load() {
    move_halfway();
    server(4).ranges.set_keeps_unflushed(false);
    limit_disk(4, 20'000);
    run_for(5300ms);
    ASSERT_EQ(count_stored(*this, 4), 0u);
  }
  // Adds keys until the hosts have refused them for a while. Returns how many there are.
  std::size_t fill_disks(Remote& client, std::size_t value_bytes = 20'000) {
    std::size_t keys = 0;
    for (int refusals = 0; refusals < 3 && keys < 1000; run_for(50ms)) {
      const std::string key = fmt::format("{:03}", keys * 37 % 1000);
      const std::string command = fmt::format("set {} {}", key, std::string(value_bytes, 'v'));
      const bool is_written = call_for_key(*this, client, client::RequestKind::command, key, command, 3s).has_value();
      refusals = is_written ? 0 : refusals + 1;
      keys += is_written ? 1 : 0;
    }
    return keys;
  }
  Result<void> pause(bool is_paused) {
    return wait<void>([&](auto done) { host(1).parts().placer.set_paused(is_paused, 10s, std::move(done)); });
  }
  // Range 1 is too large, and is on hosts 3 to 5. Another program takes all space of hosts 4 and 5 but `free_bytes`,
  // also what their logs free meanwhile.
  void fill_majority_of_large_range(std::uint64_t free_bytes) {
    found(5, with_ranges(400'000));
    ASSERT_TRUE(create(new_range(1, {}, {3, 4, 5})));
    ASSERT_TRUE(pause(true));
    fill_range(4, 1, "a", 5);
    for (int round = 0; round < 4; ++round) {
      run_for(4s);
      for (const std::uint64_t id : {4, 5})
        leave_free(id, free_bytes);
    }
    run_for(3s);
    make_leader(4, 1);
  }
  static void place_ranges(HostOptions& options) {
    with_ranges(400'000)(options);
    options.placement.emplace();
  }
  // Three hosts whose ranges of up to 400 kB have filled their disks.
  Remote& found_full_cluster() {
    found(3, place_ranges);
    for (const std::uint64_t id : {1, 2, 3})
      limit_disk(id, 3'000'000);
    EXPECT_TRUE(create(new_range(1)));
    Remote& client = add_client(true);
    keys_ = fill_disks(client);
    EXPECT_THAT(keys_, testing::AllOf(testing::Gt(60u), testing::Lt(125u)));
    return client;
  }

  std::size_t keys_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Threads, RangeDiskSpace, testing::Values(std::size_t{3}));

// The operator frees five times the range's size, and the clients write more than that.
TEST_P(RangeDiskSpace, PausedLoadIsNotStarvedByItsOwnLog) {
  ASSERT_NO_FATAL_FAILURE(pause_a_load());
  leave_free(4, 3'000'000);
  for (int count = 0; count < 200; ++count)
    ASSERT_EQ(run(leader_of(1), 1, "set hot " + std::string(20'000, 'x')), "");
  EXPECT_TRUE(poll_until([this] { return !is_changing(); }, 2min));
  EXPECT_TRUE(comes_to_store(4, 7));
}

TEST_P(RangeDiskSpace, GroupSleepsWhileAFullHostLacksItsState) {
  found_range(3);
  kill(3);
  fill_range(1, 1, "a", 6);
  outlast_log(1, 1, "filler");
  start(3);
  ASSERT_TRUE(run_until([this] { return count_stored(*this, 3) > 0; }));
  server(3).ranges.set_keeps_unflushed(false);
  limit_disk(3, 200'000);
  run_for(2min);
  ASSERT_TRUE(replica(3, 1)->shared_node()->is_restoring());
  int quiet_seconds = 0;
  for (int second = 0; second < 30; ++second, run_for(1s))
    quiet_seconds += is_quiet() ? 1 : 0;
  EXPECT_GE(quiet_seconds, 25);
  leave_free(3, 20'000'000);
  EXPECT_TRUE(comes_to_store(3, 6));
}

// The keys that arrive while the database hangs would fit in the log, but not there and in the database.
TEST_P(RangeDiskSpace, LogOfAHungDatabaseLeavesTheSpaceToApplyIt) {
  found_range(3);
  ASSERT_TRUE(create({2, {3}}));
  limit_disk(3, 3'000'000);
  ASSERT_EQ(read(3, 1, "a"), "none");
  const auto hang = [this](bool hangs) {
    for (sim::SimThread* const thread : server(3).process->platform.threads())
      thread->hang(hangs);
  };
  hang(true);
  for (int count = 0; count < 26; ++count, run_for(300ms))
    ASSERT_EQ(run(1, 1, fmt::format("set a{} {}", count, std::string(100'000, 'v'))), "");
  EXPECT_EQ(add(3, 2, "a"), "1");
  hang(false);
  run_for(1min);
  EXPECT_TRUE(runs(3)) << log;
  leave_free(3, 20'000'000);
  EXPECT_TRUE(comes_to_store(3, 26));
}

// With much free space, the log itself would look only for its next segment.
TEST_P(RangeDiskSpace, IdleHostSeesThatAnotherProgramHasFilledItsDisk) {
  found_range(4);
  fill_range(1, 1, "a", 20);
  outlast_log(1, 1, "filler");
  leave_free(4, 3'000'000);
  run_for(2s);
  begin_move(1, {3, 4});
  EXPECT_FALSE(poll_until([this] { return disk(4).free_bytes() < 2'000'000; }, 20s));
  leave_free(4, 10'000'000);
  EXPECT_TRUE(poll_until([this] { return !is_changing(); }, 2min));
}

TEST_P(RangeDiskSpace, FullClusterIsRelievedByNewHosts) {
  found_full_cluster();
  for (const std::uint64_t id : {4, 5, 6}) {
    place_ranges(add_server().options);
    join(id);
  }
  EXPECT_TRUE(poll_until([this] { return count_stored(*this, 1) < keys_ * 3 / 4 && !is_changing(); }, 3min)) << log;
  run_for(1min);
  Remote& client = add_client(true);  // a range may now be only on hosts that the first client does not know
  for (int key = 0; key < 1000; key += 100)
    EXPECT_EQ(run(client, std::to_string(key), fmt::format("add {}x", key)), "1") << key;
}

// The working space is too small for a snapshot of the whole range.
TEST_P(RangeDiskSpace, RangeThatOutgrewItsSizeSplitsOnFullDisks) {
  found(3, with_ranges(400'000));
  for (const std::uint64_t id : {1, 2, 3})
    limit_disk(id, 3'000'000);
  ASSERT_TRUE(create(new_range(1)));
  ASSERT_TRUE(pause(true));
  Remote& client = add_client(true);
  const std::size_t keys = fill_disks(client);
  for (const std::uint64_t id : {1, 2, 3})
    leave_free(id, 650'000);
  run_for(2s);
  ASSERT_TRUE(pause(false));
  const auto ranges = [this] { return host(1).parts().catalogue.state().groups.size(); };
  EXPECT_TRUE(poll_until([&] { return ranges() >= keys / 20 && !is_changing(); }, 3min)) << ranges() << log;
  run_for(10s);
  const auto saved = back_up(1, 1, {});
  EXPECT_TRUE(saved) << saved.error().message;
}

// Each split takes a little space on every host.
TEST_P(RangeDiskSpace, ManySplitsLeaveTheSpaceForDeletions) {
  found(3, with_ranges(8000));
  for (const std::uint64_t id : {1, 2, 3})
    limit_disk(id, 2'500'000);
  ASSERT_TRUE(create(new_range(1)));
  ASSERT_TRUE(pause(true));
  fill_disks(add_client(false), 2000);
  ASSERT_TRUE(pause(false));
  run_for(40s);
  EXPECT_THAT(log, testing::HasSubstr("group 1 has outgrown ranges.split_bytes"));
  Remote& client = add_client(true);
  for (const std::string key : {"000", "333", "666", "999"})
    EXPECT_EQ(run(client, key, "del " + key), "");
}

// Host 3 has space, but reports that it is full because the majority is.
TEST_P(RangeDiskSpace, LeaderWithoutSpaceForASnapshotHandsOverSoThatAMoveEnds) {
  ASSERT_NO_FATAL_FAILURE(fill_majority_of_large_range(120'000));
  const auto moved = move(1, {4, 1}, 1min);
  EXPECT_TRUE(moved) << moved.error().message;
}

TEST_P(RangeDiskSpace, SplitThatFindsNoSpaceIsRefusedAndHoldsUpNoMove) {
  ASSERT_NO_FATAL_FAILURE(fill_majority_of_large_range(30'000));
  const auto refused = split(1, {.child = 2, .key = "a2"}, 4);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::overloaded) << refused.error().message;
  EXPECT_TRUE(poll_until([this] { return !is_changing(); }, 1s));
}

// The others trim their logs at once, so host 3 needs snapshots before it can free anything.
TEST_P(RangeDiskSpace, FullHostThatHasMissedDeletionsCatchesUp) {
  found_full_cluster();
  run_for(20s);
  Remote& client = add_client(true);
  const auto erase_tenths = [&](std::size_t first, std::size_t end) {
    for (std::size_t number = 0; number < keys_; ++number) {
      if (number % 10 < first || number % 10 >= end) continue;
      const std::string key = fmt::format("{:03}", number * 37 % 1000);
      ASSERT_EQ(run(client, key, "del " + key), "");
    }
  };
  kill(3);
  ASSERT_NO_FATAL_FAILURE(erase_tenths(0, 1));
  run_for(5s);
  start(3);
  EXPECT_TRUE(poll_until([this] { return count_stored(*this, 3) == count_stored(*this, 1); }, 5min));
  ASSERT_NO_FATAL_FAILURE(erase_tenths(1, 6));
  EXPECT_TRUE(poll_until([this] { return count_stored(*this, 3) == count_stored(*this, 1); }, 5min));
}

TEST_P(RangeDiskSpace, NewClientOpensASessionToDeleteOnFullDisks) {
  found_full_cluster();
  run_for(20s);
  for (const std::uint64_t id : {1, 2, 3})
    leave_free(id, 650'000);
  run_for(2s);
  EXPECT_EQ(run(add_client(true), "000", "del 000"), "");
}

TEST_P(RangeDiskSpace, ReplicaThatFindsNoSpaceIsReportedAndCreatedLater) {
  found(1, [](HostOptions& options) {
    with_ranges()(options);
    options.segment_bytes = 4u << 20;
  });
  leave_free(1, 0);
  run_for(2s);
  ASSERT_TRUE(create(new_range(1, {}, {1})));
  ASSERT_EQ(replica(1, 1), nullptr);
  const GroupList unhealthy = list(1, {.only = GroupFilter::unhealthy});
  ASSERT_EQ(unhealthy.groups.size(), 1u);
  EXPECT_EQ(unhealthy.groups.front().problem.value().code, ErrorCode::overloaded);
  leave_free(1, 100'000'000);
  ASSERT_TRUE(poll_until([this] { return replica(1, 1) != nullptr; }));
  EXPECT_EQ(run(1, 1, "add a"), "1");
}

TEST_P(RangeDiskSpace, FullClusterCanBeBackedUp) {
  found_full_cluster();
  const multi::Listings catalogue = host(1).parts().catalogue.state();
  for (const auto& [group, listing] : catalogue.groups) {
    const auto saved = back_up(1, group.value(), {});
    EXPECT_TRUE(saved) << group.value() << ": " << saved.error().message;
    std::filesystem::remove(file_);
    run_for(40s);  // the host keeps a finished backup for its caller
  }
}

// All six ranges fit on host 7, but not while it holds both the snapshot and the keys of each.
TEST_P(RangeDiskSpace, SnapshotsThatArriveTogetherShareTheFreeSpace) {
  found(7, with_ranges());
  server(7).ranges_take_space = true;
  kill(7);
  start(7);
  for (std::uint64_t id = 1; id <= 6; ++id) {
    ASSERT_TRUE(create(new_range(id, {key_of(id), key_of(id + 1)}, {id})));
    fill_range(id, id, key_of(id), 4);
    outlast_log(id, id, key_of(id));
  }
  run_for(5s);  // the senders finish trimming
  const std::uint64_t capacity = disk(7).used_bytes() + 4'400'000;
  disk(7).set_capacity(capacity);
  for (std::uint64_t id = 1; id <= 6; ++id)
    begin_move(id, {id, 7});
  std::uint64_t most = 0;
  EXPECT_TRUE(run_until([&] {
    most = std::max(most, disk(7).used_bytes());
    return count_stored(*this, 7) == 24 && !is_changing();
  }));
  EXPECT_LT(most + (4 * server(7).options.segment_bytes), capacity);
  EXPECT_THAT(log, testing::Not(testing::HasSubstr("StorageFull")));
}

// The log still has space in files of its own, which the database cannot use.
TEST_P(RangeDiskSpace, LoadingWaitsWhileTheDiskHasNoSpaceForAFlush) {
  ASSERT_NO_FATAL_FAILURE(pause_a_load());
  ASSERT_GT(host(4).parts().log.ledger().reported_bytes(), 0u);
  leave_free(4, 10'000'000);
  EXPECT_TRUE(comes_to_store(4, 6));
}

// Host 4 has space for either range, but not for both. Host 2 is the only voter of range 1.
TEST_P(RangeDiskSpace, SenderThatDiesDoesNotKeepOtherRangesOut) {
  found(5, with_ranges());
  for (const std::uint64_t group : {1, 2}) {
    ASSERT_TRUE(create(new_range(group, {key_of(group), key_of(group + 1)}, {group + 1})));
    fill_range(group + 1, group, key_of(group), 10);
    outlast_log(group + 1, group, key_of(group));
  }
  kill(4);
  leave_free(4, 5'000'000);
  start(4);
  run_for(2s);
  begin_move(1, {2, 4});
  ASSERT_TRUE(run_until([this] {
    const auto target = replica(4, 1);
    return target && target->node() != nullptr && target->node()->status().snapshot_bytes_wanted != 0;
  }));
  kill(2);
  EXPECT_TRUE(move(2, {3, 4}, 5min));
  leave_free(4, 10'000'000);
  start(2);
  EXPECT_TRUE(poll_until([this] { return !is_changing(); }, 5min));
}

TEST_P(RangeDiskSpace, ImportThatFitsOnlyOnceIsRefused) {
  found_range(3);
  fill_range(1, 1, "a", 20);
  ASSERT_TRUE(back_up(leader_of(1), 1, {}));
  VirtualHosts other(2);
  other.found(1, with_ranges());
  sim::SimMedia& small = other.server(1).computer.media;
  other.kill(1);
  small.set_capacity(small.used_bytes() + 5'000'000);
  other.start(1);
  other.run_for(5s);
  const auto refused = import_on(other, 1, {7, {1}});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::overloaded);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("four times"));
  small.set_capacity(small.used_bytes() + 10'000'000);
  other.run_for(5s);
  EXPECT_TRUE(import_on(other, 1, {7, {1}}));
}

// Each import has 1 MB. The disk has four times that, but not beside the other.
TEST_P(RangeDiskSpace, ImportsThatRunTogetherShareTheFreeSpace) {
  found(1, with_ranges());
  const TemporaryDirectory folder;
  for (const std::uint64_t group : {1, 2}) {
    ASSERT_TRUE(create(new_range(group, {key_of(group), key_of(group + 1)}, {1})));
    fill_range(1, group, key_of(group), 10);
    ASSERT_TRUE(back_up(1, group, {}));
    std::filesystem::rename(file_, folder.path() / key_of(group));
  }
  VirtualHosts other(2);
  other.found(1, with_ranges());
  sim::SimMedia& small = other.server(1).computer.media;
  small.set_capacity(small.used_bytes() + 5'500'000);
  small.slow_down(20ms);
  other.run_for(2s);
  std::vector<std::string> outcomes;
  for (const std::uint64_t group : {1, 2}) {
    other.host(1).parts().imports.add({group, {1}}, folder.path() / key_of(group), {}, 1min, [&](Result<void> done) {
      outcomes.emplace_back(done ? "imported" : to_string(done.error().code));
    });
  }
  ASSERT_TRUE(other.poll_until([&] { return outcomes.size() == 2; }));
  EXPECT_THAT(outcomes, testing::UnorderedElementsAre("imported", "overloaded"));
}

TEST_P(RangeDiskSpace, WholeLogBackupOnAFullDiskFailsAndHoldsUpNoOther) {
  found(1, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"a", "b"}, {1})));
  ASSERT_TRUE(create({2, {1}}));
  ASSERT_EQ(run(1, 1, "add a"), "1");
  ASSERT_EQ(add(1, 2, "a"), "1");
  outlast_log(1, 1, "ab");
  leave_free(1, 200'000);
  ASSERT_TRUE(create(new_range(3, {"c", "d"}, {1})));
  int count = 0;
  while (add(1, 2, fmt::format("0{}{}", count, std::string(2900, 'a'))) == "1")
    ASSERT_LT(++count, 5000);
  run_for(5s);
  const auto expect_refusal = [this](const std::string& reason) {
    const auto failed = back_up(1, 1, {.whole_log = true});
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error().code, ErrorCode::overloaded);
    EXPECT_THAT(failed.error().message, testing::HasSubstr(reason));
  };
  leave_free(1, 20'000);
  run_for(5s);
  expect_refusal("no space for a snapshot");
  leave_free(1, 70'000);
  run_for(15s);
  expect_refusal("too full for a copy");
  const auto other = back_up(1, 2, {.whole_log = true});
  EXPECT_TRUE(other) << other.error().message;
}

// Host 3 has applied nothing, and the new leader cannot tell it that its log is committed.
TEST_P(RangeDiskSpace, ASnapshotMayUseTheSpaceForMovesToReplaceALargerLog) {
  found_range(3);
  make_leader(1, 1);
  for (sim::SimThread* const thread : server(3).process->platform.threads())
    thread->hang(true);
  for (int round = 0; round < 4; ++round)
    fill_range(1, 1, "a", 3);
  run_for(1s);
  server(3).ranges.set_keeps_unflushed(false);
  cut_power(3);
  outlast_log(1, 1, "filler");
  make_leader(2, 1);
  outlast_log(2, 1, "filler");
  server(3).ranges_take_space = true;
  leave_free(3, 1'800'000);  // this takes about 1.6 MB with the space for moves, and 2.4 MB without
  start(3);
  ASSERT_TRUE(run_until([&] { return replica(3, 1) != nullptr && replica(3, 1)->raft() != nullptr; }));
  ASSERT_GT(replica(3, 1)->log_bytes(), 1'000'000u);
  EXPECT_TRUE(comes_to_store(3, 3));
}

}  // namespace
}  // namespace keel::test
