// A real RocksDB with the keys of three ranges, and ways to damage its tables.
#pragma once

#include <rocksdb/options.h>

#include <fstream>
#include <set>
#include <sstream>

#include "hosts/ranges/range_access.hpp"
#include "hosts/ranges/range_upkeep.hpp"
#include "keel/raft/random.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "real_ranges.hpp"

namespace keel::multi::rocksdb_upkeep_test {

using Kind = RangeDatabase::Change::Kind;

// It does not compress, and begins with the marker.
inline std::string noise(const std::string& marker, std::size_t bytes) {
  Random random(std::hash<std::string>()(marker));
  std::string value(bytes, ' ');
  std::ranges::generate(value, [&] { return static_cast<char>('!' + (random.next() % 90)); });
  return "<" + marker + ">" + value;
}

inline std::vector<std::filesystem::path> tables_in(const std::filesystem::path& database) {
  std::vector<std::filesystem::path> tables;
  for (const auto& file : std::filesystem::directory_iterator(database)) {
    if (file.path().extension() == ".sst") tables.push_back(file.path());
  }
  return tables;
}

inline std::uint64_t bytes_of_tables(const std::filesystem::path& database) {
  std::uint64_t bytes = 0;
  for (const auto& table : tables_in(database)) {
    std::error_code deleted;
    const std::uint64_t size = file_size(table, deleted);
    if (!deleted) bytes += size;
  }
  return bytes;
}

inline std::filesystem::path parity_beside(std::filesystem::path table) { return table.replace_extension(".parity"); }

inline std::string bytes_of_table(const std::filesystem::path& table) {
  std::ostringstream bytes;
  bytes << std::ifstream(table, std::ios::binary).rdbuf();
  return bytes.str();
}

inline void overwrite(const std::filesystem::path& table, std::size_t at, const std::string& bytes) {
  std::fstream(table, std::ios::in | std::ios::out | std::ios::binary).seekp(static_cast<std::streamoff>(at)) << bytes;
}

// Flips a bit in the value that `noise` has made for the marker, or else in the last byte of its table. The table loses
// its parity, so that the damage stays.
inline void flip_bit(const std::filesystem::path& database, const std::string& marker, bool is_in_footer = false) {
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

}  // namespace keel::multi::rocksdb_upkeep_test
