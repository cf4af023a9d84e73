#pragma once

#include <atomic>
#include <cstddef>
#include <vector>

#include "keel/port/completion.hpp"

namespace keel {

// Bounds the calls that are pending and the bytes of their commands, and tells callers when there is room again.
class Admission {
 public:
  static constexpr std::size_t max_calls = 1u << 16;
  static constexpr std::size_t max_bytes = 128u << 20;

  // `whole` is a shared limit on this Admission and others together, and must outlive them.
  explicit Admission(Admission* whole = nullptr) : whole_(whole) {}
  // Creates a shared limit, to be passed to other Admissions as `whole`.
  Admission(std::size_t calls, std::size_t bytes) : most_calls_(calls), most_bytes_(bytes) {}

  // From any thread. Error: `overloaded`. Each `enter` needs a `leave`, also after an error.
  Result<void> enter(std::size_t bytes, std::size_t calls = 1);
  // Returns true if `wake` must now be called, on the thread that calls `wait`.
  [[nodiscard]] bool leave(std::size_t bytes, std::size_t calls = 1);
  // Whether more than three quarters of the shared limit are in use.
  [[nodiscard]] bool is_whole_crowded() const;

  // Always call this on the same thread. Completes when at most half of each limit is used, which may be at once.
  void wait(Completion<void> done);
  void wake();
  // Answers everyone who waits; nobody may wait any more.
  void end();

 private:
  // Called on the shared limit. One group, which holds `calls` and `bytes`, may hold at most as much as is still free.
  [[nodiscard]] Result<void> check_share(std::size_t calls, std::size_t bytes) const;
  [[nodiscard]] bool has_room() const { return calls_ <= max_calls / 2 && bytes_ <= max_bytes / 2; }

  Admission* const whole_ = nullptr;
  const std::size_t most_calls_ = max_calls;
  const std::size_t most_bytes_ = max_bytes;
  std::atomic<std::size_t> calls_ = 0;
  std::atomic<std::size_t> bytes_ = 0;
  std::atomic<bool> is_awaited_ = false;  // set before the waiting side looks for room, so that no `leave` is missed
  std::vector<Completion<void>> waiting_;
};

}  // namespace keel
