// Older versions of RocksDB forget an iterator's error when it steps from one file to the next.
#include <rocksdb/db.h>

#include <fstream>

#include <gmock/gmock.h>

#include "script.hpp"
#include "stores/rocksdb/opened_into.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

// The store has 100 entries, and the family "a" has 100 keys.
class RocksdbStoreDamage : public testing::Test {
 protected:
  void SetUp() override {
    life_.emplace(directory_.path());
    for (int count = 100; count < 200; ++count)
      ASSERT_EQ(life_->run(fmt::format("fill a k{} 1000 {}", count, std::string(1000, ' '))), "");
  }
  // Compacts the family into one level of small files, and damages the first block of its third file.
  void reopen_with_damage_in(std::string_view family) {
    life_.reset();
    const std::string path = (directory_.path() / "db").string();
    rocksdb::Options options;
    options.env = test::UnsyncedFiles::env();
    options.compression = rocksdb::kNoCompression;
    options.target_file_size_base = 16u << 10;
    std::vector<rocksdb::ColumnFamilyDescriptor> families;
    for (const char* const name : {"default", "keel", "a", "b"})
      families.emplace_back(name, options);
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    std::unique_ptr<rocksdb::DB> db;
    ASSERT_TRUE(rocksdb::DB::Open(options, path, families, &handles, OpenedInto(db)).ok());
    rocksdb::ColumnFamilyMetaData files;
    for (rocksdb::ColumnFamilyHandle* const handle : handles) {
      rocksdb::CompactRangeOptions all;
      all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
      EXPECT_TRUE(db->CompactRange(all, handle, nullptr, nullptr).ok());
      if (handle->GetName() == family) db->GetColumnFamilyMetaData(handle, &files);
      db->DestroyColumnFamilyHandle(handle);
    }
    db.reset();
    const auto level = std::ranges::find_if(files.levels, [](const auto& each) { return each.files.size() > 3; });
    ASSERT_NE(level, files.levels.end());
    std::fstream(path + level->files[2].name, std::ios::in | std::ios::out | std::ios::binary).seekp(500) << "damage";
    life_.emplace(directory_.path());
  }

  const test::TemporaryDirectory directory_;
  std::optional<test::ScriptLife> life_;
};

TEST_F(RocksdbStoreDamage, FailsASnapshot) {
  reopen_with_damage_in("a");
  const auto snapshot = life_->snapshot();
  ASSERT_FALSE(snapshot) << snapshot->size() << " bytes";
  EXPECT_EQ(snapshot.error().code, ErrorCode::corrupt);
}

TEST_F(RocksdbStoreDamage, FailsADigest) {
  reopen_with_damage_in("a");
  EXPECT_FALSE(life_->await<StateDigest>([this](auto done) { life_->store.compute_digest(std::move(done)); }));
}

TEST_F(RocksdbStoreDamage, FailsTheScanOfAQuery) {
  reopen_with_damage_in("a");
  const auto reader = life_->store.reader();
  const std::size_t found = reader->scan("a", "", "", 1000).size();
  EXPECT_FALSE(reader->status()) << found << " keys";
}

TEST_F(RocksdbStoreDamage, StopsTheNodeInTheScanOfACommand) {
  reopen_with_damage_in("a");
  EXPECT_THAT(life_->run("scan a - - 1000"), testing::HasSubstr("checksum"));
}

TEST_F(RocksdbStoreDamage, IsNotTakenForTheEndOfTheLog) {
  reopen_with_damage_in("keel");
  ASSERT_FALSE(life_->found) << "the log ends at " << life_->found->last.value();
  EXPECT_EQ(life_->found.error().code, ErrorCode::corrupt);
}

}  // namespace
}  // namespace keel
