#include "job_test.hpp"

namespace keel::test {
namespace {

class SnapshotSpaceTest : public JobTest {
 protected:
  SnapshotSpace room;
};

TEST_F(SnapshotSpaceTest, TheAllowanceIsSetOnceAndOnlyShrinks) {
  room.save_begins({}, 1000);
  room.set_aside(200);
  room.set_aside(0);
  EXPECT_EQ(room.allowed(5000), 900u);
  EXPECT_EQ(room.allowed(10), 10u);
  EXPECT_TRUE(room.wants_snapshot());
  room.log_grew(2000);
  EXPECT_EQ(room.allowed(5000), 0u);
}

TEST_F(SnapshotSpaceTest, ASnapshotThatIsLargerThanTheDiskLeavesNoAllowance) {
  room.save_begins({}, 1000);
  room.set_aside(4000);
  EXPECT_EQ(room.allowed(5000), 0u);
}

TEST_F(SnapshotSpaceTest, OnlyItsOwnSnapshotLimitsTheLogWhenItDoesNotFit) {
  room.save_begins({}, 1000);
  EXPECT_FALSE(room.did_not_fit(false));
  EXPECT_EQ(room.allowed(5000), 5000u);
  EXPECT_TRUE(room.did_not_fit(true));
  EXPECT_EQ(room.allowed(5000), 1000u);
}

TEST_F(SnapshotSpaceTest, ARefusalCountsOnlyAfterTheLastCompactionHasFreedItsSpace) {
  room.saved(Instant(1s));
  room.log_refused(Instant(999ms));
  EXPECT_FALSE(room.wants_snapshot());
  room.log_refused(Instant(1s));
  EXPECT_TRUE(room.wants_snapshot());
}

}  // namespace
}  // namespace keel::test
