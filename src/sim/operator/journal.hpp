#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "keel/sim/random_run.hpp"

namespace keel::sim {

// The record of a run: its trace, its counters, and the first rule that was broken. Only `fail` and `throw_if_violated`
// throw, so the nodes' callbacks may call the other functions.
class Journal {
 public:
  // `describe` adds the state of the servers to a failure.
  Journal(const Timeline& timeline, const RunOptions& options, std::function<std::string()> describe)
      : timeline_(timeline),
        describe_(std::move(describe)),
        sink_(options.sink),
        tail_(options.tail),
        has_tail_(options.tail > 0) {}

  [[nodiscard]] bool is_traced() const { return sink_ != nullptr || has_tail_; }
  [[nodiscard]] bool wants_states() const { return sink_ != nullptr && sink_->wants_states(); }
  // Records the event with the current time.
  void trace(TraceEvent event);
  void note(TraceKind kind, NodeId node, std::string_view name, std::string_view text = {}) {
    trace({.at = {}, .kind = kind, .node = node, .name = name, .text = text});
  }
  void note_call(NodeId node, std::uint64_t number, std::string_view name, std::string_view text) {
    trace({.at = {}, .kind = TraceKind::client, .node = node, .number = number, .name = name, .text = text});
  }
  void count(std::string_view name) { counters_.add(name); }

  void violate(std::string_view check, std::string text);
  [[nodiscard]] const std::optional<Violation>& violation() const { return violation_; }
  void throw_if_violated() const;
  [[noreturn]] void fail(std::string_view check, std::string text);

  void report(RunReport& report) const;

 private:
  const Timeline& timeline_;
  const std::function<std::string()> describe_;
  TraceSink* const sink_;
  TailTrace tail_;
  const bool has_tail_;
  Counters counters_;
  std::uint64_t digest_ = 0;
  std::optional<Violation> violation_;
};

}  // namespace keel::sim
