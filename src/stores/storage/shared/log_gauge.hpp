#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace keel::shared {

// The space in a shared log, for any thread.
class LogGauge {
 public:
  // By the log, with each change.
  void set(std::uint64_t free_bytes) { free_bytes_ = free_bytes; }
  // For entries that are on their way to the log. Release their space after they have reached it.
  void reserve(std::uint64_t bytes) { reserved_ += bytes; }
  void release(std::uint64_t bytes) { reserved_ -= bytes; }

  [[nodiscard]] std::uint64_t reserved() const { return reserved_; }
  // Without the reserved bytes.
  [[nodiscard]] std::uint64_t free_bytes() const {
    const std::uint64_t reserved = reserved_;  // first, so that a write which arrives now counts at least once
    const std::uint64_t free = free_bytes_;
    return free - std::min(free, reserved);
  }

 private:
  std::atomic<std::uint64_t> free_bytes_ = 0;
  std::atomic<std::uint64_t> reserved_ = 0;
};

}  // namespace keel::shared
