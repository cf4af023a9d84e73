#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "keel/base/time.hpp"

namespace keel {

// Decides how a new file is written beside the log. A sync waits for all that the device has not stored yet, so while
// the log is written, a large file goes out in small pieces that are synced one by one. That stops where the file would
// fall too far behind: if the log writes faster than the pieces, or if the device's syncs are slow anyway.
//
// `count_log_write` may be called from any thread, and the rest from the one that creates files.
class BulkPace {
 public:
  static constexpr std::size_t piece_bytes = 256u << 10;

  void count_log_write(std::size_t bytes) { log_bytes_.fetch_add(bytes, std::memory_order_relaxed); }

  void begin_file() {
    slow_pieces_ = 0;
    has_been_quick_ = false;
    is_first_ = true;
  }
  // Whether the next write is to be one synced piece. Call this once before each write.
  [[nodiscard]] bool yields_to_log() {
    const std::uint64_t bytes = log_bytes_.exchange(0, std::memory_order_relaxed);
    const bool is_outrun = !std::exchange(is_first_, false) && bytes > piece_bytes;
    quiet_writes_ = bytes > 0 ? 0 : quiet_writes_ + 1;
    return quiet_writes_ < patience && !is_outrun && (has_been_quick_ || slow_pieces_ < patience);
  }
  void piece_took(Duration time) {
    has_been_quick_ = has_been_quick_ || time < slow_piece;
    if (!has_been_quick_) ++slow_pieces_;
  }

 private:
  static constexpr Duration slow_piece = std::chrono::milliseconds(5);  // about 50 MB per second
  static constexpr std::uint64_t patience = 4;                          // fewer observations may be chance

  std::atomic<std::uint64_t> log_bytes_ = 0;  // since the last call of `yields_to_log`
  std::uint64_t quiet_writes_ = patience;     // since the log was last written
  std::uint64_t slow_pieces_ = 0;
  bool has_been_quick_ = false;
  bool is_first_ = true;  // `log_bytes_` is from before this file
};

}  // namespace keel
