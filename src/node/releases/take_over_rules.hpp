// How a successor compares its state with that of a leader that hands over. All callers wait during a transfer.
#pragma once

#include <algorithm>
#include <cstdint>

#include "keel/base/time.hpp"

namespace keel {

struct TakeOverFacts {
  Duration election_timeout{};
  Duration digest_time{};
  bool digest_blocks = false;  // the event loop, so callers wait for it at any time
  bool has_differed = false;   // from a leader, since this node's start
};

enum class TakeOverComparison : std::uint8_t {
  in_transfer,
  beforehand,  // while the leader serves. The commands of that time stay uncompared, so the era is forced.
  too_slow,    // a closing leader cannot stay for so long, so the era is forced
};

// In election timeouts.
inline constexpr int slowest_digest_in_transfer = 3;
inline constexpr int slowest_digest_before_transfer = 60;

// The transfer to another release happens once in a rollout, and the leader may have the last right state.
[[nodiscard]] constexpr TakeOverComparison plan_take_over(const TakeOverFacts& facts) {
  using enum TakeOverComparison;
  const Duration timeout = facts.election_timeout;
  if (facts.digest_time <= slowest_digest_in_transfer * timeout) return in_transfer;
  if (facts.digest_time > slowest_digest_before_transfer * timeout) return too_slow;
  return facts.digest_blocks || facts.has_differed ? in_transfer : beforehand;
}

// A transfer may need a digest, and then a save, a copy and a load.
inline constexpr int digests_per_transfer = 4;

[[nodiscard]] constexpr Duration longest_take_over(Duration election_timeout, Duration digest_time) {
  return digests_per_transfer * std::clamp<Duration>(digest_time, slowest_digest_in_transfer * election_timeout,
                                                     slowest_digest_before_transfer * election_timeout);
}

}  // namespace keel
