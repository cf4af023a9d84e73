// What queries and `erase_range` need of RocksDB.
#include <rocksdb/options.h>

#include <fmt/format.h>

#include "batch_model.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

TEST(RocksdbReads, ErasedSpansAndPagesAgreeWithAMap) {
  const TemporaryDirectory folder;
  multi::RangeTable table(rocksdb_ranges()({folder.path() / "ranges", true, 8u << 20}).value());
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE(seed);
    BatchModel(table, seed).run(150);
  }
}

// Each file has a newer value of "k", and some files are not open.
TEST(RocksdbReads, FromTheCacheNeverGuess) {
  using Kind = RangeDatabase::Change::Kind;
  const TemporaryDirectory folder;
  const auto open = [&] {
    const auto few_files = [](rocksdb::Options& options) {
      options.max_open_files = 20;
      options.disable_auto_compactions = true;
    };
    return rocksdb_ranges(few_files)({folder.path() / "ranges", true, 8u << 20}).value();
  };
  auto database = open();
  for (int file = 0; file < 16; ++file) {
    const std::string name = fmt::format("k{:02}", file);
    ASSERT_TRUE(database->write({{Kind::put, name, name}, {Kind::put, fmt::format("k{:02}", file + 1), "old"}}));
    ASSERT_TRUE(database->flush());
  }
  database.reset();
  database = open();
  EXPECT_EQ(database->get_cached("k00"), std::nullopt);
  for (int file = 0; file < 16; ++file) {
    const std::string name = fmt::format("k{:02}", file);
    EXPECT_EQ(database->get_cached(name).value_or(name), name);
    EXPECT_EQ(database->view()->get(name).value(), name);
    EXPECT_EQ(database->view()->get_cached(name).value_or("unknown"), name);
  }
}

}  // namespace
}  // namespace keel::test
