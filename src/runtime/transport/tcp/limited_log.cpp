#include "runtime/transport/tcp/limited_log.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel {

void LimitedLog::say(LogLevel level, const std::string& key, std::string line, Instant now) {
  if (!sink_) return;
  const auto omitted = limit_.pass(key, now);
  if (!omitted) return;
  if (*omitted > 0) line += fmt::format(" ({} similar lines suppressed)", *omitted);
  std::ranges::replace_if(line, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, '?');
  sink_(level, line);
}

}  // namespace keel
