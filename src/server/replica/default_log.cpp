#include "server/replica/default_log.hpp"

#include <fmt/format.h>

namespace keel {

DefaultLog::DefaultLog(std::string prefix, int descriptor)
    : prefix_(std::move(prefix)),
      writer_(descriptor, {.max_waiting = max_waiting_bytes,
                           .patience = std::chrono::milliseconds(100),
                           .gap =
                               [this](std::uint64_t dropped) {
                                 return fmt::format("{}{} lines were dropped; set `ReplicaOptions::log` to get all",
                                                    prefix_, dropped);
                               },
                           .is_borrowed = true}) {}

void DefaultLog::write(const LogLine& line, Instant now) {
  if (now >= period_end_) {
    period_end_ = now + period;
    lines_ = 0;
  }
  if (lines_ == max_lines) return writer_.drop();
  ++lines_;
  writer_.write(fmt::format("{}{}: {}: {}", prefix_, to_string(line.level), to_string(line.subject),
                            line.text.substr(0, max_line_bytes)));
}

LogSink default_log(std::string prefix, LogLevels& levels, const Executor& executor) {
  for (std::size_t each = 0; each < log_subjects; ++each) {
    const auto subject = static_cast<LogSubject>(each);
    levels.set(subject, std::max(levels.of(subject), LogLevel::warn));
  }
  return [log = std::make_shared<DefaultLog>(std::move(prefix)), &executor](const LogLine& line) {
    if (line.level >= LogLevel::warn) log->write(line, executor.now());
  };
}

}  // namespace keel
