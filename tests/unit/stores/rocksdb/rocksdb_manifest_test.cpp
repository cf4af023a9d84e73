// A manifest whose end is torn opens. One that is damaged where it was synced does not.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "stores/storage/database/range_database.hpp"
#include "temporary_directory.hpp"
#include "unsynced_files.hpp"

namespace keel {
namespace {

class RocksdbManifest : public testing::Test {
 protected:
  void SetUp() override {
    const auto database = open().value();
    for (const char* const key : {"a", "b"}) {
      ASSERT_TRUE(database->write({{RangeDatabase::Change::Kind::put, key, "1"}}));
      ASSERT_TRUE(database->flush());
    }
  }
  [[nodiscard]] Result<std::shared_ptr<RangeDatabase>> open() const {
    const auto configure = [](rocksdb::Options& options) { options.env = test::UnsyncedFiles::env(); };
    return rocksdb_ranges(configure)({directory_, true, 8u << 20, 1u << 20});
  }
  [[nodiscard]] std::string manifest() const {
    std::string name;
    std::ifstream(directory_ / "CURRENT") >> name;
    return directory_ / name;
  }
  // The header of a record of 100 bytes, which are all lost.
  void tear_end() const {
    std::ofstream(manifest(), std::ios::app | std::ios::binary)
        << "abcd" << '\x64' << '\0' << '\x01' << std::string(100, '\0');
  }
  static void damage_end_of(const std::string& file) {
    std::fstream(file, std::ios::in | std::ios::out | std::ios::binary).seekp(-2, std::ios::end) << "??";
  }

  const test::TemporaryDirectory folder_;
  const std::filesystem::path directory_ = folder_.path() / "db";
};

TEST_F(RocksdbManifest, ATornEndIsDropped) {
  for (int start = 0; start < 4; ++start) {
    tear_end();
    const auto database = open();
    ASSERT_TRUE(database) << database.error().message;
    EXPECT_EQ((*database)->get("b"), "1");
  }
  const auto has_sizes = [](const auto& file) { return file.path().extension() == ".synced"; };
  EXPECT_LE(std::ranges::count_if(std::filesystem::directory_iterator(directory_), has_sizes), 2);
}

TEST_F(RocksdbManifest, DamageToItsLastSyncedRecordIsReported) {
  damage_end_of(manifest());
  const auto database = open();
  ASSERT_FALSE(database);
  EXPECT_EQ(database.error().code, ErrorCode::corrupt);
}

TEST_F(RocksdbManifest, NoFlippedBitOrLostEndOpensAnEarlierState) {
  const std::string file = manifest();
  std::string whole(std::filesystem::file_size(file), '\0');
  std::ifstream(file, std::ios::binary).read(whole.data(), std::ssize(whole));
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::vector<std::string> versions{whole.substr(0, at), whole.substr(0, at) + std::string(whole.size() - at, '\0')};
    for (int bit = 0; bit < 8; ++bit)
      versions.emplace_back(whole)[at] = static_cast<char>(whole[at] ^ 1 << bit);
    for (const std::string& damaged : versions) {
      if (damaged == whole) continue;
      std::ofstream(file, std::ios::binary) << damaged;
      const auto database = open();
      ASSERT_FALSE(database) << "byte " << at;
      ASSERT_EQ(database.error().code, ErrorCode::corrupt) << database.error().message;
    }
  }
  std::ofstream(file, std::ios::binary) << whole;
  EXPECT_EQ(open().value()->get("b"), "1");
}

// A file's key is in its record twice. With some of these lengths, too little of the first block is left for a header.
TEST_F(RocksdbManifest, OneOfSeveralBlocksOpensWhereverItsRecordsEnd) {
  for (std::size_t length = 15'900; length < 16'400; length += 3) {
    std::filesystem::remove_all(directory_);
    const std::string key(length, 'k');
    {
      const auto database = open().value();
      for (const std::string& each : {key, std::string("z")}) {
        ASSERT_TRUE(database->write({{RangeDatabase::Change::Kind::put, each, "1"}}));
        ASSERT_TRUE(database->flush());
      }
    }
    const auto database = open();
    ASSERT_TRUE(database) << length << ": " << database.error().message;
  }
}

TEST_F(RocksdbManifest, NothingIsDroppedOnTheWordOfDamagedSizes) {
  damage_end_of(manifest());
  damage_end_of(manifest() + ".synced");
  const auto database = open();
  ASSERT_FALSE(database);
  EXPECT_EQ(database.error().code, ErrorCode::corrupt);
}

TEST_F(RocksdbManifest, AWholeOneOpensWithOldOrDamagedOrMissingSizes) {
  std::filesystem::resize_file(manifest() + ".synced", 32);
  EXPECT_EQ(open().value()->get("b"), "1");
  std::ofstream(manifest() + ".synced", std::ios::app) << "900000000000100 000000000000100\n";
  EXPECT_EQ(open().value()->get("b"), "1");
  std::filesystem::remove(manifest() + ".synced");
  EXPECT_EQ(open().value()->get("b"), "1");
}

}  // namespace
}  // namespace keel
