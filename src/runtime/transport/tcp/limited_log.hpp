#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "core/base/repeat_limit.hpp"
#include "keel/base/time.hpp"
#include "keel/transport/tcp_options.hpp"

namespace keel {

// Limits log lines that a hostile or broken peer could cause without end: one per key in ten seconds, with the number
// of lines suppressed before it. Lines may quote what unknown peers sent, so control characters become question marks.
class LimitedLog {
 public:
  using Sink = std::function<void(LogLevel, std::string_view)>;

  explicit LimitedLog(Sink sink) : sink_(std::move(sink)) {}

  void say(LogLevel level, const std::string& key, std::string line, Instant now);

 private:
  Sink sink_;
  RepeatLimit limit_{1};
};

}  // namespace keel
