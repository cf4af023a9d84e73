#pragma once

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "keel/port/executor.hpp"

namespace keel {

// Commands that reach the first leader of a cluster before it has recorded the format level, one round trip after its
// election.
class FoundingQueue {
 public:
  [[nodiscard]] bool empty() const { return waiting_.empty(); }
  [[nodiscard]] bool accepts() const { return !is_releasing_ && waiting_.size() < max_commands && bytes_ < max_bytes; }
  [[nodiscard]] bool is_late(Instant now) const { return now >= deadline_; }
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    return empty() ? std::nullopt : std::optional(deadline_);
  }

  // `resume` submits the command again. The deadline of the first command applies to the whole queue.
  void add(Instant deadline, std::size_t bytes, Task resume) {
    if (waiting_.empty()) deadline_ = deadline;
    bytes_ += bytes;
    waiting_.push_back(std::move(resume));
  }
  void release() {
    is_releasing_ = true;
    bytes_ = 0;
    for (Task& resume : std::exchange(waiting_, {}))
      resume();
    is_releasing_ = false;
  }

 private:
  static constexpr std::size_t max_commands = 1u << 16;
  static constexpr std::size_t max_bytes = 64u << 20;

  std::vector<Task> waiting_;
  std::size_t bytes_ = 0;
  Instant deadline_{};
  bool is_releasing_ = false;
};

}  // namespace keel
