#include "keelctl/format_levels.hpp"

#include <gmock/gmock.h>

#include "golden_data.hpp"
#include "keel/raft/configuration.hpp"

namespace keelctl {
namespace {

TEST(FormatLevelAdvice, IsEmptyFromTheNewestLevelOn) {
  EXPECT_THAT(advice_on_format_level(keel::newest_format), testing::IsEmpty());
  EXPECT_THAT(advice_on_format_level(keel::newest_format + 1), testing::IsEmpty());
}

TEST(FormatLevelAdvice, IsEmptyAtALevelThatTheLeaderIsAboutToRaise) {
  EXPECT_THAT(advice_on_format_level(keel::oldest_served_format - 1), testing::IsEmpty());
}

TEST(FormatLevelAdvice, IsInTheManualForTheLevelOfThePreviousRelease) {
  std::string block = "```\n";
  for (const std::string& line : advice_on_format_level(keel::test::releases_with_levels.back().format_level))
    block += line + "\n";
  EXPECT_THAT(keel::test::whole_file(KEEL_SOURCE_DIR "/docs/guide/upgrades.md"), testing::HasSubstr(block + "```\n"));
}

}  // namespace
}  // namespace keelctl
