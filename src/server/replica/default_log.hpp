#pragma once

#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <string>

#include "keel/port/event_log.hpp"
#include "keel/port/executor.hpp"
#include "runtime/events/line_writer.hpp"

namespace keel {

// Where the lines of a replica without ReplicaOptions::log go.
class DefaultLog {
 public:
  static constexpr std::size_t max_line_bytes = 2048;
  static constexpr std::size_t max_waiting_bytes = 64u << 10;
  static constexpr std::size_t max_lines = 100;  // warnings and errors in each `period`
  static constexpr Duration period = std::chrono::minutes(1);

  // Each line has `prefix` after its time. The destructor waits up to 100 ms for the last lines, which often say why the
  // program ends.
  explicit DefaultLog(std::string prefix, int descriptor = STDERR_FILENO);

  // From one thread at a time. A line beyond the limits is dropped, and the next one that is written says how many
  // were.
  void write(const LogLine& line, Instant now, WallTime time);

 private:
  const std::string prefix_;
  Instant period_end_{};
  WallTime time_{};        // of the last line
  std::size_t lines_ = 0;  // in this period
  LineWriter writer_;      // last, because its destructor may report dropped lines
};

// The default of `log_levels` is `info`, at which a healthy program must stay silent. So the levels are raised to
// warnings, unless a subject is below `info`.
[[nodiscard]] LogLevels levels_for_default_log(LogLevels levels);

// A sink with such a log, which changes `levels` in that way. It is called on the executor.
[[nodiscard]] LogSink default_log(std::string prefix, LogLevels& levels, const Executor& executor);

}  // namespace keel
