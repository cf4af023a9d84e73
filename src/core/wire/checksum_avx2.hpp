#pragma once

#include <cstddef>
#include <cstdint>

namespace keel::wire {

// The same value as `checksum_of`, with half of the instructions. On x86-64 the processor must have AVX2.
[[nodiscard]] std::uint64_t checksum_with_avx2(const void* bytes, std::size_t size, std::uint64_t seed);

}  // namespace keel::wire
