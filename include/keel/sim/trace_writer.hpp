#pragma once

#include <cstdint>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "keel/sim/trace.hpp"

namespace keel::sim {

// How a trace is written.
enum class TraceFormat : std::uint8_t {
  text,     // one line per event
  json,     // one JSON object per line: docs/internals/formats-trace.md
  table,    // the state of all nodes, one line per change
  mermaid,  // a sequence diagram, for short runs
  html,     // an interactive page for a browser
};
inline constexpr std::string_view trace_format_names = "text, json, table, mermaid, html";
[[nodiscard]] std::optional<TraceFormat> trace_format(std::string_view name);
// By the extension: .jsonl or .json, .table, .mmd or .mermaid, .html or .htm; `text` for any other.
[[nodiscard]] TraceFormat trace_format_of_file(std::string_view path);

// Writes events to a file as they happen, without buffering more than the current line.
class TraceWriter : public TraceSink {
 public:
  [[nodiscard]] bool wants_states() const override { return true; }
  // Call once, after all events: pages and diagrams are incomplete without it. `failure` is empty if the run succeeded.
  virtual void finish(std::string_view failure) = 0;
};

// The caller closes `file` after destroying the writer. `title` identifies the run.
[[nodiscard]] std::unique_ptr<TraceWriter> make_trace_writer(std::FILE* file, TraceFormat format,
                                                             std::string_view title);

}  // namespace keel::sim
