#include "job_test.hpp"

namespace keel::test {
namespace {

class SeenForwardsTest : public JobTest {
 protected:
  bool is_new(std::uint64_t origin, std::uint64_t run, std::uint64_t number) {
    return seen.first_time(NodeId(origin), run << forward_count_bits | number);
  }

  SeenForwards seen;
};

TEST_F(SeenForwardsTest, AFullTableForgetsTheRunThatWasUsedLeastRecently) {
  for (std::uint64_t run = 0; run < SeenForwards::max_runs; ++run)
    ASSERT_TRUE(is_new(2, run, 1));
  EXPECT_FALSE(is_new(2, 0, 1));
  EXPECT_TRUE(is_new(3, 0, 1));
  EXPECT_FALSE(is_new(2, 0, 1));
  EXPECT_FALSE(is_new(2, SeenForwards::max_runs - 1, 1));
  EXPECT_TRUE(is_new(2, 1, 1));
}

TEST_F(SeenForwardsTest, ATagIsOvertakenAlsoIfTheLastUserWasRemovedMeanwhile) {
  AccessList with_users;
  with_users.users.emplace_back();
  constexpr std::uint64_t start = std::uint64_t{7} << forward_count_bits;
  const std::uint64_t lost = AccessRestrictions(with_users).put_into(start | 1);
  ASSERT_TRUE(is_new(2, 8, 2));
  EXPECT_FALSE(seen.is_overtaken(NodeId(2), lost));
  ASSERT_TRUE(is_new(2, 7, 2));
  EXPECT_TRUE(seen.is_overtaken(NodeId(2), lost));
}

TEST_F(SeenForwardsTest, AnOvertakenTagIsNewOnceAndMovesNothingBack) {
  ASSERT_TRUE(is_new(2, 0, 5));
  EXPECT_TRUE(is_new(2, 0, 3));
  EXPECT_FALSE(is_new(2, 0, 3));
  EXPECT_TRUE(is_new(2, 0, 6));
  EXPECT_FALSE(is_new(2, 0, 5));
}

TEST_F(SeenForwardsTest, ATagFromBeforeTheWindowCountsAsSeen) {
  ASSERT_TRUE(is_new(2, 0, SeenForwards::window + 5));
  EXPECT_FALSE(is_new(2, 0, 4));
  EXPECT_TRUE(is_new(2, 0, 6));
}

TEST_F(SeenForwardsTest, ThePlacesOfOldTagsAreFreedWhenTheWindowMoves) {
  ASSERT_TRUE(is_new(2, 0, 3));
  ASSERT_TRUE(is_new(2, 0, 100));
  EXPECT_TRUE(is_new(2, 0, SeenForwards::window + 4));
  EXPECT_TRUE(is_new(2, 0, SeenForwards::window + 3));
  EXPECT_FALSE(is_new(2, 0, 100));
  const std::uint64_t far = std::uint64_t{1} << 39;
  EXPECT_TRUE(is_new(2, 0, far + 200));
  EXPECT_TRUE(is_new(2, 0, far + 100));
}

}  // namespace
}  // namespace keel::test
