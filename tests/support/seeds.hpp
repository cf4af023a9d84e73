#pragma once

#include <cstdint>
#include <cstdlib>
#include <string>

namespace keel {

// The number of seeds for a test of random runs: a tenth of `usual` with sanitizers and in the quick tier's sample,
// where a run takes many times as long.
constexpr std::uint64_t seed_count(std::uint64_t usual) {
#if defined(KEEL_SANITIZED) || defined(KEEL_FEW_SEEDS)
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
