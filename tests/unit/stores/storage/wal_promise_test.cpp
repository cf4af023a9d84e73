// What the write-ahead log promises: entries reported durable, and room.
#include <gtest/gtest.h>

#include "stores/storage/wal/wal_format.hpp"
#include "wal_life.hpp"

namespace keel {
namespace {

using sim::SimMedia;
using test::WalLife;

// hazard: H51  The writes of a follower that learns of a new leader: one flipped bit must not make them look like a
// torn write.
TEST(WalPromise, EntriesWrittenWithANewTermAreNeverCut) {
  SimMedia media(3);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(conformance::append(Index(1), Index(2), Term(1), 60)));
  WriteBatch batch = conformance::append(Index(3), Index(5), Term(2), 60);
  batch.hard_state = HardState{Term(2), nobody};
  ASSERT_TRUE(life.write(std::move(batch)));
  life.disk.crash();

  const std::string file = segment_name(1);
  int found = 0;
  for (std::uint64_t at = segment_prefix; at < segment_prefix + 1500; ++at) {
    SimMedia damaged = media.copy(at);
    damaged.flip(file, at, static_cast<unsigned>(at % 8));
    WalLife next(damaged);
    const auto opened = next.open();
    if (!opened) {
      ASSERT_EQ(opened.error().code, ErrorCode::corrupt) << opened.error().message;
      ++found;
      continue;
    }
    ASSERT_EQ(next.found.recovered.last, Index(5)) << "after byte " << at << " was damaged";
    ASSERT_EQ(next.found.recovered.hard_state.term, Term(2));
    found += next.found.recovered.untrusted.empty() ? 0 : 1;
  }
  EXPECT_GT(found, 300) << "of the bytes that were written";
}

// scenario: D-04  Queued batches are not on disk yet, but they use up room.
TEST(WalPromise, RoomIsWithoutWhatWaitsToBeWritten) {
  SimMedia media(1);
  WalLife life(media, 65536);
  ASSERT_TRUE(life.open());
  life.begin(conformance::append(Index(1), Index(1), Term(1), 60));  // in progress
  const std::uint64_t before = life.log->stats().free_bytes;
  life.begin(conformance::append(Index(2), Index(21), Term(1), 1000));
  EXPECT_LE(life.log->stats().free_bytes, before - 20 * 1000);
  life.wait();
  EXPECT_FALSE(life.failure);
}

}  // namespace
}  // namespace keel
