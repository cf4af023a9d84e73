// The parts of ranges that need no host, each against a simple model.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "hosts/ranges/range_access.hpp"
#include "hosts/ranges/range_index.hpp"
#include "hosts/ranges/range_snapshot.hpp"
#include "hosts/ranges/range_store.hpp"
#include "sim/groups/sim_ranges.hpp"

namespace keel::multi::parts_test {
namespace {

using Keys = sim::SimRanges::Keys;
using Kind = RangeDatabase::Change::Kind;

// Ascending, with the bytes that a signed or a C-string comparison gets wrong.
const std::vector<std::string> some_keys{"",  {'\0'}, "a",    {'a', '\0'}, "ab",      "b",
                                         "m", "\x7f", "\x80", "\xff",      "\xff\xff"};

KeyRange any_range(sim::Random& random) {
  const std::size_t begin = random.below(some_keys.size());
  const std::size_t end = random.between(begin + 1, some_keys.size());
  return {some_keys[begin], end == some_keys.size() ? "" : some_keys[end]};
}

std::shared_ptr<RangeTable> open_table(sim::SimRanges& files) {
  auto table = std::make_shared<RangeTable>(files.opener()({.directory = {}, .may_create = true}).value());
  EXPECT_TRUE(table->load());
  EXPECT_TRUE(table->claim(Incarnation(1)));
  return table;
}

RangeDatabase::Change putting(KeySpace space, const std::string& key, const std::string& value) {
  return {Kind::put, stored_key(RangeTag::data, space.value(), key), value};
}

// What a database should have, apart from garbage and progress.
struct Contents {
  std::map<GroupId, RangeRecord> records;
  std::map<std::pair<KeySpace, std::string>, std::string> data;
  std::set<std::pair<GroupId, std::string>> values;

  void erase_uncovered() {
    std::erase_if(data, [this](const auto& pair) {
      return std::ranges::none_of(records, [&](const auto& each) {
        return each.second.space == pair.first.first && each.second.range.contains(pair.first.second);
      });
    });
  }
  void erase_values(GroupId group) {
    std::erase_if(values, [group](const auto& each) { return each.first == group; });
  }
  bool operator==(const Contents&) const = default;
};

Contents contents_of(const sim::SimRanges& files) {
  Contents found;
  for (const auto& [key, value] : files.keys()) {
    const auto tag = static_cast<RangeTag>(key.front());
    const std::uint64_t number = number_in_key(key);
    if (tag == RangeTag::record) found.records[GroupId(number)] = decode_stored<RangeRecord>(value).value();
    if (tag == RangeTag::data) found.data[{KeySpace(number), key.substr(range_prefix_bytes)}] = value;
    if (tag == RangeTag::value) found.values.emplace(GroupId(number), key.substr(range_prefix_bytes));
  }
  return found;
}

// Does with a table what five replicas could do, in any order.
class TableRun {
 public:
  explicit TableRun(std::uint64_t seed) : random_(seed), files_(seed) {}

  void step() {
    const GroupId group(random_.between(1, 5));
    name_ = std::to_string(++steps_);
    if (!model_.records.contains(group)) {
      begin(group);
    } else {
      const RangeRecord record = model_.records.at(group);
      switch (random_.below(12)) {
        case 0: restore(group, record); break;
        case 1: remove(group, record); break;
        case 2: crash(); break;
        case 3: flush(); break;
        case 4: sweep(); break;
        case 5:
        case 6: split(group, record); break;
        default: write(group, record);
      }
    }
    model_.erase_uncovered();
    since_flush_.push_back(model_);
    ASSERT_TRUE(contents_of(files_) == model_) << "after step " << steps_;
  }

  void expect_nothing_left_after_removals() {
    for (const auto& [group, record] : model_.records)
      EXPECT_TRUE(table_->remove(group, record.since));
    sweep();
    EXPECT_EQ(files_.keys().size(), 1u) << "only the identity";
  }
  [[nodiscard]] int children() const { return children_; }

 private:
  // As the child of an open split, if there is one.
  void begin(GroupId group) {
    const auto parent = std::ranges::find_if(model_.records, [](const auto& each) { return !each.second.cut.empty(); });
    if (parent == model_.records.end())
      return set_record(group, {Index(steps_), table_->new_space(), any_range(random_)});
    const RangeRecord child{Index(steps_), parent->second.space, {parent->second.cut, parent->second.range.end}};
    EXPECT_TRUE(table_->adopt(parent->first, group, {child}));
    model_.records[group] = child;
    ++children_;
  }
  void set_record(GroupId group, const RangeRecord& record) {
    EXPECT_TRUE(table_->write(group, record, {}));
    model_.records[group] = record;
  }
  RangeDatabase::Changes fill(KeySpace space, const KeyRange& range) {
    RangeDatabase::Changes changes;
    for (const std::string& key : some_keys) {
      if (range.contains(key) && random_.chance(0.7))
        changes.push_back(putting(space, key, model_.data[{space, key}] = name_));
    }
    return changes;
  }
  void write(GroupId group, const RangeRecord& record) {
    RangeDatabase::Changes changes = fill(record.space, record.usable());
    add_progress(changes, group, {Index(steps_)}, {{name_, "value"}});
    EXPECT_TRUE(table_->write(changes));
    model_.values.emplace(group, name_);
  }
  // Opens a split, or makes or refuses the one that is open.
  void split(GroupId group, RangeRecord record) {
    const std::string cut = random_.pick(some_keys);
    if (!record.cut.empty()) {
      record = {record.since, record.space, random_.chance(0.7) ? record.usable() : record.range};
    } else if (cut > record.range.begin && record.range.contains(cut)) {
      record.cut = cut;
    }
    set_record(group, record);
  }
  // The snapshot may also be given up, or interrupted by a crash.
  void restore(GroupId group, const RangeRecord& old) {
    auto staging = RangeTable::stage(table_).value();
    const RangeRecord record{old.since, staging->space(), any_range(random_)};
    EXPECT_TRUE(table_->write(fill(record.space, record.range)));
    if (random_.chance(0.3)) sweep();
    if (random_.chance(0.2)) return crash();
    if (random_.chance(0.2)) return staging.reset(), sweep();
    EXPECT_TRUE(table_->install(group, *staging, {record, {}, {{name_, "value"}}}));
    model_.records[group] = record;
    model_.erase_values(group);
    model_.values.emplace(group, name_);
  }
  void remove(GroupId group, const RangeRecord& record) {
    const bool is_of_earlier_replica = random_.chance(0.2);
    EXPECT_TRUE(table_->remove(group, is_of_earlier_replica ? record.since.previous() : record.since));
    if (is_of_earlier_replica) return;
    model_.records.erase(group);
    model_.erase_values(group);
  }
  void flush() {
    EXPECT_TRUE(table_->flush(table_->writes()));
    since_flush_.clear();
  }
  void sweep() { EXPECT_TRUE(table_->sweep(false)); }
  void crash() {
    table_ = open_table(files_);
    sweep();
    model_ = contents_of(files_);
    EXPECT_NE(std::ranges::find(since_flush_, model_), since_flush_.end()) << "a state that it never had, or too old";
    for (const auto& [group, record] : model_.records)
      EXPECT_EQ(table_->take_found(group, record.since).value_or(StoredRange()).record, record);
    flush();
  }

  sim::Random random_;
  sim::SimRanges files_;
  std::shared_ptr<RangeTable> table_ = open_table(files_);
  Contents model_;
  std::vector<Contents> since_flush_{model_};
  std::uint64_t steps_ = 0;
  std::string name_;  // of this step's values
  int children_ = 0;
};

TEST(RangeTableRule, KeyExistsAsLongAsARecordCoversIt) {
  int children = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    TableRun run(seed);
    for (int step = 0; step < 200 && !HasFailure(); ++step)
      run.step();
    run.expect_nothing_left_after_removals();
    children += run.children();
  }
  EXPECT_GT(children, 50);
}

TEST(RangeTableRule, ChildGetsOnlyTheKeysThatItsParentOffers) {
  sim::SimRanges files(1);
  const auto table = open_table(files);
  const KeySpace space = table->new_space();
  const auto adopt = [&](KeySpace in, KeyRange keys) {
    return table->adopt(GroupId(1), GroupId(2), {{Index(2), in, std::move(keys)}}).has_value();
  };
  EXPECT_FALSE(adopt(space, {"m", "z"}));
  ASSERT_TRUE(table->write(GroupId(1), {Index(1), space, {"a", "z"}, "m"}, {}));
  EXPECT_FALSE(adopt(space, {"l", "z"}));
  EXPECT_FALSE(adopt(space, {"m", ""}));
  EXPECT_FALSE(adopt(table->new_space(), {"m", "z"}));
  EXPECT_EQ(table->replicas().size(), 1u);
  EXPECT_TRUE(adopt(space, {"m", "z"}));
}

TEST(RangeTableRule, RemovesTheCopyOfTheGroupWithTheHighestId) {
  const GroupId copy(RangeStore::first_copy + (RangeStore::first_copy - 1));
  const RangeDatabase::Span values = span_of(RangeTag::value, copy.value());
  ASSERT_LT(values.begin, values.end) << "RocksDB refuses to erase such a span";
  sim::SimRanges files(1);
  const auto table = open_table(files);
  RangeDatabase::Changes changes;
  add_progress(changes, copy, {}, {{"name", "value"}});
  ASSERT_TRUE(table->write(copy, {Index(1), table->new_space(), {}}, changes));
  ASSERT_TRUE(table->remove(copy, Index(1)) && table->sweep(false));
  EXPECT_EQ(files.keys().size(), 1u) << "only the identity";
}

TEST(RangeTableRule, RefusesDatabasesThatItHasNotWritten) {
  const auto error_with = [](const Keys& keys) {
    sim::SimRanges files(1);
    RangeTable table(files.opener()({.directory = {}, .may_create = true}).value());
    for (const auto& [key, value] : keys)
      files.overwrite(key, value);
    const Result<void> loaded = table.load();
    return loaded ? "accepted" : to_string(loaded.error().code);
  };
  const Keys::value_type identity{stored_key(RangeTag::identity, 0), encode_stored(RangeIdentity{1, Incarnation(1)})};
  const auto record = [](const RangeRecord& value) {
    return Keys::value_type{stored_key(RangeTag::record, 0), encode_stored(value)};
  };
  EXPECT_EQ(error_with({{"apple", "1"}}), "invalid");
  EXPECT_EQ(error_with({{identity.first, encode_stored(RangeIdentity{2, Incarnation(1)})}}), "wrong_version");
  EXPECT_EQ(error_with({identity, {stored_key(RangeTag::record, 1), "short"}}), "corrupt");
  EXPECT_EQ(error_with({identity, {stored_key(RangeTag::value, 1, "name"), "without a record"}}), "corrupt");
  EXPECT_EQ(error_with({identity, record({Index(1), KeySpace(1), {}}), {"v", "a short key"}}), "corrupt");
  EXPECT_EQ(error_with({identity, record({Index(1), KeySpace(1), {"b", "m"}, "a"})}), "corrupt");
  EXPECT_EQ(error_with({identity, {stored_key(RangeTag::garbage, 1), encode_stored(span_of(RangeTag::record))}}),
            "corrupt");
}

class RangeKeys : public testing::Test {
 protected:
  void store(const Keys& keys) {
    for (const auto& [key, value] : keys)
      files_.overwrite(stored_key(RangeTag::data, space_.value(), key), value);
  }
  RangeSize measure(const KeyRange& range) {
    RangeMeasure pass(std::make_unique<RangeWalk>(table_, RangeRecord{Index(1), space_, range}));
    while (true) {
      if (const std::optional<RangeSize> size = pass.step().value()) return *size;
    }
  }
  // One random call. Returns whether it has kept to the range.
  static bool call(sim::Random& random, RangeAccess& access, Keys& model, const std::string& value);

  sim::SimRanges files_{1};
  const std::shared_ptr<RangeTable> table_ = open_table(files_);
  KeySpace space_{255};  // the next one differs in two bytes
};

bool RangeKeys::call(sim::Random& random, RangeAccess& access, Keys& model, const std::string& value) {
  const KeyRange& range = access.range();
  const std::string key = random.pick(some_keys);
  const std::uint64_t verb = random.below(4);
  if (verb == 0) return access.put(key, model[key] = value), range.contains(key);
  if (verb == 1) return access.erase(key), model.erase(key), range.contains(key);
  if (verb == 2) {
    EXPECT_EQ(access.get(key), model.contains(key) ? std::optional(model.at(key)) : std::nullopt);
    return range.contains(key);
  }
  const KeyRange wanted{key, random.chance(0.4) ? "" : random.pick(some_keys)};
  const std::size_t max = random.between(1, 8);
  const bool is_inside = range.contains(key) && (range.end.empty() || wanted.end <= range.end);
  RangeReader::Pairs expected;
  for (const auto& each : model) {
    if (is_inside && wanted.contains(each.first) && expected.size() < max) expected.emplace_back(each);
  }
  EXPECT_EQ(access.scan(wanted.begin, wanted.end, max), expected);
  return is_inside;
}

TEST_F(RangeKeys, CommandsSeeAMapAndFailedOnesLeaveNoTrace) {
  for (std::uint64_t seed = 1; seed <= 40 && !HasFailure(); ++seed, space_ = KeySpace(space_.value() + 3)) {
    SCOPED_TRACE(seed);
    sim::Random random(seed);
    const KeyRange range = seed % 4 == 1 ? KeyRange() : any_range(random);
    for (const std::string& key : some_keys) {
      ASSERT_TRUE(table_->write(
          {putting(KeySpace(space_.value() - 1), key, "other"), putting(KeySpace(space_.value() + 1), key, "other")}));
      if (!range.contains(key)) store({{key, "neighbour"}});
    }
    Keys kept;
    RangeAccess access(*table_, space_, range);
    for (int command = 0; command < 150; ++command) {
      Keys model = kept;
      bool is_inside = true;
      for (int calls = 0; calls < 5 && is_inside; ++calls)
        is_inside = call(random, access, model, std::string(random.below(3), static_cast<char>(command)));
      ASSERT_EQ(access.status().has_value(), is_inside);
      EXPECT_TRUE(is_inside || access.status().error().code == ErrorCode::wrong_range);
      const bool keeps_writes = is_inside && random.chance(0.8);
      access.end_command(keeps_writes);
      if (keeps_writes) kept = model;
      if (!random.chance(0.2)) continue;
      RangeDatabase::Changes changes;
      access.take_writes(changes);
      ASSERT_TRUE(table_->write(changes));
    }
    EXPECT_EQ(access.scan(range.begin, "", 100), RangeReader::Pairs(kept.begin(), kept.end()));
  }
}

TEST_F(RangeKeys, LimitsAreExactAndCountForEachCommand) {
  const KeyRange all;
  RangeAccess access(*table_, space_, all);
  const auto is_rejected = [&](const std::string& key, std::size_t value_bytes) {
    access.put(key, std::string(value_bytes, 'v'));
    return !access.status() && access.status().error().code == ErrorCode::rejected;
  };
  EXPECT_FALSE(is_rejected(std::string(max_key_bytes, 'k'), 0));
  EXPECT_TRUE(is_rejected(std::string(max_key_bytes + 1, 'k'), 0));
  access.end_command(false);
  EXPECT_FALSE(is_rejected("k", max_written_bytes - 64 - 1));
  access.end_command(true);
  EXPECT_FALSE(is_rejected("", 0));
  EXPECT_TRUE(is_rejected("k", max_written_bytes - 64 - 64));
  EXPECT_EQ(access.get("k"), std::nullopt) << "nothing is found after an error";
}

TEST_F(RangeKeys, MiddleNeedsTwoKeysAndIsNeverTheFirst) {
  EXPECT_EQ(measure({}).bytes, 0u);
  store({{"a", std::string(1000, 'v')}});
  EXPECT_EQ(measure({}).middle, "");
  store({{"b", "1"}, {"c", "2"}, {"d", std::string(5000, 'v')}});
  EXPECT_EQ(measure({"", "d"}).middle, "b");
  EXPECT_EQ(measure({"b", "d"}).middle, "c");
  EXPECT_EQ(measure({"b", "d"}).bytes, 4u);
  EXPECT_EQ(measure({}).middle, "d");
  store({{"", ""}});
  EXPECT_EQ(measure({"", "b"}).middle, "a");
}

TEST_F(RangeKeys, MiddleHalvesTheBytesWhereverTheLargeValuesAre) {
  for (const std::size_t count : {63, 64, 65, 129, 1000, 6000}) {
    for (const std::size_t large_third : {0, 1, 2}) {
      space_ = KeySpace(space_.value() + 1);
      Keys keys;
      for (std::size_t i = 0; i < count; ++i)
        keys[std::to_string(10'000 + i)] = std::string(3 * i / count == large_third ? 100 : i % 7, 'v');
      store(keys);
      const RangeSize size = measure({});
      std::uint64_t all = 0;
      std::uint64_t before = 0;
      for (const auto& [key, value] : keys) {
        if (key == size.middle) before = all;
        all += key.size() + value.size();
      }
      EXPECT_EQ(size.bytes, all);
      EXPECT_NEAR(static_cast<double>(before) / static_cast<double>(all), 0.5, 0.05) << count << " " << large_third;
    }
  }
}

TEST(RangeIndexRule, AgreesWithAListOfRanges) {
  sim::Random random(1);
  RangeIndex index;
  std::map<std::string, Listing> model;  // by first key
  for (std::uint64_t id = 1; id <= 500 && !HasFailure(); ++id) {
    const KeyRange keys = any_range(random);
    const bool overlaps = std::ranges::any_of(
        model, [&](const auto& each) { return keys.contains(each.first) || each.second.range->contains(keys.begin); });
    EXPECT_EQ(index.check_unused(keys).has_value(), !overlaps) << id;
    if (!overlaps) index.add(model[keys.begin] = {{.group = GroupId(id), .range = keys}});
    if (const auto gone = model.find(random.pick(some_keys)); gone != model.end()) {
      index.remove(gone->second);
      model.erase(gone);
    }
    for (const std::string& key : some_keys) {
      std::vector<const Listing*> expected;
      for (const auto& [first, listing] : model) {
        if ((listing.range->contains(key) || !expected.empty()) && expected.size() < 2) expected.push_back(&listing);
      }
      EXPECT_EQ(index.from(key, 2), expected) << id;
    }
  }
}

TEST(RangeIndexRule, IgnoresOtherGroupsAndTheChildOfAnOpenSplit) {
  const Listing parent{{.group = GroupId(1), .range = KeyRange{"a", "z"}}};
  const Listing child{.origin = {.group = GroupId(2), .parent = GroupId(1), .range = KeyRange{"m", "z"}},
                      .is_unborn = true};
  const Listing plain{{.group = GroupId(3)}};
  const Listing unlisted{{.group = GroupId(4), .range = KeyRange{"a", "b"}}};
  RangeIndex index;
  for (const Listing* const each : {&parent, &child, &plain})
    index.add(*each);
  EXPECT_THAT(index.from("x", 9), testing::ElementsAre(&parent));
  for (const Listing* const each : {&child, &plain, &unlisted})
    index.remove(*each);
  EXPECT_THAT(index.from("a", 9), testing::ElementsAre(&parent));
}

TEST(RangeOptionsRule, EachInvalidOptionIsNamed) {
  sim::SimRanges files(1);
  const auto problem = [&](const std::function<void(RangeOptions&)>& change) {
    RangeOptions options{.database = files.opener(), .execute = [](RangeBatch&, const Command&) { return Reply(); }};
    change(options);
    const Result<void> checked = check_ranges(options);
    EXPECT_TRUE(checked || checked.error().code == ErrorCode::invalid);
    return checked ? "" : checked.error().message.substr(0, checked.error().message.find(' '));
  };
  EXPECT_EQ(problem([](RangeOptions&) {}), "");
  EXPECT_EQ(problem([](RangeOptions& each) { each.database = {}; }), "ranges.database");
  EXPECT_EQ(problem([](RangeOptions& each) { each.execute = {}; }), "ranges.execute");
  EXPECT_EQ(problem([](RangeOptions& each) { each.split_bytes = 0; }), "");
  EXPECT_EQ(problem([](RangeOptions& each) { each.split_bytes = 4095; }), "ranges.split_bytes");
  EXPECT_EQ(problem([](RangeOptions& each) { each.split_bytes = 4096; }), "");
  EXPECT_EQ(problem([](RangeOptions& each) { each.memory_bytes = (8u << 20) - 1; }), "ranges.memory_bytes");
  EXPECT_EQ(problem([](RangeOptions& each) { each.memory_bytes = 8u << 20; }), "");
  EXPECT_EQ(problem([](RangeOptions& each) { each.versions.machine_version = 0; }), "ranges.versions.machine_version");
}

}  // namespace
}  // namespace keel::multi::parts_test
