// Older versions of RocksDB forget an iterator's error when it skips erased keys, or steps from one file to the next.
#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <fstream>
#include <set>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "stores/rocksdb/opened_into.hpp"
#include "stores/storage/database/range_database.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

void damage_without_parity(std::filesystem::path table, std::streamoff at) {
  std::fstream(table, std::ios::in | std::ios::out | std::ios::binary).seekp(at).put('!');
  remove(table.replace_extension(".parity"));
}

// An older file has the key "v2". A newer one erases it, and has many blocks with keys that begin with "v1". One of those
// blocks is damaged.
class RocksdbReadErrors : public testing::Test {
 protected:
  using Kind = RangeDatabase::Change::Kind;

  void SetUp() override {
    open();
    ASSERT_TRUE(database_->write({{Kind::put, "v2", "old"}, {Kind::put, "v3", "kept"}}));
    ASSERT_TRUE(database_->flush());
    RangeDatabase::Changes changes{{Kind::erase_span, "v2", "v3"}};
    for (int count = 0; count < 200; ++count)
      changes.push_back({Kind::put, fmt::format("v1{:03}", count), std::string(1000, 'x')});
    ASSERT_TRUE(database_->write(changes));
    database_.reset();
    for (const auto& file : std::filesystem::directory_iterator(folder_.path() / "ranges")) {
      if (file.path().extension() == ".sst" && file.file_size() > 200'000) damage_without_parity(file.path(), 100'000);
    }
    open();
  }
  void open() {
    const auto configure = [](rocksdb::Options& options) { options.compression = rocksdb::kNoCompression; };
    database_ = rocksdb_ranges(configure)({folder_.path() / "ranges", true, 8u << 20}).value();
  }
  static bool go_on(std::string_view /*key*/, std::string_view /*value*/) { return true; }

  const TemporaryDirectory folder_;
  std::shared_ptr<RangeDatabase> database_;
};

TEST_F(RocksdbReadErrors, EndAScanThatReachesUpToErasedKeys) {
  EXPECT_FALSE(database_->scan({"v1", "v2"}, go_on));
  EXPECT_FALSE(database_->view()->scan({"v1", "v2"}, go_on));
}

TEST_F(RocksdbReadErrors, EndAScanAcrossErasedKeys) {
  const auto scanned = database_->scan({"v", "w"}, go_on);
  ASSERT_FALSE(scanned);
  EXPECT_THAT(scanned.error().message, testing::HasSubstr("checksum"));
}

// One level has several files with the keys "d000" to "d299". The first block of its second file is damaged.
class RocksdbDamagedFile : public RocksdbReadErrors {
 protected:
  void SetUp() override {
    open_with_small_files();
    write_every(1);
    write_every(100);
    ASSERT_TRUE(compact());
    database_.reset();
    std::set<std::filesystem::path> files;
    for (const auto& file : std::filesystem::directory_iterator(folder_.path() / "ranges")) {
      if (file.path().extension() == ".sst") files.insert(file.path());
    }
    ASSERT_GE(files.size(), 3u);
    damage_without_parity(*std::next(files.begin()), 500);
    open_with_small_files();
  }
  void open_with_small_files() {
    const auto configure = [](rocksdb::Options& options) {
      options.compression = rocksdb::kNoCompression;
      options.target_file_size_base = 64u << 10;
    };
    database_ = rocksdb_ranges(configure)({folder_.path() / "ranges", true, 8u << 20}).value();
  }
  // A view of an earlier state keeps `reclaim` from deleting files, so that it only compacts.
  Result<std::vector<RangeDatabase::Span>> compact() {
    const auto view = database_->view();
    EXPECT_TRUE(database_->write({{Kind::put, "z", "later"}}));
    return database_->reclaim({{"d", "e"}}, true);
  }
  void write_every(int distance) {
    RangeDatabase::Changes changes;
    for (int count = 0; count < 300; count += distance)
      changes.push_back({Kind::put, fmt::format("d{:03}", count), std::string(1000, 'x')});
    ASSERT_TRUE(database_->write(changes));
    ASSERT_TRUE(database_->flush());
  }
};

TEST_F(RocksdbDamagedFile, EndsAScanWithAnError) {
  EXPECT_FALSE(database_->scan({"d", "e"}, go_on));
  EXPECT_FALSE(database_->view()->scan({"d", "e"}, go_on));
}

TEST_F(RocksdbDamagedFile, DoesNotDisturbAScanOfOtherFiles) {
  ASSERT_TRUE(
      database_->write({{Kind::erase_span, "d291", "d298"}, {Kind::put, "d295", "new"}, {Kind::erase, "d298"}}));
  std::string found;
  ASSERT_TRUE(database_->scan({"d290", "e"}, [&](std::string_view key, std::string_view value) {
    found += fmt::format("{}={} ", key, value.substr(0, 3));
    return true;
  }));
  EXPECT_EQ(found, "d290=xxx d295=new d299=xxx ");
}

TEST_F(RocksdbDamagedFile, EndsACompactionWithAnError) {
  write_every(100);
  const auto compacted = compact();
  ASSERT_FALSE(compacted);
  EXPECT_THAT(compacted.error().message, testing::HasSubstr("checksum"));
}

// Fails one read of a table.
class OneFailedRead final : public rocksdb::FileSystemWrapper {
 public:
  OneFailedRead() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

  [[nodiscard]] const char* Name() const override { return "OneFailedRead"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    auto status = FileSystemWrapper::NewRandomAccessFile(path, options, file, context);
    if (status.ok()) *file = std::make_unique<File>(std::move(*file), good_reads);
    return status;
  }

  std::atomic<int> good_reads = -1;  // before the one that fails

 private:
  struct File final : rocksdb::FSRandomAccessFileOwnerWrapper {
    File(std::unique_ptr<rocksdb::FSRandomAccessFile> inner, std::atomic<int>& reads)
        : FSRandomAccessFileOwnerWrapper(std::move(inner)), good_reads(reads) {}
    rocksdb::IOStatus Read(std::uint64_t offset, std::size_t bytes, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch, rocksdb::IODebugContext* context) const override {
      if (good_reads-- == 0) return rocksdb::IOStatus::IOError("the disk has failed once");
      return FSRandomAccessFileOwnerWrapper::Read(offset, bytes, options, result, scratch, context);
    }

    std::atomic<int>& good_reads;
  };
};

// The last level has "e", and the level above it has the files [a] [b] [c] [d, and the tombstone of "e"].
void write_two_levels(const std::filesystem::path& path) {
  rocksdb::Options options;
  options.create_if_missing = options.disable_auto_compactions = true;
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(rocksdb::DB::Open(options, path.string(), OpenedInto(db)).ok());
  for (const std::string key : {"e", "a", "b", "c", "d"}) {
    ASSERT_TRUE(db->Put({}, key, "").ok());
    ASSERT_TRUE(key != "d" || db->DeleteRange({}, db->DefaultColumnFamily(), "e", "f").ok());
    ASSERT_TRUE(db->Flush({}).ok());
    rocksdb::ColumnFamilyMetaData files;
    db->GetColumnFamilyMetaData(&files);
    ASSERT_TRUE(db->CompactFiles({}, {files.levels[0].files.at(0).name}, key == "e" ? 6 : 5).ok());
  }
}

TEST(RocksdbPassingReadError, BringsBackNoErasedKey) {
  const TemporaryDirectory folder;
  write_two_levels(folder.path() / "ranges");
  const auto files = std::make_shared<OneFailedRead>();
  const auto env = rocksdb::NewCompositeEnv(files);
  const auto configure = [&](rocksdb::Options& options) {
    options.env = env.get();
    options.level_compaction_dynamic_level_bytes = false;  // which would compact the upper level
  };
  const auto database = rocksdb_ranges(configure)({folder.path() / "ranges", true, 8u << 20}).value();
  for (int reads = 0; files->good_reads < 0; ++reads) {
    files->good_reads = reads;
    std::string found;
    const auto scanned =
        database->view()->scan({"a", "z"}, [&](std::string_view key, std::string_view) { return found += key, true; });
    EXPECT_TRUE(!scanned || found == "abcd") << found << " after " << reads << " reads";
  }
}

}  // namespace
}  // namespace keel::test
