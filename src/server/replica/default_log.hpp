#pragma once

#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <string>

#include "keel/port/event_log.hpp"
#include "keel/port/executor.hpp"
#include "runtime/events/line_writer.hpp"

namespace keel {

// Where the warnings of a replica without ReplicaOptions::log go.
class DefaultLog {
 public:
  static constexpr std::size_t max_line_bytes = 2048;
  static constexpr std::size_t max_waiting_bytes = 64u << 10;
  static constexpr std::size_t max_lines = 100;  // in each `period`
  static constexpr Duration period = std::chrono::minutes(1);

  // Each line begins with `prefix`. The destructor waits up to 100 ms for the last lines, which often say why the
  // program ends.
  explicit DefaultLog(std::string prefix, int descriptor = STDERR_FILENO);

  // From one thread at a time. A line beyond the limits is dropped, and the next one that is written says how many
  // were.
  void write(const LogLine& line, Instant now);

 private:
  const std::string prefix_;
  LineWriter writer_;
  Instant period_end_{};
  std::size_t lines_ = 0;  // in this period
};

// A sink with such a log, which raises `levels` to warnings. It is called on the executor.
[[nodiscard]] LogSink default_log(std::string prefix, LogLevels& levels, const Executor& executor);

}  // namespace keel
