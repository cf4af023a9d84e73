#pragma once

#include <cstdint>
#include <cstdio>
#include <span>
#include <string>

#include "keel/base/error.hpp"
#include "keel/sim/trace_writer.hpp"

namespace keel::sim {

// What `merge_traces` has read.
struct MergedTrace {
  std::uint64_t events = 0;
  std::uint64_t unreadable = 0;  // lines that do not follow the schema, such as the last one of a killed process
};

// The maximum total size of the input files.
inline constexpr std::uint64_t max_merged_bytes = 1ull << 30;

// Reads traces in JSON lines (docs/internals/formats-trace.md) and writes them as one trace, in the format `json` or
// `html`.
// Traces of several servers are aligned by the wall time at which each began, and a message's events on sender and
// receiver are matched. If clocks disagree, times are corrected so that no message arrives before it was sent. A single
// trace is written unchanged.
//
// Errors, with the file's name: `io`, `too_large`, `invalid` (another output format, or a file that is no trace).
[[nodiscard]] Result<MergedTrace> merge_traces(std::span<const std::string> files, std::FILE* out, TraceFormat format);

}  // namespace keel::sim
