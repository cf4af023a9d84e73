// A log that starts with small files.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "stores/storage/wal/wal_format.hpp"
#include "wal_life.hpp"

namespace keel {
namespace {

std::vector<std::uint64_t> kibibytes_of_segments(sim::SimMedia& media) {
  std::vector<std::uint64_t> sizes;
  for (const std::string& name : media.files()) {
    if (segment_sequence(name)) sizes.push_back(media.size(name) >> 10);
  }
  return sizes;
}

TEST(WalGrowth, ANewLogTakesLessThanAMebibyte) {
  sim::SimMedia media(1);
  test::WalLife life(media, WriteAheadLogOptions{.salt_seed = 1}.segment_bytes);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(conformance::append(Index(1), Index(1), Term(1))));
  life.executor.advance(std::chrono::seconds(1));
  EXPECT_THAT(kibibytes_of_segments(media), testing::ElementsAre(256, 512));
  EXPECT_LT(media.used_bytes(), 1u << 20);
}

TEST(WalGrowth, SegmentsDoubleUpToTheirSizeAlsoOverRestarts) {
  sim::SimMedia media(1);
  for (std::uint64_t index = 1; index <= 90; ++index) {
    test::WalLife life(media, 48u << 10);
    life.options.first_segment_bytes = 8u << 10;
    ASSERT_TRUE(life.open());
    ASSERT_EQ(life.found.recovered.last, Index(index - 1));
    ASSERT_TRUE(life.write(conformance::append(Index(index), Index(index), Term(1), 500)));
    life.executor.advance(std::chrono::seconds(1));
  }
  EXPECT_THAT(kibibytes_of_segments(media), testing::ElementsAre(8, 16, 32, 48, 48));
}

TEST(WalGrowth, WhatIsPromisedFitsOnADiskOfAnySize) {
  for (std::uint64_t kibibytes = 120; kibibytes < 800; kibibytes += 28) {
    sim::SimMedia media(kibibytes);
    media.set_capacity(notes_file_size + vote_file_size + (kibibytes << 10));
    test::WalLife life(media, 128u << 10);
    life.options.first_segment_bytes = 8u << 10;
    ASSERT_TRUE(life.open());
    Index next(1);
    for (std::uint64_t count = 0; (count = life.log->stats().free_bytes / 3100) > 0;) {
      for (; count > 0; --count, ++next)
        life.begin(conformance::append(next, next, Term(1), 3000));
      life.wait();
      ASSERT_FALSE(life.failure) << kibibytes << " KiB: " << life.failure->message;
    }
    EXPECT_GT(next, Index(1)) << kibibytes << " KiB";
  }
}

TEST(WalGrowth, ASegmentThatWasEnlargedForOneEntryIsDroppedWithIt) {
  for (const std::size_t bytes : {200'000, 201'000, 202'000, 203'000}) {
    sim::SimMedia media(1);
    test::WalLife life(media, 48u << 10);
    ASSERT_TRUE(life.open());
    ASSERT_TRUE(life.write(conformance::append(Index(1), Index(1), Term(1), bytes)));
    ASSERT_TRUE(life.write(conformance::append(Index(2), Index(2), Term(1))));
    WriteBatch compact;
    compact.compact_to = conformance::base(Term(1), Index(1));
    ASSERT_TRUE(life.write(std::move(compact)));
    life.executor.advance(std::chrono::seconds(1));
    EXPECT_THAT(kibibytes_of_segments(media), testing::Each(testing::Le(48u))) << bytes;
  }
}

TEST(WalGrowth, TheFirstSizeMustBeWholePages) {
  sim::SimMedia media(1);
  test::WalLife life(media);
  life.options.first_segment_bytes = 5000;
  EXPECT_EQ(life.open().error().message, "first_segment_bytes is 5000; allowed is 4096 and above, a multiple of 4096");
}

}  // namespace
}  // namespace keel
