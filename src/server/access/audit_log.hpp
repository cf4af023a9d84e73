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

namespace keel {

// The lines with the subject `audit`. Changes and refusals have a budget each, so that strangers cannot hide a change. What is
// left out is counted in a line at the end of the window.
class AuditLog {
 public:
  static constexpr Duration window = std::chrono::seconds(10);
  static constexpr std::size_t max_refusals = 10;  // in a window; each host, port and reason once
  static constexpr std::size_t max_changes = 1000;

  AuditLog(Executor& executor, const EventLog& log) : executor_(executor), log_(log) {}
  ~AuditLog() { stop(); }
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // No text may hold a secret. `port`: "the admin port".
  void refusal(std::string_view port, const net::Address& from, std::string_view why);
  void change(std::string_view line);
  // A change for each difference.
  void changes(const AccessList& before, const AccessList& after);
  // Without a budget: for what only this node's own files and clock cause.
  void warn(std::string_view line) const;

  [[nodiscard]] std::uint64_t refusals() const { return refusals_; }
  void stop();

 private:
  void open_window();
  void close_window();

  Executor& executor_;
  const EventLog& log_;
  TimerId window_end_;
  std::set<std::string> told_;  // the refusals of this window
  std::size_t changes_told_ = 0;
  std::uint64_t refusals_left_out_ = 0;
  std::uint64_t changes_left_out_ = 0;
  std::uint64_t refusals_ = 0;
  bool is_stopped_ = false;
};

}  // namespace keel
