#include <gtest/gtest.h>

#include "keelkv/server/resource_limits.hpp"

namespace keelkv {
namespace {

TEST(Descriptors, AreKeptForEachMemberButNotForEachSegment) {
  KvSettings settings;
  const std::uint64_t alone = reserved_descriptors(settings);
  settings.segment_size = 4096;
  settings.cluster.resize(3);
  EXPECT_EQ(reserved_descriptors(settings), alone + 12);
}

}  // namespace
}  // namespace keelkv
