#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/words.hpp"
#include "keel/port/event_log.hpp"

namespace keel {
namespace {

constexpr std::array<std::string_view, log_subjects> subject_names = {
    "election", "replication", "membership", "snapshot", "log", "transport", "client", "audit"};
constexpr std::array<std::string_view, 6> level_names = {"trace", "debug", "info", "warn", "error", "off"};

Result<LogLevel> parse_level(std::string_view name) {
  if (typed::same_name(name, "warning")) return LogLevel::warn;
  const auto found = typed::find_name(name, level_names);
  if (!found) {
    return fail(ErrorCode::invalid,
                fmt::format("unknown level '{}': expected trace, debug, info, warn, error or off", excerpt(name)));
  }
  return static_cast<LogLevel>(*found);
}

}  // namespace

std::string_view to_string(LogSubject subject) { return subject_names[static_cast<std::size_t>(subject)]; }
std::string_view to_string(LogLevel level) { return level_names[static_cast<std::size_t>(level)]; }

Result<LogLevels> LogLevels::parse(std::string_view list) {
  LogLevels levels;
  for (const std::string_view item : typed::items_of(list)) {
    const std::size_t equals = item.find('=');
    KEEL_ASSIGN(const auto level, parse_level(equals == std::string_view::npos ? item : item.substr(equals + 1)));
    if (equals == std::string_view::npos) {
      levels.levels_.fill(level);
      continue;
    }
    const auto subject = typed::find_name(item.substr(0, equals), subject_names);
    if (!subject) {
      return fail(ErrorCode::invalid, fmt::format("unknown subject '{}': expected one of {}",
                                                  excerpt(item.substr(0, equals)), fmt::join(subject_names, ", ")));
    }
    levels.set(static_cast<LogSubject>(*subject), level);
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
