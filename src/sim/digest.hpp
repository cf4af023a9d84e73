#pragma once

#include <cstdint>
#include <cstring>
#include <string_view>

#include "core/base/byte_text.hpp"
#include "keel/base/payload.hpp"

namespace keel::sim {

// 64-bit digests for comparisons within one process. Fast, and equal in every run, but not meant to be stored.
[[nodiscard]] inline std::uint64_t mix(std::uint64_t digest, std::uint64_t value) {
  digest = (digest ^ value) * 0x9e3779b97f4a7c15ULL;
  return digest ^ (digest >> 32);
}

[[nodiscard]] inline std::uint64_t digest_of(ByteView bytes) {
  std::uint64_t digest = mix(0x6b65656cULL, bytes.size());
  // Without optimization, a span would take a third of the time of a run with disks.
  const std::byte* next = bytes.data();
  std::size_t left = bytes.size();
  for (std::uint64_t word = 0; left >= sizeof word; next += sizeof word, left -= sizeof word) {
    std::memcpy(&word, next, sizeof word);
    digest = mix(digest, word);
  }
  std::uint64_t tail = 0;
  if (left > 0) std::memcpy(&tail, next, left);
  return mix(digest, tail);
}

[[nodiscard]] inline std::uint64_t digest_of(std::string_view text) { return digest_of(as_bytes(text)); }

}  // namespace keel::sim
