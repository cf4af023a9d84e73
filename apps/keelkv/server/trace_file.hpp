#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/sim/trace.hpp"
#include "keelkv/namespace.hpp"
#include "runtime/events/line_writer.hpp"

namespace keelkv {

struct TraceFileOptions {
  std::size_t max_waiting = 16u << 20;      // bytes of unwritten lines; beyond this, lines are dropped
  std::uint64_t max_written = 1ull << 30;   // bytes; then the trace ends
  std::function<void()> before_write = {};  // called on the writing thread; for tests
};

// Appends a trace's lines to a file. The caller never waits for the disk (see LineWriter).
//
// Not thread-safe: call it from one thread.
class TraceFile {
 public:
  // `first` is the first line of this run. `on_error` is called once, from `write`, with the reason when nothing more
  // will be written. Error: `io`, with the file's name.
  static Result<std::unique_ptr<TraceFile>> open(const std::string& path, std::string_view first,
                                                 std::function<void(const std::string&)> on_error,
                                                 TraceFileOptions options = {});
  TraceFile(const TraceFile&) = delete;
  TraceFile& operator=(const TraceFile&) = delete;

  // The line of an event that `node` has seen at time `at`.
  void write(sim::SimTime at, NodeId node, std::string_view line);
  // The last line, which is never dropped.
  void end(std::string_view line);
  [[nodiscard]] std::uint64_t dropped() const { return writer_.dropped(); }  // total

 private:
  TraceFile(int descriptor, std::string path, std::function<void(const std::string&)> on_error,
            TraceFileOptions options);
  void give_up(const std::string& why);

  std::string path_;
  std::function<void(const std::string&)> on_error_;
  std::uint64_t max_written_;
  std::uint64_t written_ = 0;
  bool given_up_ = false;
  sim::SimTime at_{};  // the time of the line being written
  NodeId node_{};
  LineWriter writer_;
};

}  // namespace keelkv
