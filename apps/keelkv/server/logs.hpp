#pragma once

#include <array>
#include <memory>

#include <spdlog/logger.h>

#include "keel/base/ids.hpp"
#include "keel/port/event_log.hpp"
#include "keelkv/namespace.hpp"
#include "runtime/events/line_writer.hpp"

namespace keelkv {

// One logger per subject, all with the same writer, one line per entry. Repeated warnings and errors are limited (see
// RepeatLimit); lower levels, which must be turned on explicitly, are not.
class Logs {
 public:
  // `writer` must outlive this object.
  Logs(NodeId node, const LogLevels& levels, LineWriter& writer);
  void set_levels(const LogLevels& levels);
  void write(const LogLine& line);
  [[nodiscard]] spdlog::logger& of(LogSubject subject) { return *loggers_[static_cast<std::size_t>(subject)]; }

 private:
  std::array<std::shared_ptr<spdlog::logger>, log_subjects> loggers_;
};

}  // namespace keelkv
