#include "core/wire/in_place.hpp"

#include <algorithm>
#include <memory>
#include <random>

#include <gtest/gtest.h>

#include "core/wire/checksum.hpp"
#include "samples.hpp"

namespace keel::wire::test {
namespace {

TEST(InPlace, ADecodedMessageKeepsNothingOfTheOneBefore) {
  std::mt19937_64 source(1);  // NOLINT(bugprone-random-generator-seed): the test must repeat
  PeerMessage reused;
  for (int step = 0; step < 1000; ++step) {
    const PeerMessage message = random_message(source);
    const Bytes bytes = encoded(message);
    const std::shared_ptr<Block> block(Block::make(bytes.size()), [](Block* made) { made->release(); });
    std::ranges::copy(bytes, block->data());
    ASSERT_TRUE(decode_into(reused, *block, length_prefix_bytes, bytes.size() - length_prefix_bytes, cluster));
    ASSERT_TRUE(same(reused, message)) << step;
  }
}

// Files and peers must not depend on which processor has computed a checksum.
TEST(Checksum, IsTheSameWithAndWithoutAvx2) {
  std::mt19937_64 source(1);  // NOLINT(bugprone-random-generator-seed): the test must repeat
  Bytes bytes(2200);
  std::ranges::generate(bytes, [&] { return static_cast<std::byte>(source()); });
  for (std::size_t size = 0; size < 2100; ++size) {
    const ByteView part = ByteView(bytes).subspan(size % 64, size);
    for (const std::uint64_t seed : {std::uint64_t{0}, std::uint64_t{source()}})
      ASSERT_EQ(checksum_of(part, seed), XXH3_64bits_withSeed(part.data(), part.size(), seed)) << size;
  }
}

}  // namespace
}  // namespace keel::wire::test
