// The database of the ranges on a disk that is nearly full.
#include <algorithm>
#include <filesystem>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "../../../process/small_volume.hpp"
#include "hosts/log/space_ledger.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "keel/sim/random.hpp"
#include "real_ranges.hpp"
#include "stores/storage/database/range_database.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

TEST(RocksdbRangeSpace, IsShortWhileTheDiskLacksTheReserve) {
  const TemporaryDirectory folder;
  const std::uint64_t whole_disk = std::filesystem::space(folder.path()).capacity;
  EXPECT_TRUE(rocksdb_ranges()({folder.path() / "a", true, 8u << 20, 1u << 20}).value()->has_space_to_flush());
  EXPECT_FALSE(rocksdb_ranges()({folder.path() / "b", true, 8u << 20, whole_disk}).value()->has_space_to_flush());
}

TEST(RocksdbRangeSpace, CountsAWriteAsUnflushedAtOnce) {
  const TemporaryDirectory folder;
  const auto database = rocksdb_ranges()({folder.path() / "a", true, 8u << 20, 1u << 20}).value();
  ASSERT_TRUE(database->write({{RangeDatabase::Change::Kind::put, "a", std::string(100'000, 'v')}}));
  EXPECT_GT(database->sizes().unflushed, 100'000u);
}

TEST(RocksdbRangeSpace, IsLeftForAFlushByDeletionsAndSnapshots) {
  constexpr std::uint64_t segment = 1u << 20;
  shared::SpaceLedger ledger(segment);
  ledger.set_floors({.segment = segment, .unflushed = 8 * segment});
  ledger.set_free_bytes(10 * segment);  // two of these segments may be allocated already
  EXPECT_FALSE(ledger.fits(SpaceUse::snapshot));
  EXPECT_FALSE(ledger.fits(SpaceUse::replicated_deletion));
  EXPECT_TRUE(ledger.fits(SpaceUse::vote));
}

// One host whose ranges have filled a file system of 48 MB, with values that RocksDB cannot compress.
class RealFullRanges : public RealRangesTest {
 protected:
  ~RealFullRanges() override {
    client_.reset();
    hosts_.clear();
  }
  void SetUp() override {
    if (!volume_.is_ready()) GTEST_SKIP() << "this process may not mount a file system";
    if (std::distance(std::filesystem::directory_iterator("/proc/self/task"), {}) > 1)
      GTEST_SKIP() << "RocksDB's threads from an earlier test would not see the file system";
    options_.ranges->split_bytes = 4u << 20;
    options_.log_bytes = 4u << 20;
    options_.log_levels = LogLevel::error;
    options_.log = [](const LogLine& line) { ADD_FAILURE() << line.text; };
    found(1);
    client_.emplace(connect());
    while (write(keys_) || keys_ < 250)
      ASSERT_LT(++keys_, 480);
  }
  static std::string key_of(int number) { return fmt::format("{:03}", number * 37 % 1000); }
  bool write(int number) {
    std::string value(100'000, ' ');
    std::ranges::generate(value, [this] { return static_cast<char>('!' + random_.below(90u)); });
    const std::string key = key_of(number);
    return client_->for_key(key)
        .submit("set " + key + " " + value, {.timeout = std::chrono::seconds(2)})
        .get()
        .has_value();
  }
  [[nodiscard]] std::uint64_t free_bytes() const { return std::filesystem::space(options_.directory).available; }

  const SmallVolume volume_{(folder_.path() / "1").string()};
  sim::Random random_{1};
  std::optional<Client> client_;
  int keys_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Rocksdb, RealFullRanges, testing::Values(RealRangeSetup{[] { return rocksdb_ranges(); }, 1}));

TEST_P(RealFullRanges, AreBackedUpAndFreedByARemoval) {
  const auto saved = group(1, 1).backup(folder_.path() / "backup", {.timeout = patient.timeout}).get();
  ASSERT_TRUE(saved) << saved.error().message;
  const GroupList all = host(1).groups().get().value();
  for (const GroupStatus& each : all.groups)
    ASSERT_TRUE(each.info.id == 1 || host(1).remove_group(each.info.id, patient).get());
  EXPECT_TRUE(comes_true([this] { return free_bytes() > 28'000'000; })) << free_bytes();
  EXPECT_TRUE(comes_true([this] { return write(0); }));
}

TEST_P(RealFullRanges, AreNotOpenedWithoutAFreeByteAndKeepTheirKeys) {
  client_.reset();
  host(1).close();
  volume_.take_all_bytes();
  options_.log_levels = LogLevel::off;
  EXPECT_FALSE(open(1));
  volume_.remove_others();
  reopen_all();
  EXPECT_EQ(read(group(1, 1), key_of(0)).size(), 100'000u);
}

TEST_P(RealFullRanges, AreFreedByDeletions) {
  for (int number = 0; number < keys_; number += 2)
    ASSERT_EQ(run(client_->for_key(key_of(number)), "del " + key_of(number)), "");
  for (int number = 0; number < keys_ / 4 * 3; number += 2)
    ASSERT_TRUE(comes_true([&] { return write(number); })) << number << ": " << free_bytes();
}

}  // namespace
}  // namespace keel::test
