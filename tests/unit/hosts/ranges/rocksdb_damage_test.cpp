// Damage in a real RocksDB.
#include <rocksdb/table.h>

#include "bad_sector_files.hpp"
#include "rocksdb_upkeep.hpp"

namespace keel::multi::rocksdb_upkeep_test {
namespace {

// The table has keys, several blocks of records, a tombstone of a span, a filter, an index, properties and a footer.
TEST_F(RocksdbUpkeep, RestoresAFlippedBitAnywhereInATable) {
  open();
  ASSERT_TRUE(table_->claim(Incarnation(1)));
  load(1, 10);
  RangeDatabase::Changes changes{{Kind::erase_span, key(1, 9), key(1, 10)}};
  add_progress(changes, GroupId(1), {Index(7)}, {{"a", noise("a", 20'000)}, {"b", noise("b", 20'000)}});
  ASSERT_TRUE(table_->write(changes) && table_->flush(table_->writes()));
  const std::filesystem::path table = largest_table();
  const std::string whole = bytes_of_table(table);
  const auto step_from = [](std::size_t back) -> std::size_t { return back < 56 ? 3 : back < 2000 ? 67 : 9000; };
  std::set<std::size_t> unnoticed;
  for (std::size_t back = 1; back <= whole.size(); back += step_from(back)) {
    for (const bool restarts : {false, true}) {
      SCOPED_TRACE(fmt::format("{} bytes before the end, restart: {}", back, restarts));
      const std::size_t at = whole.size() - back;
      overwrite(table, at, {static_cast<char>(whole[at] ^ (1 << (back % 8)))});
      if (restarts) {
        ASSERT_NO_FATAL_FAILURE(open());
        ASSERT_EQ(table_->take_found(GroupId(1), Index(1)).value_or(StoredRange()).values.size(), 2u);
      }
      ASSERT_TRUE(scrub_all());
      ASSERT_EQ(keys_of(1), 9);
      ASSERT_EQ(table_->database().get(key(1, 1)), noise("1/1", 4000));
      if (bytes_of_table(table) == whole) {
        ASSERT_THAT(table_->database().take_restored(), testing::ElementsAre(testing::HasSubstr(table.string())));
      } else {
        unnoticed.insert(back);
        overwrite(table, at, {whole[at]});
      }
    }
  }
  // RocksDB silently does without a filter whose top-level index is damaged. That block is smaller than one step here.
  EXPECT_THAT(unnoticed, testing::AnyOf(testing::IsEmpty(), testing::ElementsAre(testing::Gt(1000u))));
}

TEST_F(RocksdbUpkeep, RestoresAZeroedBlockWithinTheReadThatMeetsIt) {
  fill(30);
  overwrite(largest_table(), 4096, std::string(4096, '\0'));
  EXPECT_EQ(table_->database().get(key(1, 1)), noise("1/1", 4000));
}

TEST_F(RocksdbUpkeep, ReloadsWhatIsTooMuchForParity) {
  fill(30);
  overwrite(largest_table(), 40'960, std::string(8192, '\0'));
  EXPECT_EQ(repair(30), std::set<std::uint64_t>{1});
}

class RocksdbBadSector : public RocksdbUpkeep {
 protected:
  void SetUp() override {
    configure_ = [this](rocksdb::Options& options) { options.env = env_.get(); };
    fill(30);
  }
  void TearDown() override {
    upkeep_.reset();
    table_.reset();
  }

  const std::shared_ptr<test::BadSectorFiles> files_ = std::make_shared<test::BadSectorFiles>();
  const std::unique_ptr<rocksdb::Env> env_ = rocksdb::NewCompositeEnv(files_);
};

TEST_F(RocksdbBadSector, IsRestoredAnywhereInATable) {
  ASSERT_TRUE(table_->write({{Kind::put, key(1, 0), "in a table of one sector"}}));
  ASSERT_TRUE(table_->flush(table_->writes()));
  // After the first restart, RocksDB compacts the oldest table in the background. So it comes first, and a link keeps it.
  const std::vector<std::filesystem::path> tables = tables_in(path_);
  for (const std::filesystem::path& table : std::set(tables.begin(), tables.end())) {
    const std::filesystem::path link = folder_.path() / table.filename();
    create_hard_link(table, link);
    const std::string whole = bytes_of_table(link);
    for (std::size_t at = 0; at < whole.size(); at += at + 80'000 < whole.size() ? 65'536 : 4096) {
      for (const bool restarts : {false, true}) {
        SCOPED_TRACE(fmt::format("byte {} of {}, restart: {}", at, whole.size(), restarts));
        files_->spoil(table, at);
        if (restarts) {
          ASSERT_NO_FATAL_FAILURE(open());
        }
        ASSERT_TRUE(scrub_all());
        ASSERT_EQ(files_->bad_sectors(), 0u);
        ASSERT_TRUE(bytes_of_table(link) == whole);
        ASSERT_THAT(table_->database().take_restored(), testing::SizeIs(1));
      }
    }
  }
}

TEST_F(RocksdbBadSector, BeyondParityCostsOneReload) {
  files_->spoil(largest_table(), 40'960);
  files_->spoil(largest_table(), 45'056);
  EXPECT_EQ(repair(30), std::set<std::uint64_t>{1});
}

TEST_F(RocksdbBadSector, InAFooterWithoutParityIsDamageAndNotALaterFormat) {
  const std::filesystem::path table = largest_table();
  upkeep_.reset();
  table_.reset();
  remove(parity_beside(table));
  files_->spoil(table, file_size(table) - 1);
  const auto opened = rocksdb_ranges(configure_)({path_, true, 64u << 20, 1u << 20});
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, ErrorCode::corrupt) << opened.error().message;
}

TEST_F(RocksdbBadSector, InTheLastSectorMayHaveLeftPaddingAtACrash) {
  const std::filesystem::path table = largest_table();
  const std::string whole = bytes_of_table(table);
  upkeep_.reset();
  table_.reset();
  resize_file(table, (whole.size() + 4095) / 4096 * 4096);
  ASSERT_NO_FATAL_FAILURE(open());
  EXPECT_TRUE(bytes_of_table(table) == whole);
  EXPECT_EQ(keys_of(1), 30);
}

TEST_F(RocksdbBadSector, OfALastCopyIsKeptAndGetsNoParity) {
  const std::filesystem::path table = largest_table();
  const std::string whole = bytes_of_table(table);
  remove(parity_beside(table));
  files_->spoil(table, 40'960);
  for (int run = 0; run < 70; ++run)
    ASSERT_TRUE(upkeep_->run(true));
  EXPECT_EQ(table_->damaged().size(), 1u);
  EXPECT_FALSE(exists(parity_beside(table)));
  files_->heal();
  for (int run = 0; run < 70; ++run)
    ASSERT_TRUE(upkeep_->run(true));
  EXPECT_TRUE(table_->damaged().empty());
  EXPECT_TRUE(bytes_of_table(table) == whole);
}

TEST_F(RocksdbBadSector, IsNotAssumedWhenAllReadsFailOrOnlyOne) {
  files_->fail_reads(1);
  EXPECT_EQ(table_->database().get(key(1, 1)), noise("1/1", 4000));
  files_->fail_reads(1'000'000);
  EXPECT_TRUE(scrub_all());
  const auto read = table_->database().get(key(2, 20));
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, ErrorCode::io);
  files_->heal();
  EXPECT_THAT(table_->database().watch_damage(), testing::IsEmpty());
  EXPECT_THAT(table_->database().take_restored(), testing::IsEmpty());
  EXPECT_EQ(keys_of(2), 30);
}

// The disk fails at each read of the scan in turn.
TEST_F(RocksdbBadSector, DoesNotHideAKeyAmongErasedOnes) {
  ASSERT_TRUE(table_->write({{Kind::erase_span, key(1, 0), key(3, 30)}}));
  ASSERT_TRUE(table_->flush(table_->writes()));
  const RangeDatabase::Span all{stored_key(RangeTag::data, 1), key(3, 30)};
  ASSERT_TRUE(table_->write({{Kind::put, key(2, 20), noise("late", 20'000)}}));
  for (int reads = 0; reads < 60; ++reads) {
    open();
    files_->fail_reads(1'000'000, reads);
    int keys = 0;
    const auto scanned = table_->database().scan(all, [&](std::string_view, std::string_view) { return ++keys, true; });
    files_->heal();
    EXPECT_TRUE(scanned ? keys == 1 : reads < 59) << reads;
  }
}

TEST_F(RocksdbUpkeep, KeepsOneParityFileForEachTable) {
  fill(30);
  const std::filesystem::path table = largest_table();
  rename(parity_beside(table), path_ / "999999.parity");
  ASSERT_TRUE(scrub_all());
  EXPECT_TRUE(exists(parity_beside(table)));
  EXPECT_FALSE(exists(path_ / "999999.parity"));
  load(1, 30);
  ASSERT_TRUE(compact());
  open();
  EXPECT_FALSE(exists(parity_beside(table)));
}

TEST_F(RocksdbUpkeep, ReloadsOnlyTheReplicasWithDamagedBlocksInLevel0) {
  fill(30);
  for (const char* const marker : {"1/10", "1/20", "3/29"})
    flip_bit(path_, marker);
  EXPECT_EQ(repair(30), (std::set<std::uint64_t>{1, 3}));
}

TEST_F(RocksdbUpkeep, BlanksBlocksWithEachKindOfChecksum) {
  for (const auto kind : {rocksdb::kCRC32c, rocksdb::kxxHash, rocksdb::kxxHash64, rocksdb::kXXH3}) {
    configure_ = [kind](rocksdb::Options& options) {
      options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()->checksum = kind;
    };
    fill(30);
    flip_bit(path_, fmt::format("{}/15", spaces_.at(2).value()));
    EXPECT_EQ(repair(30), std::set<std::uint64_t>{2}) << int{kind};
  }
}

TEST_F(RocksdbUpkeep, OpensBesideADamagedFirstKey) {
  fill(30);
  ASSERT_TRUE(compact());
  flip_bit(path_, "1/0");
  open();
  EXPECT_EQ(repair(30), std::set<std::uint64_t>{1});
}

TEST_F(RocksdbUpkeep, ScansTheKeysBelowADamagedTable) {
  fill(30);
  load(3, 30);
  ASSERT_TRUE(table_->flush(table_->writes()));
  ASSERT_TRUE(compact());
  ASSERT_TRUE(table_->write({{Kind::put, key(3, 0), noise("late", 4000)}}));
  open();
  flip_bit(path_, "late");
  open();
  EXPECT_EQ(keys_of(1), 30);
  EXPECT_EQ(repair(30), std::set<std::uint64_t>{3});
}

TEST_F(RocksdbUpkeep, TakesWritesAfterACompactionHasMetDamage) {
  fill(30);
  flip_bit(path_, "2/15");
  upkeep_.emplace(table_, 0);
  load(1, 30);
  EXPECT_FALSE(compact());
  EXPECT_EQ(repair(30), std::set<std::uint64_t>{2});
}

TEST_F(RocksdbUpkeep, DiscardsNoBlockThatIsKept) {
  fill(30);
  flip_bit(path_, "2/15");
  ASSERT_EQ(keys_of(2), -1);
  const std::uint64_t file = table_->database().watch_damage().at(0).file;
  EXPECT_FALSE(table_->database().discard_damage(file, {span_of(RangeTag::data, 2)}));
  open();
  EXPECT_EQ(keys_of(2), -1);
}

TEST_F(RocksdbUpkeep, DeletesATableThatCannotBeOpened) {
  fill(300);
  ASSERT_TRUE(compact() && compact());  // the first only moves the table
  for (const int number : {0, 1}) {     // RocksDB opens these two tables first
    ASSERT_TRUE(table_->write({{Kind::put, key(1, number), ""}}));
    ASSERT_TRUE(table_->flush(table_->writes()));
  }
  flip_bit(path_, "2/150", true);
  open();
  EXPECT_EQ(repair(300), std::set<std::uint64_t>{2});
}

using RocksdbHostDamage = test::RealRangesTest;
INSTANTIATE_TEST_SUITE_P(Rocksdb, RocksdbHostDamage,
                         testing::Values(test::RealRangeSetup{[] { return rocksdb_ranges(); }, 1}));

TEST_P(RocksdbHostDamage, ReloadsARangeThatIsDamagedOnTwoHosts) {
  found(3, {1, 2, 3});
  for (const std::string key : {"a", "b"})
    ASSERT_EQ(run(group(1, 1), "set " + key + " " + noise(key, 20'000)), "");
  for (std::uint64_t id = 1; id <= 3; ++id)
    ASSERT_EQ(read(group(id, 1), "b"), noise("b", 20'000));
  for (Host& each : hosts_)
    each.close();
  flip_bit(folder_.path() / "1" / "ranges", "a");
  flip_bit(folder_.path() / "2" / "ranges", "b");
  reopen_all();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    for (const std::string key : {"a", "b"})
      EXPECT_TRUE(comes_true([&] { return read(group(id, 1), key) == noise(key, 20'000); })) << id << key;
  }
}

}  // namespace
}  // namespace keel::multi::rocksdb_upkeep_test
