#include "runtime/transport/tcp/limited_log.hpp"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

namespace keel {

namespace {

constexpr std::chrono::seconds interval{10};
constexpr std::size_t max_keys = 1024;

}  // namespace

void LimitedLog::say(LogLevel level, const std::string& key, std::string line, Instant now) {
  if (!sink_) return;
  if (logged_.size() >= max_keys) logged_.clear();
  const auto [found, first] = logged_.try_emplace(key);
  Logged& logged = found->second;
  if (!first && now - logged.last < interval) {
    ++logged.left_out;
    return;
  }
  if (logged.left_out > 0) line += fmt::format(" ({} similar lines suppressed)", logged.left_out);
  std::ranges::replace_if(line, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, '?');
  logged = {now, 0};
  sink_(level, line);
}

}  // namespace keel
