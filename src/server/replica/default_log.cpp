#include "server/replica/default_log.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "runtime/events/timestamp.hpp"

namespace keel {

DefaultLog::DefaultLog(std::string prefix, int descriptor)
    : prefix_(std::move(prefix)),
      writer_(descriptor, {.max_waiting = max_waiting_bytes,
                           .patience = std::chrono::milliseconds(100),
                           .gap =
                               [this](std::uint64_t dropped) {
                                 return fmt::format("{} {}{} lines were dropped; set `ReplicaOptions::log` to get all",
                                                    timestamp_of(time_), prefix_, dropped);
                               },
                           .is_borrowed = true}) {}

void DefaultLog::write(const LogLine& line, Instant now, WallTime time) {
  time_ = time;
  if (now >= period_end_) {
    period_end_ = now + period;
    lines_ = 0;
  }
  if (line.level >= LogLevel::warn && lines_++ >= max_lines) return writer_.drop();
  writer_.write(fmt::format("{} {}{}: {}: {}", timestamp_of(time), prefix_, to_string(line.level),
                            to_string(line.subject), line.text.substr(0, max_line_bytes)));
}

LogLevels levels_for_default_log(LogLevels levels) {
  LogLevels raised = levels;
  for (std::size_t each = 0; each < log_subjects; ++each) {
    const auto subject = static_cast<LogSubject>(each);
    if (levels.of(subject) < LogLevel::info) return levels;
    raised.set(subject, std::max(levels.of(subject), LogLevel::warn));
  }
  return raised;
}

LogSink default_log(std::string prefix, LogLevels& levels, const Executor& executor) {
  levels = levels_for_default_log(levels);
  return [log = std::make_shared<DefaultLog>(std::move(prefix)), &executor](const LogLine& line) {
    log->write(line, executor.now(), executor.wall_now());
  };
}

}  // namespace keel
