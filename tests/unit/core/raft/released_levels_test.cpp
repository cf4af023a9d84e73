// What keeps an earlier release away from the data of a later format level.
#include <gtest/gtest.h>

#include "keel/raft/configuration.hpp"

namespace keel {
namespace {

// The tools and the hosts of a release refuse what they cannot decode, and do not look at the level. So each level needs
// its own version of the encoding, also while its new fields are empty. Release 0.6 reads the versions up to 8.
TEST(ReleasedLevels, EachLevelFromThreeOnHasItsOwnEncoding) {
  const auto version_at = [](std::uint32_t level) {
    const Configuration plain{.members = {{.id = NodeId(1), .role = MemberRole::voter}}, .format_level = level};
    return std::to_integer<int>(encode(plain).bytes()[0]);
  };
  EXPECT_EQ(version_at(3), 7);
  EXPECT_EQ(version_at(4), 8);
  for (std::uint32_t level = 5; level <= newest_format; ++level)
    EXPECT_GT(version_at(level), version_at(level - 1)) << "format level " << level;
}

}  // namespace
}  // namespace keel
