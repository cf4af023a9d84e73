#pragma once

#include <cstdint>
#include <utility>

#include "keel/base/time.hpp"

namespace keel::multi {

// Tells for how long a count has stood still, such as the received bytes of a snapshot.
class IdleWatch {
 public:
  explicit IdleWatch(Instant now) : moved_at_(now) {}

  [[nodiscard]] Duration idle_time(std::uint64_t count, Instant now) {
    if (std::exchange(count_, count) != count) moved_at_ = now;
    return now - moved_at_;
  }

 private:
  std::uint64_t count_ = 0;
  Instant moved_at_;
};

}  // namespace keel::multi
