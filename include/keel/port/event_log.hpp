// A node's events as lines for people, each with a subject and a level.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "keel/base/log_level.hpp"
#include "keel/port/observer.hpp"

namespace keel {

[[nodiscard]] std::string_view to_string(LogSubject subject);
[[nodiscard]] std::string_view to_string(LogLevel level);

// One line, as a LogSink receives it.
struct LogLine {
  LogSubject subject{};
  LogLevel level{};
  std::string_view text;         // without time, subject and level; valid during the call
  const Event* event = nullptr;  // what the line tells; null if it is not about an event
};
// Where lines go. Called on the node's executor, so it must not block.
using LogSink = std::function<void(const LogLine& line)>;

// The lowest level that is logged, for each subject.
class LogLevels {
 public:
  LogLevels(LogLevel all = LogLevel::warn) { levels_.fill(all); }  // NOLINT(google-explicit-constructor)

  // Parses a list like "info,election=debug,transport=off". A level without a subject applies to all subjects; later
  // items override earlier ones. Error: `invalid`, with the allowed values.
  static Result<LogLevels> parse(std::string_view list);
  [[nodiscard]] std::string text() const;

  void set(LogSubject subject, LogLevel level) { levels_[static_cast<std::size_t>(subject)] = level; }
  [[nodiscard]] LogLevel of(LogSubject subject) const { return levels_[static_cast<std::size_t>(subject)]; }
  [[nodiscard]] bool include(LogSubject subject, LogLevel level) const {
    return level >= of(subject) && level != LogLevel::off;
  }

 private:
  std::array<LogLevel, log_subjects> levels_{};
};

// Turns a node's events into lines. A line that its level suppresses is never made. A Replica has one of its own: see
// ReplicaOptions::log. With a Node, make it the pilot's observer, or add it.
class EventLog final : public Observer {
 public:
  // What `sink` throws is ignored. An empty one suppresses everything.
  explicit EventLog(LogSink sink = {}, LogLevels levels = LogLevel::info) : sink_(std::move(sink)), levels_(levels) {}

  // Add it to the node again afterwards: the levels decide which events the node creates at all.
  void set_levels(LogLevels levels) { levels_ = levels; }
  // For lines that are not about events.
  void write(LogSubject subject, LogLevel level, std::string_view text) const { write({subject, level, text}); }

  [[nodiscard]] EventMask wants() const override;
  void on_event(const Event& event) override;

 private:
  void write(const LogLine& line) const;

  LogSink sink_;
  LogLevels levels_;
};

}  // namespace keel
