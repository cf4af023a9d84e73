// What RocksDB tells about the sizes of ranges.
#include <gmock/gmock.h>

#include "keel/raft/random.hpp"
#include "keel/replica/ranges.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "stores/storage/database/range_database.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

TEST(RocksdbSizes, CountsTheKeysOfASpanInMemoryAndInFiles) {
  const TemporaryDirectory folder;
  const RangeDatabaseRequest request{folder.path() / "ranges", true, RangeOptions().memory_bytes, 64u << 20};
  const std::shared_ptr<RangeDatabase> database = rocksdb_ranges()(request).value();
  Random random(1);
  for (int count = 0; count < 100; ++count) {
    std::string value(10'000, 'x');
    std::ranges::generate(value, [&] { return static_cast<char>(random.next()); });
    const std::string key = (count < 20 ? "a" : "c") + std::to_string(count);
    ASSERT_TRUE(database->write({{RangeDatabase::Change::Kind::put, key, value}}));
  }
  for (const std::uint64_t files : {0u, 1u}) {
    EXPECT_NEAR(static_cast<double>(database->bytes_in({"a", "b"}, RangeDatabase::Measure::space)), 200'000, 30'000);
    EXPECT_NEAR(static_cast<double>(database->bytes_in({"b", "c"}, RangeDatabase::Measure::space)), 0, 30'000);
    EXPECT_NEAR(static_cast<double>(database->bytes_in({"c", "d"}, RangeDatabase::Measure::space)), 800'000, 30'000);
    EXPECT_EQ(database->backlog().level0_files, files);
    EXPECT_FALSE(database->backlog().delays_writes);
    ASSERT_TRUE(database->flush());
  }
}

}  // namespace
}  // namespace keel::test
