// Hosts whose ranges are in RocksDB.
#include <rocksdb/comparator.h>
#include <rocksdb/db.h>

#include <fstream>

#include "golden_data.hpp"
#include "keel/raft/random.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "real_ranges.hpp"
#include "stores/rocksdb/opened_into.hpp"

namespace keel::test {
namespace {

OpenRangeDatabase plain_rocksdb_ranges() { return rocksdb_ranges(); }

INSTANTIATE_TEST_SUITE_P(Rocksdb, RealRanges,
                         testing::Values(RealRangeSetup{plain_rocksdb_ranges, 1},
                                         RealRangeSetup{plain_rocksdb_ranges, 3}));

class RocksdbHosts : public RealRangesTest {
 protected:
  [[nodiscard]] std::filesystem::path database_of(std::uint64_t id) const {
    return folder_.path() / std::to_string(id) / "ranges";
  }
  // The name of the error, and its message.
  std::string refusal_of(std::uint64_t id) {
    const Result<Host> opened = open(id);
    return opened ? "none" : fmt::format("{}: {}", to_string(opened.error().code), opened.error().message);
  }
  [[nodiscard]] std::uint64_t table_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& file : std::filesystem::directory_iterator(database_of(1))) {
      std::error_code deleted;
      const std::uint64_t size = file.file_size(deleted);
      if (!deleted && file.path().extension() == ".sst") bytes += size;
    }
    return bytes;
  }
};
INSTANTIATE_TEST_SUITE_P(Rocksdb, RocksdbHosts, testing::Values(RealRangeSetup{plain_rocksdb_ranges, 1}));

// tests/golden/writers/ranges.cpp has written it.
TEST_P(RocksdbHosts, OpenRangesOfTheFirstFormat) {
  unpack_golden("host", "ranges", folder_.path());
  options_.hosts = {{1, "127.0.0.1:" + std::to_string(ports_.front().number())}};
  hosts_.push_back(open(1).value());
  EXPECT_EQ(read(group(1, 1), "a"), "2000");
  EXPECT_EQ(read(group(1, 1), "h"), "wrong_range");
  EXPECT_EQ(group(1, 1).status().get().value().timers, 1u);
  EXPECT_EQ(run(group(1, 2), "get i"), "unflushed");
  EXPECT_EQ(read(group(1, 2), "h"), "middle");
  EXPECT_EQ(read(group(1, 4), "x"), "last");
  ASSERT_TRUE(host(1).remove_group(4, patient).get());
  ASSERT_TRUE(host(1).import_group({.id = 5, .voters = {1}}, folder_.path() / "backup", {}, patient).get());
  EXPECT_EQ(read(group(1, 5), "x"), "last");
}

TEST_P(RocksdbHosts, RefuseADatabaseThatIsMissingOrNotTheirOwn) {
  using testing::ContainsRegex;
  found(2, {1, 2});
  ASSERT_EQ(run(group(1, 1), "add a"), "1");
  ASSERT_EQ(read(group(2, 1), "a"), "1");
  EXPECT_THAT(refusal_of(1), testing::Not("none"));
  ASSERT_TRUE(group(1, 1).split({.child = 2, .key = "m"}, patient).get());  // flushes on both hosts
  ASSERT_EQ(read(group(2, 2), "z"), "none");
  ASSERT_EQ(read(group(1, 2), "z"), "none");
  hosts_.clear();
  const std::filesystem::path own = folder_.path() / "own";
  std::filesystem::rename(database_of(1), own);
  EXPECT_THAT(refusal_of(1), ContainsRegex("^corrupt: .*1/ranges: .*database is missing"));
  EXPECT_FALSE(exists(database_of(1)));

  create_directory(database_of(1));
  EXPECT_THAT(refusal_of(1), ContainsRegex("^corrupt: .*1/ranges: .*database is missing"));
  std::ofstream(database_of(1) / "notes.txt") << "mine";
  EXPECT_THAT(refusal_of(1), ContainsRegex("^corrupt: .*1/ranges"));

  remove_all(database_of(1));
  copy(database_of(2), database_of(1));
  EXPECT_THAT(refusal_of(1), ContainsRegex("^corrupt: .*1/ranges: .*from another directory"));

  remove_all(database_of(1));
  rocksdb::Options creating;
  creating.create_if_missing = true;
  std::unique_ptr<rocksdb::DB> foreign;
  ASSERT_TRUE(rocksdb::DB::Open(creating, database_of(1), OpenedInto(foreign)).ok());
  ASSERT_TRUE(foreign->Put({}, "customer", "ann").ok());
  EXPECT_THAT(refusal_of(1), ContainsRegex("^locked: .*1/ranges"));
  foreign.reset();
  EXPECT_THAT(refusal_of(1), ContainsRegex("^invalid: .*1/ranges: .*another program"));

  remove_all(database_of(1));
  std::filesystem::rename(own, database_of(1));
  for (const std::uint64_t id : {1, 2})
    hosts_.push_back(open(id).value());
  EXPECT_EQ(read(group(1, 1), "a"), "1");
}

TEST_P(RocksdbHosts, RefuseAnotherOrderOfKeysAndStartOnceThatIsCorrected) {
  options_.hosts[1] = "127.0.0.1:" + std::to_string(ports_[0].number());
  options_.ranges->database =
      rocksdb_ranges([](rocksdb::Options& options) { options.comparator = rocksdb::ReverseBytewiseComparator(); });
  EXPECT_THAT(refusal_of(1), testing::ContainsRegex("^invalid: .*comparator"));
  options_.ranges->database = rocksdb_ranges([](rocksdb::Options&) { throw std::runtime_error("no such option"); });
  EXPECT_THAT(refusal_of(1), testing::HasSubstr("no such option"));
  options_.ranges->database = rocksdb_ranges();
  found(1);
  EXPECT_EQ(run(group(1, 1), "add a"), "1");
}

TEST_P(RocksdbHosts, FreeTheFilesOfARangeThatIsRemovedAndKeepThoseOfItsParent) {
  constexpr std::uint64_t half = 2u << 20;
  found(1);
  Random random(1);
  std::string value(32u << 10, ' ');
  for (std::uint64_t count = 0; count < 2 * half / value.size(); ++count) {
    std::ranges::generate(value, [&] { return static_cast<char>('!' + (random.next() % 90)); });
    ASSERT_EQ(run(group(1, 1), fmt::format("set {}{} {}", count % 2 == 0 ? 'z' : 'a', count, value)), "");
  }
  ASSERT_TRUE(group(1, 1).split({.child = 2, .key = "m"}, patient).get());
  ASSERT_GE(table_bytes(), half * 3 / 2);
  ASSERT_TRUE(host(1).remove_group(2, patient).get());
  EXPECT_TRUE(comes_true([&] { return table_bytes() < half * 5 / 4; })) << table_bytes();
  reopen_all();
  EXPECT_EQ(read(group(1, 1), "a127"), value);
  ASSERT_TRUE(host(1).remove_group(1, patient).get());
  EXPECT_TRUE(comes_true([&] { return table_bytes() < half / 8; })) << table_bytes();
}

}  // namespace
}  // namespace keel::test
