// Damage and erased keys in a real RocksDB.
#include <rocksdb/options.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/table.h>

#include <fstream>
#include <set>
#include <sstream>

#include "bad_sector_files.hpp"
#include "hosts/ranges/range_access.hpp"
#include "hosts/ranges/range_snapshot.hpp"
#include "hosts/ranges/range_upkeep.hpp"
#include "keel/raft/random.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "real_ranges.hpp"
#include "stores/rocksdb/empty_spans.hpp"

namespace keel::multi::rocksdb_upkeep_test {
namespace {

using Kind = RangeDatabase::Change::Kind;

// It does not compress, and begins with the marker.
std::string noise(const std::string& marker, std::size_t bytes) {
  Random random(std::hash<std::string>()(marker));
  std::string value(bytes, ' ');
  std::ranges::generate(value, [&] { return static_cast<char>('!' + (random.next() % 90)); });
  return "<" + marker + ">" + value;
}

std::vector<std::filesystem::path> tables_in(const std::filesystem::path& database) {
  std::vector<std::filesystem::path> tables;
  for (const auto& file : std::filesystem::directory_iterator(database)) {
    if (file.path().extension() == ".sst") tables.push_back(file.path());
  }
  return tables;
}

std::uint64_t bytes_of_tables(const std::filesystem::path& database) {
  std::uint64_t bytes = 0;
  for (const auto& table : tables_in(database)) {
    std::error_code deleted;
    const std::uint64_t size = file_size(table, deleted);
    if (!deleted) bytes += size;
  }
  return bytes;
}

std::filesystem::path parity_beside(std::filesystem::path table) { return table.replace_extension(".parity"); }

std::string bytes_of_table(const std::filesystem::path& table) {
  std::ostringstream bytes;
  bytes << std::ifstream(table, std::ios::binary).rdbuf();
  return bytes.str();
}

void overwrite(const std::filesystem::path& table, std::size_t at, const std::string& bytes) {
  std::fstream(table, std::ios::in | std::ios::out | std::ios::binary).seekp(static_cast<std::streamoff>(at)) << bytes;
}

// Flips a bit in the value that `noise` has made for the marker, or else in the last byte of its table. The table loses
// its parity, so that the damage stays.
void flip_bit(const std::filesystem::path& database, const std::string& marker, bool is_in_footer = false) {
  const std::string part = noise(marker, 100).substr(50);
  for (const auto& table : tables_in(database)) {
    const std::string bytes = bytes_of_table(table);
    if (!bytes.contains(part)) continue;
    const std::size_t at = is_in_footer ? bytes.size() - 1 : bytes.find(part);
    overwrite(table, at, {static_cast<char>(bytes[at] ^ 1)});
    remove(parity_beside(table));
    return;
  }
  FAIL() << "no table has " << marker;
}

// Groups 1 to 3 each have a space with that number.
class RocksdbUpkeep : public testing::Test {
 protected:
  void open() {
    upkeep_.reset();
    table_.reset();
    table_ = std::make_shared<RangeTable>(rocksdb_ranges(configure_)({path_, true, 64u << 20, 1u << 20}).value());
    const auto loaded = table_->load();
    ASSERT_TRUE(loaded) << loaded.error().message;
    upkeep_.emplace(table_, 64u << 20);
  }
  void fill(int keys, std::size_t bytes = 4000) {
    open();
    ASSERT_TRUE(table_->claim(Incarnation(1)));
    for (std::uint64_t group = 1; group <= 3; ++group)
      load(group, keys, bytes);
    ASSERT_TRUE(table_->flush(table_->writes()));
  }
  void load(std::uint64_t group, int keys, std::size_t bytes = 4000) {
    const KeySpace space = spaces_[group] = table_->new_space();
    RangeDatabase::Changes changes;
    for (int number = 0; number < keys; ++number)
      changes.push_back({Kind::put, key(group, number), noise(fmt::format("{}/{}", space.value(), number), bytes)});
    ASSERT_TRUE(table_->write(GroupId(group), {Index(1), space, {}}, changes));
  }
  std::string key(std::uint64_t group, int number) {
    return stored_key(RangeTag::data, spaces_.at(group).value(), fmt::format("{:06}", number));
  }
  // -1 after an error.
  int keys_of(std::uint64_t group) {
    int keys = 0;
    const auto count = [&](std::string_view, std::string_view) { return ++keys, true; };
    return (*table_->view())->scan(span_of(RangeTag::data, spaces_.at(group).value()), count) ? keys : -1;
  }
  bool compact() { return table_->database().compact_span({"", "z"}).value_or(false); }
  // Reloads the replicas that are damaged, and returns them.
  std::set<std::uint64_t> repair(int keys) {
    EXPECT_TRUE(upkeep_->run(false));
    std::set<std::uint64_t> reloaded;
    for (const auto& [group, damage] : table_->damaged()) {
      EXPECT_EQ(keys_of(group.value()), -1);
      load(*reloaded.insert(group.value()).first, keys);
    }
    EXPECT_TRUE(upkeep_->run(false));
    EXPECT_TRUE(table_->database().watch_damage().empty());
    EXPECT_TRUE(compact());
    open();
    for (std::uint64_t group = 1; group <= 3; ++group)
      EXPECT_EQ(keys_of(group), keys) << group;
    return reloaded;
  }
  std::filesystem::path largest_table() {
    return std::ranges::max(tables_in(path_), {}, [](const std::filesystem::path& table) { return file_size(table); });
  }
  bool scrub_all() { return upkeep_.emplace(table_, 64u << 20).run(false).has_value(); }

  const test::TemporaryDirectory folder_;
  const std::filesystem::path path_ = folder_.path() / "ranges";
  std::function<void(rocksdb::Options&)> configure_;
  std::map<std::uint64_t, KeySpace> spaces_;
  std::shared_ptr<RangeTable> table_;
  std::optional<RangeUpkeep> upkeep_;
};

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
  ASSERT_TRUE(table_->write({{Kind::put, key(1, 0), "in a table of one sector"}}) && table_->flush(table_->writes()));
  for (const std::filesystem::path& table : tables_in(path_)) {
    const std::string whole = bytes_of_table(table);
    for (std::size_t at = 0; at < whole.size(); at += at + 80'000 < whole.size() ? 65'536 : 4096) {
      for (const bool restarts : {false, true}) {
        SCOPED_TRACE(fmt::format("byte {} of {}, restart: {}", at, whole.size(), restarts));
        files_->spoil(table, at);
        if (restarts) {
          ASSERT_NO_FATAL_FAILURE(open());
        }
        ASSERT_TRUE(scrub_all());
        ASSERT_EQ(files_->bad_sectors(), 0u);
        ASSERT_TRUE(bytes_of_table(table) == whole);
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
  ASSERT_TRUE(table_->write({{Kind::erase_span, key(1, 0), key(3, 30)}}) && table_->flush(table_->writes()));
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

TEST_F(RocksdbUpkeep, FreesTheSpaceOfSmallKeysAndSpans) {
  fill(1000, 1000);
  RangeDatabase::Changes changes{{Kind::erase_span, key(1, 0), key(1, 1000)}};
  for (int number = 0; number < 2000; ++number)
    changes.push_back({Kind::erase, key(2 + static_cast<std::uint64_t>(number % 2), number / 2)});
  ASSERT_TRUE(table_->write(changes));
  table_->erased().note(GroupId(1), changes);
  upkeep_.emplace(table_, 0);
  EXPECT_EQ(upkeep_->run(true), ErasedKeys::Progress::done);
  EXPECT_LT(bytes_of_tables(path_), 20'000u);
}

TEST_F(RocksdbUpkeep, FreesTheSpaceOfKeysThatWereErasedBeforeARestart) {
  fill(300);
  EXPECT_EQ(upkeep_->run(true), ErasedKeys::Progress::nothing_due);
  ASSERT_TRUE(table_->write({{Kind::erase_span, key(1, 0), key(3, 300)}}));
  open();
  EXPECT_EQ(upkeep_->run(true), ErasedKeys::Progress::done);
  EXPECT_LT(bytes_of_tables(path_), 20'000u);
}

TEST_F(RocksdbUpkeep, FindsTheFirstJobOfAQueueWithoutSteppingOverAllEarlierOnes) {
  fill(3000, 10);
  const rocksdb::PerfContext& counters = *rocksdb::get_perf_context();
  std::uint64_t most = 0;
  for (int number = 0; number < 3000; ++number) {
    const std::uint64_t before = counters.internal_delete_skipped_count;
    std::string first;
    const auto take = [&](std::string_view found, std::string_view) { return first = found, false; };
    ASSERT_TRUE(table_->database().scan(span_of(RangeTag::data, 2), take));
    most = std::max(most, counters.internal_delete_skipped_count - before);
    ASSERT_EQ(first, key(2, number));
    ASSERT_TRUE(table_->write({{Kind::erase, first}}));
  }
  EXPECT_THAT(most, testing::AllOf(testing::Gt(0u), testing::Lt(100u)));
}

TEST_F(RocksdbUpkeep, AQueueThatErasesSpansLeavesFewTombstonesOfSpans) {
  fill(600, 10);
  const KeyRange all;
  int spans = 0;
  for (int number = 0; number <= 100; ++number) {
    RangeAccess access(*table_, spaces_.at(2), all);
    ASSERT_EQ(access.scan("", "", 1).size(), 1u);
    access.erase_range("", fmt::format("{:06}", number == 99 ? 500 : number + 1));
    access.end_command(true);
    RangeDatabase::Changes changes;
    access.take_writes(changes);
    spans += static_cast<int>(std::ranges::count(changes, Kind::erase_span, &RangeDatabase::Change::kind));
    ASSERT_TRUE(table_->write(changes));
  }
  EXPECT_EQ(spans, 1);
  EXPECT_EQ(keys_of(2), 100);
}

TEST_F(RocksdbUpkeep, ScansSkipAnErasedSpanWithoutALookupForEachKey) {
  fill(3000, 10);
  const auto before = table_->view();
  ASSERT_TRUE(table_->write({{Kind::erase_span, key(2, 1), key(2, 2999)}, {Kind::put, key(2, 2990), ""}}));
  const auto after = table_->view();
  const auto count = [](const RangeTable::View& view, RangeDatabase::Order order) {
    int keys = 0;
    EXPECT_TRUE((*view)->read(span_of(RangeTag::data, 2), order,
                              [&](std::string_view, std::string_view) { return ++keys, true; }));
    return keys;
  };
  const rocksdb::PerfContext& counters = *rocksdb::get_perf_context();
  rocksdb::SetPerfLevel(rocksdb::kEnableTime);  // the database turns off only the usual level
  for (const auto order : {RangeDatabase::Order::ascending, RangeDatabase::Order::descending}) {
    const std::uint64_t lookups = counters.get_from_memtable_count;
    EXPECT_EQ(count(after, order), 3);
    EXPECT_LT(counters.get_from_memtable_count - lookups, 20u);
    EXPECT_EQ(count(before, order), 3000);
  }
  rocksdb::SetPerfLevel(rocksdb::kEnableCount);
}

// Counts the work of scans across an erased span.
class RocksdbErasedSpan : public RocksdbUpkeep {
 protected:
  void SetUp() override {
    fill(3000, 10);
    rocksdb::SetPerfLevel(rocksdb::kEnableTime);  // the database turns off only the usual level
  }
  void TearDown() override { rocksdb::SetPerfLevel(rocksdb::kEnableCount); }

  void expect_cheap_scans(int keys, std::uint64_t lookups_per_key) {
    const rocksdb::PerfContext& counters = *rocksdb::get_perf_context();
    for (const auto order : {RangeDatabase::Order::ascending, RangeDatabase::Order::descending}) {
      rocksdb::get_perf_context()->Reset();
      int found = 0;
      const auto count = [&](std::string_view, std::string_view) { return ++found, true; };
      EXPECT_TRUE((*table_->view())->read(span_of(RangeTag::data, 2), order, count));
      EXPECT_EQ(found, keys);
      EXPECT_LE(counters.get_from_memtable_count, lookups_per_key * static_cast<std::uint64_t>(keys + 1));
      EXPECT_LT(counters.next_on_memtable_count + counters.prev_on_memtable_count, 1000u);
    }
  }
};

TEST_F(RocksdbErasedSpan, IsSkippedOnBothSidesOfPutsEvenInMemory) {
  RangeDatabase::Changes again;
  for (int number = 0; number < 3000; ++number)
    again.push_back({Kind::put, key(2, number), ""});
  ASSERT_TRUE(table_->write(again));
  ASSERT_TRUE(table_->write({{Kind::erase_span, key(2, 0), key(2, 3000)}, {Kind::put, key(2, 1500), ""}}));
  expect_cheap_scans(1, 1);
  for (int number = 0; number < 40; ++number)
    ASSERT_TRUE(table_->write({{Kind::put, key(2, number), ""}}));
  expect_cheap_scans(41, 1);
}

TEST_F(RocksdbErasedSpan, IsSkippedAfterARestart) {
  ASSERT_TRUE(table_->write({{Kind::erase_span, key(2, 0), key(2, 3000)}}));
  open();
  expect_cheap_scans(0, 4);
  ASSERT_TRUE(table_->write({{Kind::put, key(2, 0), ""}, {Kind::put, key(2, 1500), ""}}));
  expect_cheap_scans(2, 4);
  open();
  expect_cheap_scans(2, 4);
}

TEST_F(RocksdbUpkeep, ScansAgreeWithAModelAmongManyTombstones) {
  fill(0);
  Random random(1);
  const auto any = [&] { return static_cast<int>(random.next() % 300); };
  std::set<std::string> keys;
  std::set<std::string> viewed;
  auto view = table_->view();
  for (int step = 0; step < 3000; ++step) {
    const std::string changed = key(1, any());
    const bool puts = random.next() % 30 == 0;
    ASSERT_TRUE(table_->write({{puts ? Kind::put : Kind::erase, changed}}));
    puts ? (void)keys.insert(changed) : (void)keys.erase(changed);
    if (step % 40 == 0) {
      const std::string end = key(1, any());
      if (changed < end) {
        ASSERT_TRUE(table_->write({{Kind::erase_span, changed, end}}));
      }
      std::erase_if(keys, [&](const std::string& each) { return each >= changed && each < end; });
    }
    if (step % 50 == 0) std::tie(view, viewed) = std::pair(table_->view(), keys);
    const RangeDatabase::Span span{key(1, any() / 100 * 100), key(1, 250 + any())};
    const auto first_in = [&](const std::set<std::string>& all) {
      const auto first = all.lower_bound(span.begin);
      return first != all.end() && *first < span.end ? *first : "";
    };
    std::string first;
    const auto take = [&](std::string_view found, std::string_view) { return first = found, false; };
    ASSERT_TRUE(table_->database().scan(span, take));
    ASSERT_EQ(std::exchange(first, ""), first_in(keys)) << step;
    ASSERT_TRUE((*view)->scan(span, take));
    ASSERT_EQ(first, first_in(viewed)) << step;
    if (step % 10 != 9) continue;
    for (const auto order : {RangeDatabase::Order::ascending, RangeDatabase::Order::descending}) {
      std::set<std::string> all;
      const auto add = [&](std::string_view found, std::string_view) { return all.emplace(found).second; };
      ASSERT_TRUE((*table_->view())->read(span_of(RangeTag::data, 1), order, add));
      ASSERT_EQ(all, keys) << step;
    }
  }
}

TEST_F(RocksdbUpkeep, MeasuresOnlyARangeThatMayBeLarge) {
  fill(0);
  for (int number = 0; number < 1000; ++number)
    ASSERT_TRUE(
        table_->write({{Kind::put, key(1, number), noise(std::to_string(number), 500) + std::string(1500, 'x')}}));
  open();
  const auto first_step = [this](std::uint64_t small_bytes) {
    auto walk = std::make_unique<RangeWalk>(table_, RangeRecord{Index(1), spaces_.at(1), {}});
    return RangeMeasure(std::move(walk), {}, small_bytes).step().value();
  };
  EXPECT_GT(first_step(3'000'000).value_or(RangeSize()).bytes, 2'000'000u);
  EXPECT_FALSE(first_step(2'000'000));
}

TEST(EmptySpans, EndAtAPutThatTheSearchMayHaveOverlooked) {
  const RangeDatabase::Span all{"a", "z"};
  const RangeDatabase::Changes put{{Kind::put, "f"}};
  for (const bool is_put_first : {true, false}) {
    EmptySpans spans;
    std::optional<EmptySpans::Write> write;
    if (is_put_first) write.emplace(spans, put);
    EmptySpans::Search search(spans, all);
    if (!is_put_first) write.emplace(spans, put);
    write.reset();
    search.found_empty("m", 7);
    EXPECT_EQ(search.begin_for(7) + search.begin_for(6), "fa");
  }
}

using RocksdbHostUpkeep = test::RealRangesTest;
INSTANTIATE_TEST_SUITE_P(Rocksdb, RocksdbHostUpkeep,
                         testing::Values(test::RealRangeSetup{[] { return rocksdb_ranges(); }, 1}));

TEST_P(RocksdbHostUpkeep, ReloadsARangeThatIsDamagedOnTwoHosts) {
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

TEST_P(RocksdbHostUpkeep, FreesErasedKeysWhileIdle) {
  options_.ranges->scrub_bytes_per_second = 0;
  found(1);
  for (const std::string key : {"a", "b", "c"})
    ASSERT_EQ(run(group(1, 1), "set " + key + " " + noise(key, 300'000)), "");
  reopen_all();
  const std::filesystem::path database = folder_.path() / "1" / "ranges";
  ASSERT_GT(bytes_of_tables(database), 800'000u);
  ASSERT_EQ(run(group(1, 1), "del a del b del c"), "");
  EXPECT_TRUE(comes_true([&] { return bytes_of_tables(database) < 100'000; }));
}

}  // namespace
}  // namespace keel::multi::rocksdb_upkeep_test
