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
    LevelGain{2, "the configuration records each member's directory, so a node with a new disk joins safely; users"},
    LevelGain{3, "clients tell a restored cluster from its source; recipes; ranges and placement"},
    LevelGain{4, "the cluster records results and schemas, so a new release of your program cannot change the past"},
    LevelGain{5, "the configuration records the gate, so a member without it does not start"},
    LevelGain{5, "members call the first members' ports for peers, so that empty ones found no second cluster"},
};
static_assert(level_gains.back().level == keel::newest_format, "say what the new format level brings");

}  // namespace

std::vector<std::string> advice_on_format_level(std::uint64_t level) {
  if (level >= keel::newest_format) return {};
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
