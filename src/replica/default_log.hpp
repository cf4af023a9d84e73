#pragma once

#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>

#include "keel/port/event_log.hpp"
#include "keel/port/executor.hpp"

namespace keel {

// Where the warnings of a replica without ReplicaOptions::log go. A pipe that nobody reads blocks its writer, so a thread
// writes them. It exists only while lines wait.
class DefaultLog {
 public:
  static constexpr std::size_t max_line_bytes = 2048;
  static constexpr std::size_t max_waiting_bytes = 64u << 10;
  static constexpr std::size_t max_lines = 100;  // in each `period`
  static constexpr Duration period = std::chrono::minutes(1);

  // Each line begins with `prefix`.
  explicit DefaultLog(std::string prefix, int descriptor = STDERR_FILENO);
  // Waits up to 100 ms for the last lines, which often say why the program ends.
  ~DefaultLog();
  DefaultLog(const DefaultLog&) = delete;
  DefaultLog& operator=(const DefaultLog&) = delete;

  // From one thread at a time. A line beyond the limits is dropped, and the next one that is written says how many were.
  void write(const LogLine& line, Instant now);

 private:
  class Writer;

  const std::string prefix_;
  const std::shared_ptr<Writer> writer_;  // shared with its thread
  Instant period_end_{};
  std::size_t lines_ = 0;  // in this period
  std::size_t dropped_ = 0;
};

// A sink with such a log, which raises `levels` to warnings. It is called on the executor.
[[nodiscard]] LogSink default_log(std::string prefix, LogLevels& levels, const Executor& executor);

}  // namespace keel
