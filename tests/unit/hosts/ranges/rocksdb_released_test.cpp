// Ranges that releases have stored (ranges_with_tails.cpp and merged_ranges.cpp in tests/golden/writers), opened by this build.
#include <atomic>

#include "golden_data.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "real_ranges.hpp"

namespace keel::test {
namespace {

class ReleasedRanges : public RealRangesTest {
 public:
  static OpenRangeDatabase database() { return rocksdb_ranges(); }

 protected:
  explicit ReleasedRanges(std::string_view release = "0.4.0", const std::string& archive = "ranges") {
    unpack_golden(release, archive, folder_.path());
    options_.hosts = {{1, "127.0.0.1:" + std::to_string(ports_.front().number())}};
  }

  // The bounds, all keys with their values, and the number of timers.
  std::string contents_of(std::uint64_t id) {
    const auto query = [](const RangeReader& reader) {
      std::string text = "[" + reader.range().begin + "," + reader.range().end + ")";
      for (const auto& [key, value] : reader.scan(reader.range().begin, "", 100))
        text += " " + key + "=" + value;
      return text;
    };
    const Group range = group(1, id);
    const std::string keys = range.read<RangeReader>(query, patient_read).get().value();
    return keys + ", timers: " + std::to_string(range.status().get().value().timers);
  }

  void open_and_expect_whole() {
    const auto executed = std::make_shared<std::atomic<int>>(0);
    options_.ranges->execute = [executed](RangeBatch& batch, const Command& command) {
      ++*executed;
      return execute_range_command(batch, command);
    };
    hosts_.push_back(open(1).value());
    EXPECT_EQ(contents_of(1), "[,g) a=2, timers: 2");
    EXPECT_EQ(contents_of(2), "[g,t) h=saved i=logged, timers: 0");
    EXPECT_EQ(contents_of(4), "[t,) x=imported z=1, timers: 1");
    EXPECT_EQ(executed->load(), 3) << "only the last command of each range is replayed";
    EXPECT_FALSE(host(1).group(3));
    EXPECT_EQ(run(group(1, 1), "cancel c"), "cancelled");
    EXPECT_EQ(run(group(1, 1), "cancel d"), "cancelled");
  }
  void import_and_expect_whole() {
    hosts_.push_back(open(1).value());
    ASSERT_TRUE(host(1).remove_group(4, patient).get());
    ASSERT_TRUE(host(1).import_group({.id = 5, .voters = {1}}, folder_.path() / "backup", {}, patient).get());
    EXPECT_EQ(contents_of(5), "[t,) x=imported, timers: 1");
  }
};

class ReleasedRangesOfLevel4 : public ReleasedRanges {
 protected:
  ReleasedRangesOfLevel4() : ReleasedRanges("0.5.0") {}
};

class ReleasedRangesOf060 : public ReleasedRanges {
 protected:
  ReleasedRangesOf060() : ReleasedRanges("0.6.0") {}
};

class ReleasedMerges : public ReleasedRanges {
 protected:
  explicit ReleasedMerges(std::string_view release = "0.5.0") : ReleasedRanges(release, "merges") {}

  std::uint64_t range_of(const std::string& key) { return host(1).find_range(key, patient).get().value().info.id; }
  void expect_ranges(const std::string& keys_of_first_merge) {
    EXPECT_EQ(contents_of(range_of("a")), "[,b) a=1, timers: 0");
    EXPECT_EQ(contents_of(range_of("b")), "[b,d) " + keys_of_first_merge + ", timers: 0");
    EXPECT_EQ(contents_of(range_of("d")), "[d,e) d=1, timers: 0");
    EXPECT_EQ(contents_of(range_of("e")), "[e,g) f=merged, timers: 0");
    EXPECT_EQ(contents_of(range_of("g")), "[g,) g=1, timers: 0");
    EXPECT_EQ(host(1).groups().get().value().in_cluster, 5u);
  }
  void open_and_expect_merges() {
    hosts_.push_back(open(1).value());
    // A host that starts lists the ranges of the catalogue's snapshot until it has replayed the log.
    ASSERT_TRUE(host(1).pause_placement(true, patient).get());
    expect_ranges("c=merged");
    EXPECT_EQ(run(group(1, range_of("b")), "add b"), "1");
    reopen_all();
    ASSERT_TRUE(host(1).pause_placement(false, patient).get());
    expect_ranges("b=1 c=merged");
  }
};

class ReleasedMergesOf060 : public ReleasedMerges {
 protected:
  ReleasedMergesOf060() : ReleasedMerges("0.6.0") {}
};

INSTANTIATE_TEST_SUITE_P(Rocksdb, ReleasedRanges, testing::Values(RealRangeSetup{ReleasedRanges::database, 1}));
INSTANTIATE_TEST_SUITE_P(Rocksdb, ReleasedRangesOfLevel4, testing::Values(RealRangeSetup{ReleasedRanges::database, 1}));
INSTANTIATE_TEST_SUITE_P(Rocksdb, ReleasedRangesOf060, testing::Values(RealRangeSetup{ReleasedRanges::database, 1}));
INSTANTIATE_TEST_SUITE_P(Rocksdb, ReleasedMerges, testing::Values(RealRangeSetup{ReleasedRanges::database, 1}));
INSTANTIATE_TEST_SUITE_P(Rocksdb, ReleasedMergesOf060, testing::Values(RealRangeSetup{ReleasedRanges::database, 1}));

TEST_P(ReleasedRanges, OpenWithTheirDatabaseAndTheirLog) { open_and_expect_whole(); }
TEST_P(ReleasedRanges, AreImportedFromTheirBackup) { import_and_expect_whole(); }
TEST_P(ReleasedRangesOfLevel4, OpenWithTheirDatabaseAndTheirLog) { open_and_expect_whole(); }
TEST_P(ReleasedRangesOfLevel4, AreImportedFromTheirBackup) { import_and_expect_whole(); }
TEST_P(ReleasedRangesOf060, OpenWithTheirDatabaseAndTheirLog) { open_and_expect_whole(); }
TEST_P(ReleasedRangesOf060, AreImportedFromTheirBackup) { import_and_expect_whole(); }
TEST_P(ReleasedMerges, OpenFromTheSnapshotAndTheLogOfTheCatalogue) { open_and_expect_merges(); }
TEST_P(ReleasedMergesOf060, OpenFromTheSnapshotAndTheLogOfTheCatalogue) { open_and_expect_merges(); }

}  // namespace
}  // namespace keel::test
