// Ranges in moves and splits that cannot end as planned.
#include "virtual_large_ranges.hpp"

namespace keel::test {
namespace {

class RangeLimits : public LargeRangesTest {};
INSTANTIATE_TEST_SUITE_P(Threads, RangeLimits, testing::Values(std::size_t{3}));

// Host 1 has the entry of the split, but hears of the child only from the catalogue.
TEST_P(RangeLimits, LastSurvivorSavesTheKeysOfAChildThatHasNoStateThere) {
  found_range(5);
  ASSERT_EQ(run(1, 1, "add a add x"), "1");
  outlast_log(1, 1, "filler");
  run_for(2s);
  const Index before = replica(1, 1)->raft()->log().last().index;
  on(2).split(GroupId(1), {.child = 2, .key = "m"}, 1min, [](const Result<void>&) {});
  ASSERT_TRUE(run_until([&] { return replica(1, 1)->raft()->log().stable() > before; }));
  kill(1);
  run_for(10s);
  ASSERT_EQ(read(2, 2, "x"), "1");
  kill(2);
  kill(3);
  start(1);
  ASSERT_TRUE(poll_until([this] { return replica(1, 2) != nullptr; }));
  run_for(1s);
  ASSERT_FALSE(back_up(1, 2, {.whole_log = true}));
  const auto saved = back_up(1, 1, {.whole_log = true});
  ASSERT_TRUE(saved) << saved.error().message;
  VirtualHosts other(2);
  other.found(1, with_ranges());
  ASSERT_TRUE(import_on(other, 1, {7, {1}}));
  EXPECT_EQ(word_of(submit_on(other, 1, 7, "list a")), "a,x,");
}

TEST_P(RangeLimits, MoveToAHostWithoutTheOptionIsReportedAndEndsWithItsRemoval) {
  found(4, [](HostOptions& options) {
    with_ranges(4u << 10)(options);
    options.placement.emplace();
    options.heartbeat_interval = 250ms;
    if (options.id == 4) options.ranges.reset();
  });
  for (std::uint64_t group = 1; group <= 2; ++group)
    ASSERT_TRUE(create(new_range(group, {key_of(group), key_of(group + 1)})));
  ASSERT_TRUE(poll_until([this] { return is_changing(); }));
  fill_range(1, 1, key_of(1), 2);
  run_for(620s);
  EXPECT_THAT(log, testing::HasSubstr("HostOptions::ranges is empty"));
  EXPECT_THAT(log, testing::ContainsRegex("moving for a long time.*host 4"));
  EXPECT_EQ(list(1).in_cluster, 2u);
  EXPECT_TRUE(wait<void>([this](auto done) { host(1).parts().placer.empty({NodeId(4)}, 1min, std::move(done)); }));
  EXPECT_TRUE(poll_until([this] { return list(1).in_cluster == 3; }));
}

TEST_P(RangeLimits, RangeThatIsRemovedWhileItLoadsLeavesNothingToItsSuccessor) {
  move_halfway();
  Remote& client = add_client(true);
  ASSERT_TRUE(remove(1));
  ASSERT_TRUE(create(new_range(2, {}, {1, 2, 4})));
  EXPECT_EQ(run(client, "a", "add b list a"), "1b,");
  for (const std::uint64_t id : {1, 2, 3, 4})
    EXPECT_TRUE(comes_to_store(id, id == 3 ? 0 : 1)) << id;
}

TEST_P(RangeLimits, LoadSurvivesAPowerCutInEachOfItsAttempts) {
  move_halfway();
  server(4).ranges.set_keeps_unflushed(true);
  for (int count = 0; count < 3; ++count) {
    cut_power(4);
    start(4);
    const std::uint64_t before = server(4).ranges.operations();
    ASSERT_TRUE(run_until([&] { return server(4).ranges.operations() > before + 1; }));
  }
  EXPECT_TRUE(poll_until([this] { return !is_changing(); }));
  EXPECT_TRUE(comes_to_store(4, 6));
  EXPECT_EQ(verify_range(*this, 1, 1), CheckOutcome::equal);
}

TEST_P(RangeLimits, RangeLeavesSplitsAndReturnsWhileItsHostIsDown) {
  found_range(4);
  ASSERT_EQ(run(3, 1, "add a add b add x timer b 1000"), "1");
  outlast_log(3, 1, "filler");
  kill(3);
  ASSERT_TRUE(move(1, {3, 4}));
  ASSERT_EQ(run(1, 1, "del b add a"), "2");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  begin_move(1, {4, 3});
  run_for(2s);
  start(3);
  EXPECT_TRUE(poll_until([this] { return !is_changing(); }));
  EXPECT_EQ(read(3, 1, "a"), "2");
  EXPECT_TRUE(comes_to_store(3, 1));
}

TEST_P(RangeLimits, RemovalAtAnyStepOfAWholeLogBackupLeavesNoCopy) {
  found(1, with_ranges());
  for (std::uint64_t group = 1; group <= 12; ++group) {
    ASSERT_TRUE(create(new_range(group, {}, {1})));
    ASSERT_EQ(run(1, group, "add a add x"), "1");
    bool has_ended = false;
    host(1).parts().save_for_backup(GroupId(group), {.whole_log = true},
                                    [&](const Result<BackupInfo>&) { has_ended = true; });
    run_for(static_cast<int>(group - 1) * 1ms);
    ASSERT_TRUE(remove(group));
    ASSERT_TRUE(poll_until([&] { return has_ended; })) << group;
    ASSERT_TRUE(comes_to_store(1, 0)) << group;
    run_for(1min);  // the host keeps a finished backup for its caller
  }
}

}  // namespace
}  // namespace keel::test
