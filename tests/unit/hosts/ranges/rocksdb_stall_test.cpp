// The database of ranges on a disk that has no space for compactions.
#include <rocksdb/options.h>
#include <rocksdb/sst_file_manager.h>

#include <gtest/gtest.h>

#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "stores/storage/database/range_database.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

// By default RocksDB stops all writes at 36 files in level 0, and from 20 on a manual compaction and the closing wait.
// Nothing could free space then.
TEST(RocksdbStall, ErasesKeysAndClosesAlthoughNoCompactionHasSpace) {
  using Kind = RangeDatabase::Change::Kind;
  const TemporaryDirectory folder;
  const RangeDatabaseRequest request{folder.path() / "ranges", true, 8u << 20, std::uint64_t{1} << 49};
  auto database = rocksdb_ranges()(request).value();
  std::string value(4000, ' ');
  std::uint64_t state = 1;
  for (int count = 0; count < 40; ++count) {
    for (char& each : value)
      each = static_cast<char>((state = state * 6364136223846793005u + 1) >> 56);
    ASSERT_TRUE(database->write({{Kind::put, "a", value}, {Kind::put, "c", value}, {Kind::put, "x", "kept"}}));
    ASSERT_TRUE(database->flush());
  }
  ASSERT_TRUE(database->write({{Kind::erase_span, "a", "m"}}));
  ASSERT_TRUE(database->reclaim({{"a", "m"}}, true));
  ASSERT_TRUE(database->write({{Kind::put, "x", "last"}}));
  database.reset();
  database = rocksdb_ranges()(request).value();
  EXPECT_EQ(database->get("c").value(), std::nullopt);
  EXPECT_EQ(database->get("x").value(), "last");
}

// A manager without a limit lets each compaction begin, as the usual one does before others take the space.
TEST(RocksdbStall, CompactionThatLosesItsSpaceGivesUpAndStopsNothing) {
  using Kind = RangeDatabase::Change::Kind;
  const TemporaryDirectory folder;
  const auto without_limit = [](rocksdb::Options& options) {
    options.sst_file_manager.reset(rocksdb::NewSstFileManager(options.env));
  };
  const auto database =
      rocksdb_ranges(without_limit)({folder.path() / "ranges", true, 8u << 20, std::uint64_t{1} << 49}).value();
  const auto overwrite = [&](const std::string& value) {
    const RangeDatabase::Changes changes{{Kind::put, "a", value}, {Kind::put, "c", value}};
    return database->write(changes) && database->flush();
  };
  ASSERT_TRUE(overwrite("1") && overwrite("2"));
  database->watch_disk();
  const std::uint64_t before = database->sizes().files;
  ASSERT_TRUE(database->compact_all());
  database->watch_disk();
  EXPECT_EQ(database->sizes().files, before);
  EXPECT_TRUE(overwrite("3"));
  EXPECT_EQ(database->get("c").value(), "3");
}

}  // namespace
}  // namespace keel::test
