// When keelkv tells operators that writes fail for lack of memory.
#include "keelkv/server/memory_refusals.hpp"

#include <gtest/gtest.h>

namespace keelkv {
namespace {

TEST(MemoryRefusals, DataAtTheLimitIsFullWithoutAnyRefusal) {
  const MemoryRefusals refusals;
  EXPECT_FALSE(refusals.is_full(989, 1000, Instant()));
  EXPECT_TRUE(refusals.is_full(990, 1000, Instant()));
  EXPECT_TRUE(refusals.is_full(1062, 1000, Instant()));
  EXPECT_FALSE(refusals.is_full(1062, 0, Instant()));
}

TEST(MemoryRefusals, ARefusalCountsUntilThereIsMoreRoomOrAMinuteHasPassed) {
  MemoryRefusals refusals;
  refusals.refused(800, 1000, Instant());
  EXPECT_TRUE(refusals.is_full(800, 1000, Instant() + std::chrono::seconds(59)));
  EXPECT_FALSE(refusals.is_full(800, 1000, Instant() + std::chrono::seconds(60)));
  EXPECT_FALSE(refusals.is_full(700, 1000, Instant()));
  EXPECT_FALSE(refusals.is_full(800, 2000, Instant()));
}

}  // namespace
}  // namespace keelkv
