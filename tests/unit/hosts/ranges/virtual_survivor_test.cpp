// Backups of a range on the only host that is left. Its log is trimmed, so it needs a snapshot, and no leader helps.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class RangeSurvivor : public RangesTest {
 protected:
  void SetUp() override {
    found_range();
    outlast_log(1, 1, "filler");
    ASSERT_EQ(run(1, 1, "add a"), "1");
  }
  // The database is then ahead of what the replica knows to be committed.
  void restart_alone() {
    kill_all();
    server(1).ranges.set_keeps_unflushed(true);
    start(1);
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, RangeSurvivor, testing::Values(std::size_t{1}));

TEST_P(RangeSurvivor, IsSavedAfterAPowerCutHasTornItsLog) {
  const sim::SimMedia& disk = server(1).computer.media;
  for (int cuts = 0; cuts == 0 || !replica(1, 1)->raft()->doubt(); ++cuts) {
    ASSERT_LT(cuts, 30);
    ASSERT_EQ(run(1, 1, "set b 1"), "");
    run_for(1s);
    const std::uint64_t writes = disk.ops(sim::DiskOp::write);
    begin_add(1, 1, "set b " + std::string(9000, 'x'), 1s, [](const Result<std::string>&) {});
    run_until([&] { return disk.ops(sim::DiskOp::write) > writes; });
    cut_power(1);
    set_isolated(1, true);
    start(1);
    run_for(1s);
    set_isolated(1, false);
  }
  restart_alone();
  const auto saved = back_up(1, 1, {.whole_log = true});
  ASSERT_TRUE(saved) << saved.error().message;
  VirtualHosts other(2);
  other.found(1, with_ranges());
  ASSERT_TRUE(import_on(other, 1, {7, {1}}));
  EXPECT_EQ(submit_on(other, 1, 7, "add a"), "2");
}

TEST_P(RangeSurvivor, AnswersIfAnEntryIsDamaged) {
  ASSERT_EQ(run(1, 1, "set b " + std::string(5000, 'x') + " del b get damaged"), "none");
  ASSERT_EQ(run(1, 1, "add a"), "2");
  run_for(1s);
  kill_all();
  sim::SimMedia& disk = server(1).computer.media;
  ASSERT_EQ(flip_first(disk, "get damaged", 4500), 1);
  ASSERT_EQ(flip_first(disk, "get damaged"), 1);
  restart_alone();
  const auto saved = back_up(1, 1, {.whole_log = true});
  EXPECT_EQ(saved ? ErrorCode::failed : saved.error().code, ErrorCode::corrupt);
}

}  // namespace
}  // namespace keel::test
