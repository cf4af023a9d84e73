// A range from its creation to its removal.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

class RangeLife : public RangesTest {};
INSTANTIATE_TEST_SUITE_P(Threads, RangeLife, one_thread_and_three);

TEST_P(RangeLife, CommandsSeeTheirOwnWritesAndEarlierOnes) {
  found_range();
  EXPECT_EQ(run(1, 1, "set b 1 set d 2 set f 3"), "");
  EXPECT_EQ(run(2, 1, "set a 1 del d set f 4 set e 5 set g 6 list a"), "a,b,e,f,g,");
  EXPECT_EQ(run(3, 1, "add f add f"), "6");
  EXPECT_EQ(read(2, 1, "d"), "none");
  EXPECT_EQ(read(1, 1, "f"), "6");
}

TEST_P(RangeLife, CommandThatFailsChangesNoKeyAndNoTimer) {
  found(3, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"c", "m"})));
  ASSERT_EQ(run(1, 1, "set d 1"), "");
  const std::string changes = "add d set e 1 del d timer f 1 ";
  EXPECT_EQ(run(1, 1, changes + "set m 1"), "wrong_range");
  EXPECT_EQ(run(1, 1, changes + "get b"), "wrong_range");
  EXPECT_EQ(run(1, 1, changes + "fail why"), "rejected");
  EXPECT_EQ(run(1, 1, changes + "set d" + std::string(max_key_bytes, 'x') + " 1"), "rejected");
  EXPECT_EQ(submit_on(*this, 2, 1, changes + "throw why").error(), (Error{ErrorCode::rejected, "why"}));
  run_for(3s);
  EXPECT_EQ(run(1, 1, "list c"), "d,");
  EXPECT_EQ(read(1, 1, "d"), "1");
  EXPECT_EQ(read(1, 1, "x"), "wrong_range");
}

TEST_P(RangeLife, RefusesKeysThatAnotherRangeHas) {
  found(3, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"c", "m"})));
  for (const KeyRange& keys : {KeyRange{}, {"a", "d"}, {"d", "e"}, {"l", ""}, {"c", "m"}})
    EXPECT_EQ(code_of(create(new_range(2, keys))), ErrorCode::exists) << keys.begin;
  EXPECT_EQ(code_of(create(new_range(2, {"x", "x"}))), ErrorCode::invalid);
  EXPECT_EQ(code_of(create(new_range(1, {"c", "n"}))), ErrorCode::exists);
  EXPECT_TRUE(create(new_range(1, {"c", "m"})));
  EXPECT_TRUE(create(new_range(2, {"", "c"})));
  EXPECT_TRUE(create(new_range(3, {"m", ""})));
}

TEST_P(RangeLife, NeedsADatabase) {
  found(3);
  EXPECT_EQ(code_of(create(new_range(1))), ErrorCode::invalid);
  EXPECT_EQ(list(1).in_cluster, 0u);
}

TEST_P(RangeLife, TrimsItsLogWithoutSnapshotsAndSurvivesPowerCuts) {
  found_range();
  ASSERT_EQ(run(1, 1, "add a timer t 100"), "1");
  outlast_log(1, 1, "filler");
  ASSERT_EQ(run(1, 1, "add a"), "2");
  EXPECT_TRUE(replica(1, 1)->node()->snapshots().empty());
  restart_all();
  EXPECT_EQ(run(2, 1, "add a"), "3");
  run_for(100s);
  EXPECT_EQ(read(3, 1, "t"), "1");
  EXPECT_EQ(verify_range(*this, 1, 1), CheckOutcome::equal);
  EXPECT_THAT(log, testing::Not(HasSubstr("group 1:")));
}

TEST_P(RangeLife, TrimsALogThatEndsInEntriesWithoutCommands) {
  found_range();
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  ASSERT_EQ(run(1, 1, "add a"), "1");
  ASSERT_EQ(verify_range(*this, 1, 1), CheckOutcome::equal);
  outlast_log(1, 2, "x");
  outlast_log(1, 2, "x");
  EXPECT_EQ(replica(1, 1)->raft()->log().base(), replica(1, 1)->raft()->log().last());
  restart_all();
  EXPECT_EQ(run(1, 1, "add a"), "2");
}

TEST_P(RangeLife, LaggingReplicaGetsASnapshotThatNobodyKeeps) {
  found_range();
  ASSERT_EQ(run(3, 1, "set old 1 timer t 200"), "");
  kill(3);
  ASSERT_EQ(run(1, 1, "del old set new 2"), "");
  outlast_log(1, 1, "filler");
  outlast_log(2, 1, "filler");
  start(3);
  EXPECT_EQ(read(3, 1, "new"), "2");
  EXPECT_TRUE(comes_to_store(3, 1));
  const auto has_none = [this](std::uint64_t id) { return replica(id, 1)->node()->snapshots().empty(); };
  EXPECT_TRUE(poll_until([&] { return has_none(1) && has_none(2) && has_none(3); }));
  restart_all();
  EXPECT_EQ(verify_range(*this, 3, 1), CheckOutcome::equal);
}

TEST_P(RangeLife, MovesAndFreesTheSpace) {
  found_range(4);
  ASSERT_EQ(run(1, 1, "set a 1 set b 2"), "");
  outlast_log(1, 1, "filler");
  ASSERT_TRUE(move(1, {3, 4}));
  EXPECT_EQ(read(4, 1, "b"), "2");
  EXPECT_TRUE(comes_to_store(3, 0));
  ASSERT_TRUE(move(1, {4, 3}));
  EXPECT_EQ(read(3, 1, "a"), "1");
  ASSERT_TRUE(remove(1));
  for (std::uint64_t id = 1; id <= 4; ++id)
    EXPECT_TRUE(poll_until([&] { return server(id).ranges.keys().size() == 1; })) << id;
  EXPECT_TRUE(create(new_range(2)));
  EXPECT_EQ(read(1, 2, "a"), "none");
}

TEST_P(RangeLife, CheckFindsAReplicaThatDiffers) {
  found_range();
  ASSERT_EQ(run(1, 1, "set a 1"), "");
  ASSERT_EQ(read(3, 1, "a"), "1");
  server(3).ranges.overwrite(server(3).ranges.keys().lower_bound("k")->first, "2");
  EXPECT_EQ(verify_range(*this, 1, 1), CheckOutcome::differ);
}

TEST_P(RangeLife, BackupKeepsItsKeysAndTimersAfterAnImport) {
  found(3, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"c", "m"})));
  ASSERT_EQ(run(1, 1, "set d 1 timer e 50 set f " + std::string(100'000, 'x')), "");
  outlast_log(1, 1, "g");
  ASSERT_TRUE(back_up(2, 1));
  EXPECT_EQ(code_of(import_on(*this, 1, {2, {1, 2, 3}})), ErrorCode::exists);
  ASSERT_TRUE(remove(1));
  EXPECT_EQ(code_of(import_on(*this, 1, new_range(2))), ErrorCode::invalid);
  const auto imported = import_on(*this, 1, {2, {1, 2, 3}});
  ASSERT_TRUE(imported) << imported.error().message;
  run_for(60s);
  restart_all();
  EXPECT_EQ(run(3, 2, "list c"), "d,e,f,");
  EXPECT_EQ(read(3, 2, "m"), "wrong_range");
}

TEST_P(RangeLife, LastSurvivorSavesAllThatItHasAcknowledged) {
  found_range();
  outlast_log(1, 1, "filler");
  ASSERT_EQ(run(1, 1, "add a"), "1");
  kill(2);
  kill(3);
  cut_power(1);
  server(1).ranges.set_keeps_unflushed(false);
  start(1);
  const auto saved = back_up(1, 1, {.whole_log = true});
  ASSERT_TRUE(saved) << saved.error().message;
  EXPECT_TRUE(poll_until([&] { return count_stored(*this, 1, multi::RangeTag::record) == 1; }));
  VirtualHosts other(2);
  other.found(1, with_ranges());
  ASSERT_TRUE(import_on(other, 1, {7, {1}}));
  EXPECT_EQ(submit_on(other, 1, 7, "add a"), "2");
}

TEST_P(RangeLife, HostDoesNotStartWithoutItsOwnDatabase) {
  found_range();
  outlast_log(1, 1, "filler");
  kill(3);
  const sim::SimRanges own = server(3).ranges;
  server(3).ranges.erase();
  EXPECT_THAT(try_start(3).error().message, HasSubstr("their database is missing"));
  EXPECT_TRUE(server(3).ranges.keys().empty());
  server(3).ranges = server(2).ranges;
  EXPECT_THAT(try_start(3).error().message, HasSubstr("from another directory"));
  server(3).ranges = own;
  const auto options = std::exchange(server(3).options.ranges, std::nullopt);
  EXPECT_EQ(code_of(try_start(3)), ErrorCode::invalid);
  server(3).options.ranges = options;
  start(3);
  EXPECT_EQ(run(3, 1, "add a"), "1");
}

TEST_P(RangeLife, OldCopyOfTheDatabaseIsBroughtUpToDate) {
  found_range();
  ASSERT_EQ(run(3, 1, "add a add x"), "1");
  const sim::SimRanges old = server(3).ranges;
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  ASSERT_EQ(run(3, 2, "add x"), "2");
  outlast_log(3, 1, "filler");
  kill(3);
  server(3).ranges = old;
  start(3);
  EXPECT_EQ(read(3, 1, "a"), "1");
  EXPECT_EQ(read(3, 2, "x"), "2");
  EXPECT_TRUE(comes_to_store(3, 2));
}

TEST_P(RangeLife, HostStopsWhenItsDatabaseFails) {
  found_range();
  ASSERT_EQ(run(3, 1, "add a"), "1");
  server(3).ranges.set_failure(Error{ErrorCode::io, "the disk is broken"});
  (void)run(1, 1, "set b 1");
  EXPECT_TRUE(poll_until([this] { return !runs(3); }));
  EXPECT_THAT(log, HasSubstr("the disk is broken"));
  EXPECT_EQ(run(1, 1, "add a"), "2");
  server(3).ranges.set_failure({});
  start(3);
  EXPECT_EQ(read(3, 1, "a"), "2");
}

// Trimming wakes a replica. The leader's host has no part in the busy range, so it trims nothing.
TEST_P(RangeLife, SleepingRangeKeepsItsLeaderWhileItsFollowersTrimTheirLogs) {
  found(4, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"a", "m"}, {2, 3, 4})));
  ASSERT_TRUE(create(new_range(2, {"m", ""}, {1, 2, 3})));
  make_leader(1, 2);
  const Term term = replica(1, 2)->raft()->term();
  for (int round = 0; round < 3; ++round) {
    ASSERT_EQ(run(1, 2, "add m"), std::to_string(round + 1));
    const Index last = replica(1, 2)->raft()->log().last().index;
    for (int count = 0; replica(2, 2)->raft()->log().base().index < last; ++count) {
      ASSERT_LT(count, 10);
      ASSERT_NO_FATAL_FAILURE(outlast_log(2, 1, "a"));
      run_for(3s);
    }
  }
  EXPECT_EQ(replica(1, 2)->raft()->term(), term);
}

}  // namespace
}  // namespace keel::test
