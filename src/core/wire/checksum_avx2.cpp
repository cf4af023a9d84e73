// On x86-64 this file is compiled with -mavx2. It must include no inline function that other files use too, because the
// linker might give them this file's copy.
#include "core/wire/checksum_avx2.hpp"

#define XXH_INLINE_ALL  // all its functions are static then
#include <xxhash.h>

namespace keel::wire {

std::uint64_t checksum_with_avx2(const void* bytes, std::size_t size, std::uint64_t seed) {
  return XXH3_64bits_withSeed(bytes, size, seed);
}

}  // namespace keel::wire
