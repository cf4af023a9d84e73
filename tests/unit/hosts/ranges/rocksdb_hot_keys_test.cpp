// RocksDB's memtables remember where the hot keys are.
#include <map>

#include <gtest/gtest.h>

#include "keel/raft/random.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "stores/storage/database/range_database.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class RocksdbHotKeys : public testing::Test {
 protected:
  using Kind = RangeDatabase::Change::Kind;
  using Keys = std::map<std::string, std::string>;

  [[nodiscard]] Keys stored() const {
    Keys keys;
    EXPECT_TRUE(database_->scan(
        {"a", "z"}, [&](std::string_view key, std::string_view value) { return keys.emplace(key, value).second; }));
    return keys;
  }

  const TemporaryDirectory folder_;
  const std::shared_ptr<RangeDatabase> database_ =
      rocksdb_ranges()({folder_.path() / "ranges", true, 8u << 20}).value();
};

TEST_F(RocksdbHotKeys, KeepTheirLatestValuesAmongOtherKeysAndErasedSpans) {
  Random random(1);
  Keys expected;
  for (int step = 1; step <= 3000; ++step) {
    const std::string number = std::to_string(random.next() % 30);
    const std::string hot = RangeDatabase::hot_keys + number;
    const std::string other = (random.next() % 2 == 0 ? "k" : "v") + number;
    const std::string value = expected[hot] = expected[other] = std::to_string(step);
    RangeDatabase::Changes changes{{Kind::put, other, value}, {Kind::put, hot, value}};
    if (step % 50 == 0) {
      changes.push_back({Kind::erase_span, other, other + "5"});
      changes.push_back({Kind::erase, hot});
      expected.erase(expected.find(other), expected.lower_bound(other + "5"));
      expected.erase(hot);
    }
    ASSERT_TRUE(database_->write(changes));
    ASSERT_TRUE(step != 2000 || database_->flush());
    ASSERT_TRUE(step % 100 != 0 || stored() == expected) << step;
  }
}

TEST_F(RocksdbHotKeys, CannotBeginAnErasedSpan) {
  const std::string hot(1, RangeDatabase::hot_keys);
  const auto written = database_->write({{Kind::put, hot, "1"}, {Kind::erase_span, hot, "q"}});
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code, ErrorCode::corrupt);
  EXPECT_EQ(stored(), Keys());
}

}  // namespace
}  // namespace keel::test
