#pragma once

#include <cstddef>

namespace keel::wire::test {

// Counts this program's heap allocations since the last `start`. Not thread-safe.
struct Allocations {
  static void start();
  static std::size_t count();
  static std::size_t largest();
};

}  // namespace keel::wire::test
