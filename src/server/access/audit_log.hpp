#pragma once

#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "keel/port/event_log.hpp"
#include "keel/port/executor.hpp"
#include "keel/raft/access.hpp"
#include "runtime/net/address.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel {

// Writes the log lines with the subject `audit`. Changes and refusals have separate rate limits, so that
// unauthenticated callers cannot hide a change. Suppressed lines are counted in a line at the end of the window.
class AuditLog {
 public:
  static constexpr Duration window = std::chrono::seconds(10);
  static constexpr std::size_t max_refusals = 10;  // per window; each host, port and reason is logged once
  static constexpr std::size_t max_changes = 1000;

  AuditLog(Executor& executor, const EventLog& log) : log_(log), window_end_(executor) {}

  // No text may hold a secret. `port` is a name such as "the admin port".
  void refusal(std::string_view port, const net::Address& from, std::string_view why);
  void change(std::string_view line);
  // Logs a change for each difference between the two lists.
  void changes(const AccessList& before, const AccessList& after);
  // Warnings have no rate limit. Use them only for what this node's own files and clock cause.
  void warn(std::string_view line) const;

  [[nodiscard]] std::uint64_t refusals() const { return refusals_; }
  void stop();

 private:
  void open_window();
  void close_window();

  const EventLog& log_;
  ScopedTimer window_end_;
  std::set<std::string> told_;  // the refusals of this window
  std::size_t changes_told_ = 0;
  std::uint64_t refusals_left_out_ = 0;
  std::uint64_t changes_left_out_ = 0;
  std::uint64_t refusals_ = 0;
  bool is_stopped_ = false;
};

}  // namespace keel
