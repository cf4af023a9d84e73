// The repair of damage and the compaction of erased keys, on a simulated database and without a host.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "hosts/ranges/range_upkeep.hpp"
#include "sim/groups/sim_ranges.hpp"

namespace keel::multi::upkeep_test {
namespace {

using Kind = RangeDatabase::Change::Kind;
using Progress = ErasedKeys::Progress;

// Group 1 has all keys of space 1.
class Upkeep : public testing::Test {
 protected:
  Upkeep() {
    open();
    EXPECT_TRUE(table_->claim(Incarnation(1)));
    EXPECT_TRUE(table_->write(group, {Index(1), table_->new_space(), {}}, {{Kind::put, key(0), "0"}}));
  }
  void open() {
    table_ = std::make_shared<RangeTable>(files_.opener()({.directory = {}, .may_create = true}).value());
    EXPECT_TRUE(table_->load());
    upkeep_.emplace(table_, 1);
  }
  static std::string key(int number, std::uint64_t space = 1) {
    return stored_key(RangeTag::data, space, fmt::format("{:06}", number));
  }
  Progress run() { return upkeep_->run(true).value(); }
  void fill(int keys, std::size_t bytes) {
    RangeDatabase::Changes changes;
    for (int number = 0; number < keys; ++number)
      changes.push_back({Kind::put, key(number), std::string(bytes, 'v')});
    ASSERT_TRUE(table_->write(changes));
    ASSERT_TRUE(table_->flush(table_->writes()));
  }
  void erase(const RangeDatabase::Change& change, GroupId owner = group) {
    ASSERT_TRUE(table_->write({change}));
    table_->erased().note(owner, {change});
  }
  void expect_one_compaction() {
    EXPECT_EQ(upkeep_->run(false), Progress::nothing_due);
    EXPECT_EQ(run(), Progress::done);
    EXPECT_EQ(run(), Progress::nothing_due);
    EXPECT_EQ(files_.compactions(), 1u);
  }

  static constexpr GroupId group{1};
  sim::SimRanges files_{1};
  std::shared_ptr<RangeTable> table_;
  std::optional<RangeUpkeep> upkeep_;
};

TEST_F(Upkeep, KeepsDamageWhileAnOlderViewExists) {
  files_.damage(key(0));
  auto view = table_->view();
  run();
  EXPECT_TRUE(table_->damaged().contains(group));
  ASSERT_TRUE(table_->remove(group, Index(1)));
  EXPECT_TRUE(table_->damaged().empty());
  run();
  EXPECT_EQ(files_.damaged_keys(), 1u);
  view = table_->view();
  run();
  EXPECT_EQ(files_.damaged_keys(), 0u);
}

TEST_F(Upkeep, KeepsDamageInASnapshotThatIsBeingLoaded) {
  const auto staging = RangeTable::stage(table_).value();
  ASSERT_TRUE(table_->write({{Kind::put, key(0, 2), "0"}}));
  files_.damage(key(0, 2));
  run();
  EXPECT_TRUE(table_->damaged().empty());
  ASSERT_TRUE(table_->install(group, *staging, {{Index(1), staging->space(), {}}}));
  run();
  EXPECT_TRUE(table_->damaged().contains(group));
  EXPECT_EQ(files_.damaged_keys(), 1u);
}

TEST_F(Upkeep, MakesTheReloadDurableBeforeItDiscards) {
  files_.damage(key(0));
  run();
  ASSERT_TRUE(table_->write(group, {Index(1), table_->new_space(), {}}, {}));
  run();
  ASSERT_EQ(files_.damaged_keys(), 0u);
  files_.set_keeps_unflushed(false);
  open();
  EXPECT_EQ(table_->take_found(group, Index(1)).value().record.space, KeySpace(2));
}

TEST_F(Upkeep, ErasesTheKeysOfALoadWhoseMarkCannotBeRead) {
  const auto staging = RangeTable::stage(table_).value();
  ASSERT_TRUE(table_->write({{Kind::put, key(0, 2), "0"}}));
  files_.damage(stored_key(RangeTag::garbage, 2));
  open();
  ASSERT_TRUE(table_->has_lost_garbage());
  ASSERT_TRUE(table_->write_again(span_of(RangeTag::data)));
  EXPECT_TRUE(files_.keys().contains(key(0)));
  EXPECT_FALSE(files_.keys().contains(key(0, 2)));
}

TEST_F(Upkeep, CompactsAfterAFewLargeValues) {
  fill(4, 200'000);
  erase({Kind::erase, key(1)});
  erase({Kind::erase, key(2)});
  expect_one_compaction();
}

TEST_F(Upkeep, CompactsAfterManyKeysThatWereNeverFlushed) {
  for (int number = 0; number < 1100; ++number)
    erase({Kind::erase, key(number)});
  expect_one_compaction();
}

TEST_F(Upkeep, CompactsAfterASpan) {
  fill(100, 10'000);
  erase({Kind::erase_span, key(10), key(50)});
  expect_one_compaction();
}

TEST_F(Upkeep, CompactsManySmallRangesTogether) {
  fill(100, 10'000);
  for (int number = 0; number < 100; ++number)
    erase({Kind::erase, key(number)}, GroupId(static_cast<std::uint64_t>(number) + 1));
  expect_one_compaction();
}

TEST_F(Upkeep, LeavesKeysThatAreSparseUntilMoreAreErased) {
  fill(400, 10'000);
  for (int number = 0; number < 400; number += 10)
    erase({Kind::erase, key(number)});
  EXPECT_EQ(run(), Progress::nothing_due);
  for (int number = 1; number < 400; number += 5)
    erase({Kind::erase, key(number)});
  expect_one_compaction();
}

}  // namespace
}  // namespace keel::multi::upkeep_test
