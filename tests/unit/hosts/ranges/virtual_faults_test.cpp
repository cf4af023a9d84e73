// Ranges together with lost hosts, full disks, consumers and limits.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class RangeFaults : public RangesTest {
 protected:
  // The other hosts never return, and host 1 loses what its database has not flushed.
  void leave_one_survivor() {
    kill(2);
    kill(3);
    cut_power(1);
    server(1).ranges.set_keeps_unflushed(false);
    start(1);
  }
  // The reply of the range, once its whole log on host 1 was imported into another cluster.
  std::string run_on_rescued(std::uint64_t group, const std::string& command) {
    std::filesystem::remove(file_);
    if (const auto saved = back_up(1, group, {.whole_log = true}); !saved) return saved.error().message;
    VirtualHosts other(2);
    other.found(1, with_ranges());
    if (const auto imported = import_on(other, 1, {7, {1}}); !imported) return imported.error().message;
    return word_of(submit_on(other, 1, 7, command));
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, RangeFaults, one_thread_and_three);

TEST_P(RangeFaults, LastSurvivorSavesBothHalvesOfARecentSplit) {
  found_range();
  outlast_log(1, 1, "filler");
  ASSERT_EQ(run(1, 1, "add a add x"), "1");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  ASSERT_EQ(run(1, 1, "add a"), "2");
  ASSERT_EQ(run(1, 2, "add x"), "2");
  run_for(1s);
  leave_one_survivor();
  EXPECT_EQ(run_on_rescued(1, "add a"), "3");
  EXPECT_EQ(run_on_rescued(2, "add x"), "3");
}

TEST_P(RangeFaults, ClientDoesNotBelieveAHostThatHasMissedASplit) {
  found_range();
  ASSERT_EQ(run(1, 1, "set x 1"), "");
  std::vector<Remote*> clients;
  for (int count = 0; count < 8; ++count)
    ASSERT_EQ(read(*clients.emplace_back(&add_client(false)), "x"), "1");
  set_isolated(3, true);
  run_for(5s);
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  for (Remote* const client : clients)
    EXPECT_EQ(read(*client, "x"), "1");
}

TEST_P(RangeFaults, ClientLearnsOfASplitWhileTheCatalogueHasNoLeader) {
  found(5, with_ranges());
  ASSERT_TRUE(create(new_range(1)));
  Remote& client = add_client(false);
  ASSERT_EQ(run(client, "x", "add x"), "1");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  run_for(2s);
  for (const std::uint64_t id : {3, 4, 5})
    kill(id);
  run_for(5s);
  EXPECT_EQ(run(client, "x", "add x"), "2");
}

TEST_P(RangeFaults, KeyThatNoHostCanPlaceDoesNotHoldUpOtherKeys) {
  found(5, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"m"})));
  run_for(2s);
  for (const std::uint64_t id : {3, 4, 5})
    kill(id);
  run_for(5s);
  Remote& client = add_client(false);
  client.call_for_key(client::RequestKind::read, "a", "a", 1min, [](const Result<std::string>&) {});
  EXPECT_EQ(run(client, "x", "add x"), "1");
}

TEST_P(RangeFaults, BackupMayPauseBetweenTwoPieces) {
  found_range();
  for (const char key : {'a', 'b', 'c'})
    ASSERT_EQ(run(1, 1, fmt::format("set {} {}", key, std::string(600'000, key))), "");
  VirtualBackup backup(*this, 1, 1, {});
  const SnapshotInfo snapshot = backup.begin().value().snapshot;
  for (const std::uint64_t offset : {std::uint64_t{0}, snapshot.bytes - 1}) {
    run_for(20s);
    ASSERT_TRUE(backup.read(snapshot.base.position.index, offset)) << offset;
  }
  const auto is_dropped = [this] { return replica(1, 1)->node()->snapshots().empty(); };
  EXPECT_TRUE(poll_until(is_dropped, 10s));
  ASSERT_TRUE(backup.begin());
  EXPECT_TRUE(poll_until(is_dropped));
}

TEST_P(RangeFaults, BoundsMayBeAsLongAsKeysAndHaveAnyByte) {
  found(4, with_ranges());
  const auto key = [](char last) { return std::string(max_key_bytes - 2, '\xff') + '\0' + last; };
  NewGroup range = new_range(1, {key('a'), key('z')});
  range.data.assign(1024, 'd');
  ASSERT_TRUE(create(range));
  Remote& client = add_client(true);
  ASSERT_EQ(run(client, key('x'), "add " + key('x')), "1");
  ASSERT_TRUE(split(1, {2, range.data, key('m')}));
  ASSERT_TRUE(move(2, {3, 4}));
  restart_all();
  EXPECT_EQ(run(client, key('x'), "add " + key('x')), "2");
  EXPECT_EQ(read(4, 2, key('x')), "2");
}

TEST_P(RangeFaults, EmptyDiskGetsMoreRangesThanFitTheBudgetForSnapshots) {
  found_range();
  for (std::uint64_t group = 1; group <= 6; ++group) {
    const std::string key(1, static_cast<char>('a' + group));
    ASSERT_TRUE(split(group, {.child = group + 1, .key = key}));
    ASSERT_EQ(run(1, group + 1, "set " + key + " " + std::string(40'000, 'v')), "");
  }
  run_for(5s);
  kill(3);
  join(3);
  EXPECT_TRUE(poll_until([this] { return count_stored(*this, 3) == 6 && is_quiet(); }, 2min));
  for (std::uint64_t group = 1; group <= 7; ++group)
    EXPECT_EQ(verify_range(*this, 3, group), CheckOutcome::equal) << group;
}

TEST_P(RangeFaults, HostCatchesUpWithSplitsOfSplits) {
  found_range();
  ASSERT_EQ(run(3, 1, "add a add g add n add x timer y 60"), "1");
  kill(3);
  ASSERT_TRUE(split(1, {.child = 2, .key = "f"}));
  ASSERT_TRUE(split(2, {.child = 3, .key = "m"}));
  ASSERT_TRUE(split(3, {.child = 4, .key = "w"}));
  ASSERT_EQ(run(1, 4, "add x"), "2");
  ASSERT_TRUE(remove(2));
  start(3);
  run_for(70s);
  EXPECT_EQ(run(3, 4, "add x add y"), "2");
  EXPECT_TRUE(comes_to_store(3, 4));
  for (const std::uint64_t group : {1, 3, 4})
    EXPECT_EQ(verify_range(*this, 3, group), CheckOutcome::equal) << group;
}

TEST_P(RangeFaults, SoleVoterSplitsMovesAndSurvivesPowerCuts) {
  found(3, with_ranges());
  ASSERT_TRUE(create(new_range(1, {}, {1})));
  ASSERT_EQ(run(1, 1, "add a add x"), "1");
  outlast_log(1, 1, "filler");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  restart_all();
  ASSERT_EQ(run(1, 2, "add x"), "2");
  ASSERT_TRUE(move(2, {1, 2}));
  restart_all();
  run_for(20s);
  restart_all();
  EXPECT_EQ(run(1, 1, "add a"), "2");
  EXPECT_EQ(run(2, 2, "add x"), "3");
}

TEST_P(RangeFaults, HostThatLackedTheOptionCatchesUpOnceItHasIt) {
  found(3, [](HostOptions& options) {
    with_ranges()(options);
    if (options.id == 3) options.ranges.reset();
  });
  ASSERT_TRUE(create(new_range(1)));
  ASSERT_EQ(run(1, 1, "add a add x"), "1");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  run_for(10s);
  EXPECT_THAT(log, testing::HasSubstr("HostOptions::ranges is empty"));
  kill(3);
  server(3).options.ranges = range_test_options();
  start(3);
  EXPECT_EQ(read(3, 1, "a"), "1");
  EXPECT_EQ(read(3, 2, "x"), "1");
  EXPECT_TRUE(comes_to_store(3, 2));
}

TEST_P(RangeFaults, LogStaysForANamedConsumerAcrossPowerCuts) {
  found_range();
  ASSERT_EQ(run(1, 1, "add a"), "1");
  const Index held = replica(1, 1)->raft()->commit();
  const auto hold = [this](Index from) {
    return wait<void>([&](auto done) { replica(1, 1)->node()->hold_log("export", from, 10s, std::move(done)); });
  };
  ASSERT_TRUE(hold(held));
  for (int round = 0; round < 2; ++round, restart_all()) {
    for (int count = 0; count < 12; ++count, run_for(300ms))
      ASSERT_EQ(run(1, 1, "set b " + std::string(6000, 'x')), "");
  }
  ASSERT_EQ(run(1, 1, "add a"), "2");
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(replica(id, 1)->raft()->log().first(), held) << id;
  ASSERT_TRUE(hold(Index()));
  outlast_log(1, 1, "filler");
}

TEST_P(RangeFaults, DamagedEntryThatWasNotFlushedIsRepaired) {
  found_range();
  ASSERT_EQ(run(3, 1, "set a needle"), "");
  ASSERT_EQ(run(3, 1, "add b"), "1");
  run_for(2s);
  kill(3);
  server(3).ranges.set_keeps_unflushed(false);
  ASSERT_EQ(flip_first(server(3).computer.media, "needle"), 1);
  start(3);
  EXPECT_EQ(read(3, 1, "a"), "needle");
  EXPECT_EQ(verify_range(*this, 3, 1), CheckOutcome::equal);
}

TEST_P(RangeFaults, LogIsTrimmedBeforeASmallDiskIsFull) {
  found(3, [](HostOptions& options) {
    with_ranges()(options);
    options.log_bytes = 64u << 20;
  });
  ASSERT_TRUE(create(new_range(1)));
  for (const std::uint64_t id : {1, 2, 3})
    server(id).computer.media.set_capacity(server(id).computer.media.used_bytes() + (1u << 20));
  for (int count = 0; count < 100; ++count) {
    const auto is_written = [this] { return run(1, 1, "set a " + std::string(30'000, 'x')).empty(); };
    ASSERT_TRUE(poll_until(is_written)) << count;
  }
}

}  // namespace
}  // namespace keel::test
