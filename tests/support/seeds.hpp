#pragma once

#include <cstdint>
#include <cstdlib>
#include <string>

namespace keel {

// The number of seeds for a test of random runs: in builds with sanitizers, where a run takes six times as long, a
// tenth of `usual`.
constexpr std::uint64_t seed_count(std::uint64_t usual) {
#ifdef KEEL_SANITIZED
  return (usual + 9) / 10;
#else
  return usual;
#endif
}

// Whether all usual seeds are run, so that rare things must have happened.
constexpr bool all_seeds = seed_count(10) == 10;

inline std::uint64_t number_in_environment(const char* variable, std::uint64_t usual) {
  const char* const text = std::getenv(variable);
  return text == nullptr ? usual : std::stoull(text);
}

}  // namespace keel
