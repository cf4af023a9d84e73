#pragma once

#include <cstdint>

namespace keel {

// A number that is drawn at random, a different one at each start of a process. Only a test should use a constant.
struct Seed {
  constexpr Seed(std::uint64_t number) : drawn(number) {}  // not explicit, so that options can be set to a plain number
  // From the system's source of random numbers.
  [[nodiscard]] static Seed draw();

  std::uint64_t drawn;
  bool operator==(const Seed&) const = default;
};

}  // namespace keel
