// No option of RocksDB changes what a command reads, what a snapshot has, or what a restart finds.
#include <rocksdb/comparator.h>
#include <rocksdb/db.h>
#include <rocksdb/sst_file_manager.h>

#include <set>

#include <gmock/gmock.h>

#include "crash_files.hpp"
#include "option_samples.hpp"
#include "stores/rocksdb/opened_into.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using test::ScriptLife;
using testing::HasSubstr;

class RocksdbOption : public testing::TestWithParam<test::OptionSample> {};

TEST_P(RocksdbOption, ShowsNowhere) {
  const test::TemporaryDirectory directory;
  std::optional<ScriptLife> life;
  const auto restart = [&] {
    life.reset();
    life.emplace(directory.path(), std::vector<std::string>{"a"}, [](rocksdb::Options& options) {
      test::CrashFiles::use(options);
      GetParam().configure(options);
    });
    if (!life->found) throw std::runtime_error(life->found.error().message);
  };
  restart();
  life->run("put a k 1 put a key1 1 put a long-key-1 1");
  test::CrashFiles::get().crash_at(1);
  life.reset();
  test::CrashFiles::get().restart(test::Unsynced::kept);
  for (const std::uint64_t last : {1u, 2u, 3u, 4u}) {  // enough files for a compaction
    restart();
    ASSERT_EQ(life->found->last, Index(last));
    life->run(fmt::format("put a z {}", last));
  }
  EXPECT_EQ(life->run("get a k scan a ka - 9"), "k=1,key1=1,long-key-1=1,z=4,");

  const SnapshotBytes bytes = life->whole_snapshot();
  const auto reader = life->store.reader();
  life->run("put a z 5 put a new 5");
  EXPECT_EQ(reader->get("a", "z"), "4");
  ASSERT_TRUE(life->restore(bytes, Index(6)));
  EXPECT_EQ(life->keys_of("a"), "k=1,key1=1,long-key-1=1,z=4,");
}

INSTANTIATE_TEST_SUITE_P(Each, RocksdbOption, testing::ValuesIn(test::option_samples()),
                         [](const auto& sample) { return sample.param.name; });

class RocksdbOptionsTest : public testing::Test {
 protected:
  Result<Recovered>& start(const test::Configure& configure = {}) {
    life_.reset();
    return life_.emplace(path(), std::vector<std::string>{"a"}, configure).found;
  }
  void stop() { life_.reset(); }
  void kill() {
    test::CrashFiles::get().crash_at(1);
    stop();
    test::CrashFiles::get().restart(test::Unsynced::kept);
  }
  ScriptLife& life() { return *life_; }
  [[nodiscard]] const std::filesystem::path& path() const { return directory_.path(); }

  // Rewrites the closed database with these options, as 0.2.0 would have written it.
  void rewrite_with(const test::Configure& configure) {
    rocksdb::Options options;
    const std::shared_ptr<rocksdb::TableFactory> blocks = options.table_factory;
    options.env = test::UnsyncedFiles::env();
    configure(options);
    options.table_factory.reset(rocksdb::NewAdaptiveTableFactory(options.table_factory, blocks));
    std::unique_ptr<rocksdb::DB> db;
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    const auto opened = rocksdb::DB::Open(
        options, path() / "db", {{"default", options}, {"keel", options}, {"a", options}}, &handles, OpenedInto(db));
    ASSERT_TRUE(opened.ok()) << opened.ToString();
    rocksdb::CompactRangeOptions all;
    all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    for (rocksdb::ColumnFamilyHandle* const handle : handles) {
      EXPECT_TRUE(db->CompactRange(all, handle, nullptr, nullptr).ok());
      db->DestroyColumnFamilyHandle(handle);
    }
  }

 private:
  test::TemporaryDirectory directory_;
  std::optional<ScriptLife> life_;
};

TEST_F(RocksdbOptionsTest, OpensFilesThatWereWrittenWithOptionsThatAreIgnoredNow) {
  for (const test::OptionSample& sample : test::option_samples()) {
    if (!std::set<std::string_view>{"PrefixBloom", "HashIndex", "PlainTable", "StatsOnDisk"}.contains(sample.name))
      continue;
    SCOPED_TRACE(sample.name);
    std::filesystem::remove_all(path() / "db");
    ASSERT_TRUE(start());
    life().run("put a kaa 1 put a key1 2 put a long-key-1 3");
    stop();
    rewrite_with(sample.configure);
    const auto& found = start(sample.configure);
    ASSERT_TRUE(found) << found.error().message;
    EXPECT_EQ(found->last, Index(1));
    EXPECT_EQ(life().run("get a kaa scan a kb - 9"), "kaa=1,key1=2,long-key-1=3,");
    stop();
  }
}

TEST_F(RocksdbOptionsTest, RefusesAComparatorThatCannotOrderTheLog) {
  const auto& found =
      start([](rocksdb::Options& options) { options.comparator = rocksdb::ReverseBytewiseComparator(); });
  ASSERT_FALSE(found);
  EXPECT_EQ(found.error().code, ErrorCode::invalid);
  EXPECT_THAT(found.error().message, HasSubstr("encode the order in your keys"));
  EXPECT_FALSE(std::filesystem::exists(path() / "db"));
}

struct ShorterFirst final : rocksdb::Comparator {
  [[nodiscard]] int Compare(const rocksdb::Slice& a, const rocksdb::Slice& b) const override {
    if (a.size() == b.size()) return a.compare(b);
    return a.size() < b.size() ? -1 : 1;
  }
  void FindShortestSeparator(std::string*, const rocksdb::Slice&) const override {}
  void FindShortSuccessor(std::string*) const override {}
  [[nodiscard]] const char* Name() const override { return "ShorterFirst"; }
};

TEST_F(RocksdbOptionsTest, AnotherComparatorKeepsWorkingAndShowsInTheDigest) {
  static const ShorterFirst order;
  const auto configure = [](rocksdb::Options& options) { options.comparator = &order; };
  ASSERT_TRUE(start(configure));
  life().run("put a 10 x put a 9 y");
  const DurableMachine::Values values{{"1.0", "short"}, {"1000.1000", "long"}};
  ASSERT_TRUE(life().await<Replies>([&](auto done) {
    life().store.apply_with({}, Index(1), [&](auto&) { return DurableMachine::Values(values); }, std::move(done));
  }));
  ASSERT_EQ(start(configure).value().last, Index(1));
  EXPECT_EQ(life().store.values().value(), values);
  EXPECT_EQ(life().keys_of("a"), "9=y,10=x,");

  const test::TemporaryDirectory elsewhere;
  ScriptLife other(elsewhere.path());
  other.run("put a 10 x put a 9 y");
  EXPECT_NE(other.digest(), life().digest());
}

TEST_F(RocksdbOptionsTest, DoesNotStartWithoutItsWriteAheadLog) {
  const auto in = [this](const char* name) {
    return [wal = path() / name](rocksdb::Options& options) {
      test::CrashFiles::use(options);
      options.wal_dir = wal;
    };
  };
  ASSERT_TRUE(start(in("first")));
  life().run("put a k 1");
  kill();
  EXPECT_THAT(start(in("second")).error().message, HasSubstr("set wal_dir as before"));
  EXPECT_THAT(start().error().message, HasSubstr("set wal_dir as before"));
  std::filesystem::rename(path() / "first", path() / "second");
  EXPECT_EQ(start(in("first")).error().code, ErrorCode::corrupt);
  EXPECT_EQ(start(in("second")).value().last, Index(1));
  life().run("put a k 2");
  EXPECT_EQ(start().value().last, Index(2)) << "after a clean stop, the directory may change";
}

TEST_F(RocksdbOptionsTest, AtTheLimitOfItsFileManagerItSaysWhatToDo) {
  ASSERT_TRUE(start([](rocksdb::Options& options) {
    options.write_buffer_size = 64 << 10;
    options.sst_file_manager.reset(rocksdb::NewSstFileManager(options.env));
    options.sst_file_manager->SetMaxAllowedSpaceUsage(100'000);
  }));
  for (int i = 0; i < 100 && !life().error; ++i)
    life().run(fmt::format("fill a {} 50000", i));
  ASSERT_TRUE(life().error);
  EXPECT_EQ(life().error->code, ErrorCode::overloaded);
  EXPECT_THAT(life().error->message, HasSubstr("raise it and start again"));
  EXPECT_TRUE(start());
}

}  // namespace
}  // namespace keel
