// Ranges that 0.4.0 has stored (tests/golden/writers/ranges_with_tails.cpp), opened by this build.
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
  ReleasedRanges() {
    unpack_golden("0.4.0", "ranges", folder_.path());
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
};
INSTANTIATE_TEST_SUITE_P(Rocksdb, ReleasedRanges, testing::Values(RealRangeSetup{ReleasedRanges::database, 1}));

TEST_P(ReleasedRanges, OpenWithTheirDatabaseAndTheirLog) {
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

TEST_P(ReleasedRanges, AreImportedFromTheirBackup) {
  hosts_.push_back(open(1).value());
  ASSERT_TRUE(host(1).remove_group(4, patient).get());
  ASSERT_TRUE(host(1).import_group({.id = 5, .voters = {1}}, folder_.path() / "backup", {}, patient).get());
  EXPECT_EQ(contents_of(5), "[t,) x=imported, timers: 1");
}

}  // namespace
}  // namespace keel::test
