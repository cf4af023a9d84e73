#include "keelctl/format_levels.hpp"

#include <array>
#include <string_view>

#include <fmt/format.h>

#include "keel/raft/configuration.hpp"

namespace keelctl {
namespace {

struct LevelGain {
  std::uint16_t level;
  std::string_view text;
};

// Add a row for everything that waits for the newest level, here and in docs/guide/upgrades.md.
constexpr std::array level_gains{
    LevelGain{5, "if your program keeps files outside the log, a member without its gate does not start"},
    LevelGain{5, "members keep empty first members from bootstrapping a second cluster"},
    LevelGain{5, "a cluster that has no sessions gets them, and then applies each command once and in order"},
    LevelGain{5, "large or differing replies end no session, and repeat no command"},
};
static_assert(level_gains.back().level == keel::newest_format, "say what the new format level brings");

}  // namespace

std::vector<std::string> advice_on_format_level(std::uint64_t level) {
  if (level < keel::oldest_served_format || level >= keel::newest_format) return {};  // the leader raises a lower one
  std::vector lines{fmt::format("format level {} of {}; the cluster still lacks:", level, keel::newest_format)};
  for (const LevelGain& gain : level_gains) {
    if (gain.level > level) lines.push_back(fmt::format("  level {}: {}", gain.level, gain.text));
  }
  lines.push_back(
      fmt::format("once every node runs this release and you will not roll back, run: keelctl settings format_level={}",
                  keel::newest_format));
  return lines;
}

}  // namespace keelctl
