#pragma once

#define XXH_INLINE_ALL  // most inputs are so small that a function call would cost more
#include <xxhash.h>

#include "core/wire/checksum_avx2.hpp"
#include "keel/base/payload.hpp"

namespace keel::wire {

inline constexpr std::size_t checksum_size = sizeof(std::uint64_t);

// XXH3-64. The seed binds the checksum to a value that is not part of the bytes.
[[nodiscard]] inline std::uint64_t checksum_of(ByteView bytes, std::uint64_t seed = 0) {
#ifdef __x86_64__
  constexpr std::size_t longest_without_vectors = 240;
  if (bytes.size() > longest_without_vectors && __builtin_cpu_supports("avx2"))
    return checksum_with_avx2(bytes.data(), bytes.size(), seed);
#endif
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

// The checksum, without a seed, of bytes that arrive in pieces.
class RunningChecksum {
 public:
  RunningChecksum() { XXH3_64bits_reset(&state_); }
  void add(ByteView bytes) { XXH3_64bits_update(&state_, bytes.data(), bytes.size()); }
  [[nodiscard]] std::uint64_t value() const { return XXH3_64bits_digest(&state_); }

 private:
  XXH3_state_t state_;
};

}  // namespace keel::wire
