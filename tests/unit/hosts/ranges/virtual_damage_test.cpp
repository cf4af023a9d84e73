// Ranges whose keys are damaged in the database.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class DamagedRanges : public RangesTest {
 protected:
  // Range 1 has "a" and "b", and range 2 has "x". Host 1 leads both, and their logs no longer have those keys.
  void begin(const std::vector<std::uint64_t>& voters = {1, 2, 3}, bool scrubs = true) {
    found(3, [scrubs](HostOptions& options) {
      with_ranges()(options);
      if (!scrubs) options.ranges->scrub_bytes_per_second = 0;
    });
    ASSERT_TRUE(create(new_range(1, {}, voters)));
    ASSERT_EQ(run(1, 1, "add a add b add x"), "1");
    ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
    outlast_log(1, 1, "filler");
    make_leader(1, 1);
    make_leader(1, 2);
    ASSERT_TRUE(poll_until([this] { return is_quiet(); }));
  }
  void damage(std::uint64_t id, const std::string& key) {
    for (const auto& [stored, value] : server(id).ranges.keys()) {
      if (stored.front() == 'k' && stored.substr(multi::range_prefix_bytes) == key)
        return server(id).ranges.damage(stored);
    }
    FAIL() << "host " << id << " lacks " << key;
  }
  std::size_t damaged_keys() {
    return server(1).ranges.damaged_keys() + server(2).ranges.damaged_keys() + server(3).ranges.damaged_keys();
  }
  void expect_repair(const std::string& a = "1") {
    ASSERT_TRUE(poll_until([this] { return damaged_keys() == 0 && is_quiet(); }, 2min)) << log;
    for (const std::uint64_t id : {1, 2, 3})
      EXPECT_EQ(read(id, 1, "a") + read(id, 1, "b") + read(id, 2, "x"), a + "11") << id;
    EXPECT_EQ(verify_range(*this, 1, 1), CheckOutcome::equal);
  }
  std::size_t lines_with(std::string_view text) const {
    std::size_t count = 0;
    for (std::size_t at = log.find(text); at != std::string::npos; at = log.find(text, at + 1))
      ++count;
    return count;
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, DamagedRanges, testing::Values(3));

TEST_P(DamagedRanges, ScrubFindsASleepingFollowerAndOnlyThatIsReloaded) {
  begin();
  damage(3, "a");
  expect_repair();
  EXPECT_EQ(lines_with("group 1: rebuilding"), 1u);
  EXPECT_EQ(lines_with("group 2: rebuilding"), 0u);
  EXPECT_TRUE(comes_to_store(3, 3));
}

TEST_P(DamagedRanges, LeaderHandsOverToTheOnlyHealthyReplica) {
  begin();
  damage(1, "a");
  damage(2, "b");
  expect_repair();
}

TEST_P(DamagedRanges, CommandThatMeetsDamageIsAppliedOnce) {
  begin({1, 2, 3}, false);
  damage(1, "a");
  EXPECT_EQ(run(add_client(true), "a", "add a"), "2");
  expect_repair("2");
}

TEST_P(DamagedRanges, QueryThatMeetsDamageIsAnsweredByAnotherReplica) {
  begin({1, 2, 3}, false);
  damage(1, "a");
  EXPECT_EQ(read(1, 1, "a"), "failed");
  EXPECT_EQ(read(add_client(false), "a"), "1");
  expect_repair();
}

TEST_P(DamagedRanges, CheckThatMeetsDamageBeginsTheRepair) {
  begin({1, 2, 3}, false);
  damage(2, "a");
  run_for(15s);
  EXPECT_EQ(lines_with("damaged"), 0u);
  EXPECT_NE(verify_range(*this, 1, 1), CheckOutcome::differ);
  expect_repair();
}

TEST_P(DamagedRanges, SnapshotThatMeetsDamageComesFromAnotherReplica) {
  begin({1, 2, 3}, false);
  damage(1, "a");
  kill(3);
  join(3);
  expect_repair();
}

TEST_P(DamagedRanges, OnlyReplicaKeepsItsKeysAndServesTheRest) {
  begin({1});
  damage(1, "a");
  run_for(15s);
  EXPECT_EQ(lines_with("keys are damaged"), 1u);
  EXPECT_EQ(run(1, 1, "add b"), "2");
  restart_all();
  run_for(15s);
  EXPECT_EQ(read(1, 1, "a"), "failed");
  EXPECT_EQ(run(1, 1, "add a"), "failed");
  EXPECT_EQ(run(1, 2, "add x"), "2");
  EXPECT_EQ(damaged_keys(), 1u);
  ASSERT_TRUE(remove(1));
  EXPECT_TRUE(poll_until([this] { return damaged_keys() == 0; }));
}

TEST_P(DamagedRanges, AllReplicasKeepTheirKeysIfAllAreDamaged) {
  begin();
  damage(1, "a");
  damage(2, "b");
  damage(3, "b");
  run_for(50s);
  EXPECT_EQ(damaged_keys(), 3u);
  EXPECT_EQ(count_stored(*this, 1) + count_stored(*this, 2) + count_stored(*this, 3), 9u);
  EXPECT_LE(lines_with("rebuilding"), 4u);
  Remote& client = add_client(true);
  EXPECT_EQ(run(client, "c", "add c"), "1");
  EXPECT_EQ(run(client, "x", "add x"), "2");
}

TEST_P(DamagedRanges, PowerCutAtEachStepLosesNothing) {
  begin();
  for (std::uint64_t steps = 0; steps < 12; ++steps) {
    damage(3, "a");
    const std::uint64_t last = server(3).ranges.operations() + (steps / 2);
    ASSERT_TRUE(run_until([&] { return server(3).ranges.operations() > last || damaged_keys() == 0; }));
    cut_power(3);
    server(3).ranges.set_keeps_unflushed(steps % 2 == 0);
    start(3);
    EXPECT_NE(read(3, 1, "a"), "none") << steps;
    expect_repair();
    ASSERT_TRUE(comes_to_store(3, 3));
  }
}

TEST_P(DamagedRanges, DamagedRecordsStopTheHost) {
  begin();
  server(3).ranges.damage(multi::stored_key(multi::RangeTag::record, 1));
  EXPECT_TRUE(poll_until([this] { return lines_with("the records of the ranges are damaged") == 1; })) << log;
  EXPECT_EQ(run(1, 1, "add a"), "2");
}

}  // namespace
}  // namespace keel::test
