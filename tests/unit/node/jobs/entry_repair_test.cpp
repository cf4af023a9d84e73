#include "job_test.hpp"

namespace keel::test {
namespace {

using EntryRepairTest = JobTest;

TEST_F(EntryRepairTest, WithoutDamageNothingIsAskedForTakenOrGivenUp) {
  start();
  commit(1);
  EntryRepair repair;
  EXPECT_FALSE(repair.is_time_to_ask(raft()));
  pass(1min);
  EXPECT_FALSE(repair.should_give_up_on_copy(raft()));
  EXPECT_FALSE(repair.take_copy(Index()));
}

TEST_F(EntryRepairTest, TakesACopyOfTheLowestEntryOnly) {
  EntryRepair repair;
  ASSERT_TRUE(repair.add(Index(5), {}) && repair.add(Index(3), {}));
  EXPECT_FALSE(repair.take_copy(Index(5)));
  EXPECT_TRUE(repair.take_copy(Index(3)));
}

}  // namespace
}  // namespace keel::test
