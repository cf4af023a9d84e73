#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "keel/port/executor.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// Tells whether writes fail for lack of memory. The sizes alone do not show it, because large values are refused while
// the data is still well below the limit.
class MemoryRefusals {
 public:
  // The arguments are the size of the data and its limit (0: none), in bytes.
  void refused(std::uint64_t data, std::uint64_t limit, Instant now) { last_ = Refusal{room(data, limit), now}; }
  // True if less than a hundredth is left, or if a write was refused lately and there is no more room than it found.
  [[nodiscard]] bool is_full(std::uint64_t data, std::uint64_t limit, Instant now) const {
    if (limit == 0) return false;
    const std::uint64_t left = room(data, limit);
    return left <= limit / 100 || (last_ && left <= last_->room && now < last_->at + remembered_for);
  }
  [[nodiscard]] static std::uint64_t room(std::uint64_t data, std::uint64_t limit) {
    return data < limit ? limit - data : 0;
  }

 private:
  static constexpr Duration remembered_for = std::chrono::minutes(1);
  struct Refusal {
    std::uint64_t room = 0;
    Instant at;
  };
  std::optional<Refusal> last_;
};

}  // namespace keelkv
