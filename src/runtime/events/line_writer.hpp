#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace keel {

struct LineWriterOptions {
  std::size_t max_waiting = 1u << 20;  // bytes of unwritten lines; beyond this, lines are dropped
  // How long the destructor waits for the remaining lines to be written.
  std::chrono::milliseconds patience = std::chrono::seconds(2);
  // Creates the line that replaces dropped ones. Called from `write` and from the destructor.
  std::function<std::string(std::uint64_t dropped)> gap = {};
  std::function<void()> before_write = {};  // called on the writing thread; for tests
  // The descriptor is the standard error of a program that embeds Keel. It is not closed, and the thread exists only
  // while lines wait.
  bool is_borrowed = false;
};

// Writes lines to a descriptor from its own thread, so that the caller never waits for a slow reader: a pipe that is
// not read, a stopped terminal, a disk that hangs. Lines that do not fit the buffer are dropped and counted, and the
// count is written as soon as there is space again.
//
// Not thread-safe: call it from one thread.
class LineWriter {
 public:
  // Takes ownership of the descriptor, unless it is borrowed. -1: nothing is written.
  explicit LineWriter(int descriptor, LineWriterOptions options = {});
  // Returns when everything is written or `patience` has passed. A thread that is still blocked then is abandoned and
  // ends with the process.
  ~LineWriter();
  LineWriter(const LineWriter&) = delete;
  LineWriter& operator=(const LineWriter&) = delete;

  // `line` has no line end.
  void write(std::string_view line);
  // Counts a line that the caller has dropped.
  void drop();
  // For a line that must not be dropped even if the buffer is full. Only for lines that are written once per run.
  void write_always(std::string_view line);

  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }  // total
  // errno of the last failed write, 0 if none failed. The lines of a failed write are lost.
  [[nodiscard]] int error() const;

 private:
  struct Queue;
  static void run(Queue& queue);
  bool start_writing();
  bool put(std::string_view line, bool always);
  bool put_with_gap(std::string_view line, bool always);

  const LineWriterOptions options_;
  std::uint64_t dropped_ = 0;
  std::uint64_t unreported_ = 0;  // dropped lines that no gap line has reported yet
  std::shared_ptr<Queue> queue_;  // shared with the thread, which may outlive this object
};

// A duplicate of standard output or standard error; -1 if it is closed.
[[nodiscard]] int copy_of_descriptor(int descriptor);

}  // namespace keel
