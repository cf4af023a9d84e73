// Compares `erase_range` and `scan_page` with a map, on any database.
#pragma once

#include <gtest/gtest.h>

#include "hosts/ranges/range_access.hpp"
#include "keel/sim/random.hpp"

namespace keel::test {

// A program's own class, which has only the calls of release 0.4.
class MapBatch final : public RangeBatch {
 public:
  explicit MapBatch(KeyRange range) : range_(std::move(range)) {}

  [[nodiscard]] const KeyRange& range() const override { return range_; }
  [[nodiscard]] std::optional<std::string> get(std::string_view key) const override {
    const auto found = keys_.find(std::string(key));
    return found == keys_.end() ? std::nullopt : std::optional(found->second);
  }
  [[nodiscard]] Pairs scan(std::string_view from, std::string_view end, std::size_t max) const override {
    Pairs pairs;
    for (const auto& each : keys_) {
      if (each.first >= from && (end.empty() || each.first < end) && pairs.size() < max) pairs.emplace_back(each);
    }
    return pairs;
  }
  [[nodiscard]] Result<void> status() const override { return {}; }
  void put(std::string_view key, std::string_view value) override { keys_[std::string(key)] = value; }
  void erase(std::string_view key) override { keys_.erase(std::string(key)); }

 private:
  KeyRange range_;
  std::map<std::string, std::string> keys_;
};

class BatchModel {
 public:
  // The seed is the key space too. The keys around the range belong to neighbours.
  BatchModel(multi::RangeTable& table, std::uint64_t seed)
      : table_(table), space_(3 * seed), random_(seed), range_(seed % 2 == 0 ? KeyRange() : KeyRange{"a", "\xff"}) {
    for (const std::string& key : all_keys_) {
      (range_.contains(key) ? keys_ : outside_).push_back(key);
      neighbours_.push_back(multi::stored_key(multi::RangeTag::data, space_.value() + 1, key));
      if (!range_.contains(key)) neighbours_.push_back(multi::stored_key(multi::RangeTag::data, space_.value(), key));
    }
    for (const std::string& key : neighbours_)
      EXPECT_TRUE(table_.write({{RangeDatabase::Change::Kind::put, key, "other"}}));
  }

  void run(int commands) {
    for (int count = 0; count < commands && !testing::Test::HasFailure(); ++count) {
      MapBatch model = kept_;
      for (int calls = 0; calls < 6; ++calls)
        call(model);
      const bool keeps_writes = random_.chance(0.7);
      if (!keeps_writes && !outside_.empty()) fail_outside();
      access_.end_command(keeps_writes);
      if (keeps_writes) kept_ = model;
      if (random_.chance(0.2)) store();
    }
    store();
    EXPECT_EQ(access_.scan(range_.begin, "", 100), kept_.scan("", "", 100));
    for (const std::string& key : neighbours_)
      EXPECT_EQ(table_.database().get(key).value(), "other");
  }

 private:
  void call(MapBatch& model) {
    const std::string key = random_.pick(keys_);
    const std::string end = random_.chance(0.2) ? "" : random_.pick(keys_);
    const std::uint64_t verb = random_.below(10);
    const auto letter = static_cast<char>(random_.below(256));
    const std::string value(random_.below(4), letter);
    for (RangeBatch* const batch : std::initializer_list<RangeBatch*>{&model, &access_}) {
      if (verb < 5) batch->put(key, value);
      if (verb == 5) batch->erase(key);
      if (verb == 6) batch->erase_range(key, end);
    }
    const std::string other = random_.pick(keys_);
    EXPECT_EQ(access_.get(other), model.get(other));
    if (verb > 6)
      compare_pages(
          model,
          {{random_.chance(0.3) ? "" : key, end}, random_.between(1, 6), random_.below(16), random_.chance(0.5)});
    EXPECT_TRUE(access_.status());
  }
  void compare_pages(const MapBatch& model, ScanOptions options) {
    for (ScanOptions expected = options;;) {
      const ScanPage own = access_.scan_page(options);
      const ScanPage other = model.scan_page(expected);
      ASSERT_EQ(own.pairs, other.pairs);
      if (!other.rest) {
        EXPECT_TRUE(!own.rest || access_.scan_page({.keys = *own.rest}).pairs.empty());
        return;
      }
      ASSERT_TRUE(own.rest);
      options.keys = *own.rest;
      expected.keys = *other.rest;
    }
  }
  void fail_outside() {
    random_.chance(0.5) ? access_.erase_range("", "b") : access_.erase_range("b", "\xff\xff");
    EXPECT_EQ(access_.status() ? ErrorCode::failed : access_.status().error().code, ErrorCode::wrong_range);
  }
  void store() {
    RangeDatabase::Changes changes;
    access_.take_writes(changes);
    EXPECT_TRUE(table_.write(changes));
    EXPECT_TRUE(random_.chance(0.9) || table_.flush(table_.writes()));
  }

  const std::vector<std::string> all_keys_{"",  {'\0'}, "a",    {'a', '\0'}, "ab",   "b",       "c",
                                           "d", "m",    "\x7f", "\x80",      "\xff", "\xff\xff"};
  multi::RangeTable& table_;
  const multi::KeySpace space_;
  sim::Random random_;
  const KeyRange range_;
  std::vector<std::string> keys_;
  std::vector<std::string> outside_;
  std::vector<std::string> neighbours_;
  MapBatch kept_{range_};
  multi::RangeAccess access_{table_, space_, range_};
};

}  // namespace keel::test
