// Sectors that the disk cannot read, in a log and in snapshots.
#include "stores/storage/disk/bad_sectors.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "damaged_media.hpp"
#include "stores/storage/wal/wal_format.hpp"
#include "wal_life.hpp"

namespace keel::bad_sectors_test {
namespace {

using sim::DiskOp;
using test::WalLife;

class BadSector : public testing::Test {
 protected:
  Result<std::vector<std::byte>> read(std::uint64_t offset, std::size_t size) {
    return read_past_bad_sectors(disk_, *disk_.open("file").value(), offset, size, &bad_);
  }

  test::TestExecutor executor_;
  sim::SimMedia media_{1};
  sim::SimDisk disk_{executor_, media_};
  BadSectors bad_;
};

TEST_F(BadSector, ReadsAsRubbishBetweenTheOtherBytes) {
  media_.put("file", std::vector(14'000, std::byte{2}));
  media_.set_unreadable("file", 4096);
  media_.set_unreadable("file", 13'000);
  const auto bytes = read(4000, 20'000).value();
  EXPECT_EQ(bad_, (BadSectors{4096, 12'288}));
  ASSERT_EQ(bytes.size(), 10'000u);
  for (std::size_t at = 4000; at < 14'000; ++at)
    ASSERT_EQ(bytes[at - 4000] == std::byte{2}, !bad_.contains(at / 4096 * 4096)) << at;
}

TEST_F(BadSector, IsNotAssumedForAFaultThatPassesOrHitsTheWholeFile) {
  media_.put("file", std::vector(16'384, std::byte{2}));
  media_.put("other", std::vector(100, std::byte{2}));
  for (std::uint64_t failures = 1; failures < 10; ++failures) {
    for (std::uint64_t nth = 1; nth <= failures; ++nth)
      media_.fail(DiskOp::read, nth);
    EXPECT_FALSE(read(8192, 100)) << failures;
    media_.heal();
  }
  for (std::uint64_t at = 0; at < 16'384; at += 4096)
    media_.set_unreadable("file", at);
  EXPECT_FALSE(read(8192, 100));
  EXPECT_THAT(bad_, testing::IsEmpty());
}

TEST_F(BadSector, NeedsAWitnessThatIsNotZeros) {
  media_.put("file", std::vector<std::byte>(16'384));
  media_.set_unreadable("file", 0);
  EXPECT_FALSE(read(0, 100));
  media_.put("other", std::vector(100, std::byte{2}));
  EXPECT_TRUE(read(0, 100));
}

// The log has one segment with the entries 1 to 4. The last two are large, and the process was killed right after them.
class LogWithBadSector : public testing::Test {
 protected:
  static constexpr std::uint64_t segment_bytes = 64u << 10;

  void SetUp() override {
    WalLife life(media_, segment_bytes);
    ASSERT_TRUE(life.open());
    WriteBatch first = conformance::append(Index(1), Index(2), Term(1), 100);
    first.hard_state = HardState{Term(1), nobody};
    ASSERT_TRUE(life.write(first) && life.write(large(3)) && life.write(large(4)));
    life.disk.crash();
  }
  static WriteBatch large(std::uint64_t index) {
    return conformance::append(Index(index), Index(index), Term(1), 12'000);
  }

  sim::SimMedia media_{1};
  const std::string segment_ = segment_name(1);
};

TEST_F(LogWithBadSector, IsNeverCutOrChangedWhereRecordsMayBe) {
  for (std::uint64_t at = 0; at < segment_bytes; at += 4096) {
    SCOPED_TRACE(at);
    sim::SimMedia media = media_.copy(at);
    media.set_unreadable(segment_, at);
    WalLife first(media, segment_bytes);
    const auto opened = first.open();
    EXPECT_TRUE(opened ? first.found.recovered.last == Index(4) : opened.error().code == ErrorCode::corrupt);
    EXPECT_TRUE(opened || at < 28'000);
    first.disk.crash();

    media.set_unreadable(segment_, at, false);
    WalLife second(media, segment_bytes);
    ASSERT_TRUE(second.open() && second.read_all());
    EXPECT_EQ(second.found.entries.size(), 4u);
  }
}

TEST_F(LogWithBadSector, HasLostItsEndIfThatIsUnreadable) {
  media_.set_unreadable(segment_, 25'000);
  WalLife life(media_, segment_bytes);
  ASSERT_FALSE(life.open());
  ASSERT_TRUE(life.open_damaged());
  EXPECT_EQ(life.found.recovered.doubt.end, LogEnd::lost);
}

TEST_F(LogWithBadSector, TakesACopyOfTheEntryAroundIt) {
  media_.set_unreadable(segment_, 8192);
  WalLife life(media_, segment_bytes);
  ASSERT_TRUE(life.open());
  EXPECT_EQ(life.read(Index(3), Index(3)).error().code, ErrorCode::corrupt);
  std::optional<Result<void>> replaced;
  life.log->replace(large(3).entries.front(), [&](const Result<void>& result) { replaced = result; });
  life.executor.run_until([&] { return replaced.has_value(); });
  ASSERT_TRUE(replaced.value()) << replaced->error().message;
  EXPECT_TRUE(life.read_all());
}

TEST_F(LogWithBadSector, AfterItsEndHasNoTornWriteAndTakesItsFooter) {
  media_.set_unreadable(segment_, 40'000);
  media_.set_unreadable(segment_, segment_bytes - 1);
  WalLife life(media_, segment_bytes);
  ASSERT_TRUE(life.open());
  EXPECT_FALSE(life.found.recovered.torn_tail);
  for (std::uint64_t index = 5; index < 12; ++index)
    ASSERT_TRUE(life.write(large(index))) << index;
}

TEST_F(LogWithBadSector, TakesItsFooterIfTheLastBlockGoesBadWhileItRuns) {
  WalLife life(media_, segment_bytes);
  ASSERT_TRUE(life.open() && life.write(large(5)));
  for (const std::string& name : media_.files()) {
    if (segment_sequence(name)) media_.set_unreadable(name, media_.size(name) - 1);
  }
  for (std::uint64_t index = 6; index < 16; ++index)
    ASSERT_TRUE(life.write(large(index))) << index;
}

TEST_F(LogWithBadSector, ReportsNoDamageIfTheWholeDiskFails) {
  {
    WalLife life(media_, segment_bytes);
    ASSERT_TRUE(life.open());
    media_.fail_all(DiskOp::read, true);
    EXPECT_EQ(life.read(Index(3), Index(3)).error().code, ErrorCode::io);
  }
  const test::MediaFiles before = test::files_of(media_);
  EXPECT_EQ(WalLife(media_, segment_bytes).open().error().code, ErrorCode::io);
  EXPECT_TRUE(test::files_of(media_) == before);
}

}  // namespace
}  // namespace keel::bad_sectors_test
