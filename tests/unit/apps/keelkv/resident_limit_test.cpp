#include "keelkv/server/resident_limit.hpp"

#include <gtest/gtest.h>

namespace keelkv {
namespace {

// All sizes are in MiB.
class ResidentLimitTest : public testing::Test {
 protected:
  std::uint64_t limit_at(std::uint64_t data, std::uint64_t process) {
    return limit_.update(data << 20, process << 20) >> 20;
  }

  ResidentLimit limit_{1024u << 20, 800u << 20};
};

TEST_F(ResidentLimitTest, FallsOnlyAsGapsUseUpTheMemory) {
  EXPECT_EQ(limit_at(448, 500), 844u);
  EXPECT_EQ(limit_at(56, 500), 516u);
  EXPECT_EQ(limit_at(300, 800), 396u);
  EXPECT_EQ(limit_at(396, 896), 396u);
}

TEST_F(ResidentLimitTest, DeletionsMakeRoomUntilTheProcessGrowsAgain) {
  EXPECT_EQ(limit_at(440, 896), 440u);
  EXPECT_EQ(limit_at(100, 896), 164u);
  EXPECT_EQ(limit_at(400, 896), 440u) << "the new values have filled the gaps";
  EXPECT_EQ(limit_at(410, 906), 410u) << "these have not";
  EXPECT_EQ(limit_at(0, 100), 796u);
}

TEST_F(ResidentLimitTest, DeletionsMakeNoRoomInAProcessThatIsAboutToBeKilled) {
  EXPECT_EQ(limit_at(440, 960), 440u);
  EXPECT_EQ(limit_at(100, 960), 100u);
  EXPECT_EQ(limit_.update(0, 960u << 20), 1u) << "0 would mean no limit";
}

TEST_F(ResidentLimitTest, TheBuffersOfASmallProcessAreNotTakenForGaps) {
  limit_ = ResidentLimit(96u << 20, 114u << 20);
  EXPECT_GE(limit_at(5, 90), 12u);
}

}  // namespace
}  // namespace keelkv
