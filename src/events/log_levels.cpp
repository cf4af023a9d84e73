#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/words.hpp"
#include "keel/port/event_log.hpp"

namespace keel {
namespace {

constexpr std::array<std::string_view, log_subjects> subject_names = {
    "election", "replication", "membership", "snapshot", "log", "transport", "client"};
constexpr std::array<std::string_view, 6> level_names = {"trace", "debug", "info", "warn", "error", "off"};

Result<LogLevel> parse_level(std::string_view name) {
  const auto found = std::ranges::find(level_names, name);
  if (found == level_names.end()) {
    return fail(ErrorCode::invalid,
                fmt::format("unknown level '{}': expected trace, debug, info, warn, error or off", name));
  }
  return static_cast<LogLevel>(found - level_names.begin());
}

}  // namespace

std::string_view to_string(LogSubject subject) { return subject_names[static_cast<std::size_t>(subject)]; }
std::string_view to_string(LogLevel level) { return level_names[static_cast<std::size_t>(level)]; }

Result<LogLevels> LogLevels::parse(std::string_view list) {
  LogLevels levels;
  while (!list.empty()) {
    const std::string_view item = take_item(list);
    const std::size_t equals = item.find('=');
    const auto level = parse_level(equals == std::string_view::npos ? item : item.substr(equals + 1));
    if (!level) return std::unexpected(level.error());
    if (equals == std::string_view::npos) {
      levels.levels_.fill(*level);
      continue;
    }
    const auto subject = std::ranges::find(subject_names, item.substr(0, equals));
    if (subject == subject_names.end()) {
      return fail(ErrorCode::invalid, fmt::format("unknown subject '{}': expected one of {}", item.substr(0, equals),
                                                  fmt::join(subject_names, ", ")));
    }
    levels.set(static_cast<LogSubject>(subject - subject_names.begin()), *level);
  }
  return levels;
}

// The most frequent level first, then the subjects that differ from it.
std::string LogLevels::text() const {
  const auto usual =
      *std::ranges::max_element(levels_, {}, [&](auto level) { return std::ranges::count(levels_, level); });
  std::string text(to_string(usual));
  for (std::size_t i = 0; i < levels_.size(); ++i) {
    if (levels_[i] != usual) text += fmt::format(",{}={}", subject_names[i], to_string(levels_[i]));
  }
  return text;
}

}  // namespace keel
