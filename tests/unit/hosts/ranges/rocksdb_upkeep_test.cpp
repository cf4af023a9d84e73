// Erased keys in a real RocksDB.
#include "rocksdb_upkeep.hpp"

#include <rocksdb/env.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/system_clock.h>

#include "hosts/ranges/range_snapshot.hpp"
#include "stores/rocksdb/empty_spans.hpp"

namespace keel::multi::rocksdb_upkeep_test {
namespace {

// RocksDB compacts level 0 by itself once it exceeds this size, and could then free the space before Keel does.
void keep_in_level_zero(rocksdb::Options& options) { options.max_bytes_for_level_base = 1u << 30; }

TEST_F(RocksdbUpkeep, FreesTheSpaceOfSmallKeysAndSpans) {
  configure_ = keep_in_level_zero;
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
  configure_ = keep_in_level_zero;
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

  void expect_cheap_scans(int keys, std::uint64_t lookups_per_key,
                          const RangeDatabase::Span& span = span_of(RangeTag::data, 2)) {
    const rocksdb::PerfContext& counters = *rocksdb::get_perf_context();
    for (const auto order : {RangeDatabase::Order::ascending, RangeDatabase::Order::descending}) {
      rocksdb::get_perf_context()->Reset();
      int found = 0;
      const auto count = [&](std::string_view, std::string_view) { return ++found, true; };
      EXPECT_TRUE((*table_->view())->read(span, order, count));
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

TEST_F(RocksdbErasedSpan, IsNotCrossedByAScanOfTheKeysBesideIt) {
  RangeDatabase::Changes again;
  for (int number = 0; number < 3000; ++number)
    again.push_back({Kind::put, key(2, number), ""});
  ASSERT_TRUE(table_->write(again));
  const std::string end = key(2, 2989) + "x";
  ASSERT_TRUE(table_->write({{Kind::erase_span, key(2, 10), end}}));
  expect_cheap_scans(10, 1, {key(2, 0), key(2, 10)});
  expect_cheap_scans(10, 1, {end, key(2, 3000)});
  expect_cheap_scans(10, 1, {key(2, 2990), key(2, 3000)});
  expect_cheap_scans(5, 1, {key(2, 2995), key(2, 3000)});
}

TEST_F(RocksdbErasedSpan, DoesNotSlowAReadOfTheNewestKeyOfAnotherRange) {
  RangeDatabase::Changes changes{{Kind::erase_span, key(1, 0), key(1, 3000)}};
  for (int number = 0; number < 2990; ++number)
    changes.push_back({Kind::erase, key(2, number)});
  ASSERT_TRUE(table_->write(changes));
  rocksdb::get_perf_context()->Reset();
  std::string newest;
  const auto take = [&](std::string_view found, std::string_view) { return newest = found, false; };
  ASSERT_TRUE((*table_->view())->read(span_of(RangeTag::data, 2), RangeDatabase::Order::descending, take));
  EXPECT_EQ(newest, key(2, 2999));
  EXPECT_LT(rocksdb::get_perf_context()->next_on_memtable_count, 1000u);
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

TEST_F(RocksdbErasedSpan, IsSkippedAlthoughTheApplicationAsksRocksdbToConvertTombstones) {
  configure_ = [](auto& options) {
    if constexpr (requires { options.min_tombstones_for_range_conversion; })
      options.min_tombstones_for_range_conversion = 8;
  };
  open();
  ASSERT_TRUE(table_->write({{Kind::erase_span, key(2, 1), key(2, 3000)}}));
  expect_cheap_scans(1, 1);
}

// RocksDB reads its clock just before it takes a snapshot. This one then calls `before_snapshot`, once.
class InterruptingClock : public rocksdb::SystemClockWrapper {
 public:
  static inline thread_local std::function<void()> before_snapshot;

  InterruptingClock() : SystemClockWrapper(rocksdb::SystemClock::Default()) {}
  [[nodiscard]] const char* Name() const override { return "InterruptingClock"; }
  rocksdb::Status GetCurrentTime(std::int64_t* seconds) override {
    if (const auto interrupt = std::exchange(before_snapshot, {})) interrupt();
    return SystemClockWrapper::GetCurrentTime(seconds);
  }
};

class InterruptingEnv : public rocksdb::EnvWrapper {
 public:
  InterruptingEnv() : EnvWrapper(rocksdb::Env::Default()) { system_clock_ = std::make_shared<InterruptingClock>(); }
};

// The only key moves into an empty span after the scan has begun, and before its iterator has fixed a state.
TEST_F(RocksdbUpkeep, AScanBesideAWriteFindsAKeyIfEveryStateHasOne) {
  static InterruptingEnv env;  // outlives the database
  configure_ = [](rocksdb::Options& options) { options.env = &env; };
  fill(0);
  RangeDatabase& database = table_->database();
  ASSERT_TRUE(database.write({{Kind::erase_span, key(2, 0), key(2, 500)}, {Kind::put, key(2, 500), ""}}));
  // With an empty span ahead, the scan takes a snapshot in every version of RocksDB.
  ASSERT_TRUE(database.write({{Kind::erase_span, key(2, 600), key(2, 700)}}));
  InterruptingClock::before_snapshot = [&] {
    EXPECT_TRUE(database.write({{Kind::put, key(2, 200), ""}, {Kind::erase, key(2, 500)}}));
  };
  std::vector<std::string> keys;
  const auto add = [&](std::string_view found, std::string_view) { return keys.emplace_back(found), true; };
  EXPECT_TRUE(database.scan({key(2, 0), key(2, 1000)}, add));
  EXPECT_FALSE(std::exchange(InterruptingClock::before_snapshot, {})) << "the scan took no snapshot";
  EXPECT_THAT(keys, testing::ElementsAre(key(2, 200)));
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
      ASSERT_EQ(std::exchange(all, {}), keys) << step;
      ASSERT_TRUE((*table_->view())->read(span, order, add));
      ASSERT_EQ(all, std::set(keys.lower_bound(span.begin), keys.lower_bound(span.end))) << step;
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
