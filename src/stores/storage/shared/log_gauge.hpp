#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace keel::shared {

// The free space of a shared log. Any thread may use the gauge.
class LogGauge {
 public:
  // The log calls this when its free space changes.
  void set(std::uint64_t free_bytes) { free_bytes_ = free_bytes; }
  // Reserves space for entries that are on their way to the log. Release the space after they have arrived.
  void reserve(std::uint64_t bytes) { reserved_ += bytes; }
  void release(std::uint64_t bytes) { reserved_ -= bytes; }

  [[nodiscard]] std::uint64_t reserved() const { return reserved_; }
  // The free bytes that are not reserved.
  [[nodiscard]] std::uint64_t free_bytes() const {
    const std::uint64_t reserved = reserved_;  // read first, so that a write which arrives now counts at least once
    const std::uint64_t free = free_bytes_;
    return free - std::min(free, reserved);
  }

 private:
  std::atomic<std::uint64_t> free_bytes_ = 0;
  std::atomic<std::uint64_t> reserved_ = 0;
};

}  // namespace keel::shared
