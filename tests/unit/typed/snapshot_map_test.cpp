// A state with SnapshotMaps has the bytes of one with std::maps, whatever commands do while it is saved.
#include "keel/typed/snapshot_map.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <ranges>
#include <regex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <cereal/types/memory.hpp>
#include <gtest/gtest.h>

#include "core/base/byte_text.hpp"
#include "keel/raft/random.hpp"
#include "keel/typed/cereal.hpp"
#include "keel/typed/machine.hpp"
#include "test_executor.hpp"

namespace keel::snapshot_map_test {
namespace {

static_assert(std::ranges::bidirectional_range<SnapshotMap<int, int>>);

int folders_archived = 0;

struct Label {
  std::string text = "none";
  int colour = 0;
  void serialize(auto& archive) { archive(text, since(3, colour)); }
};

template <template <class...> class Map>
struct Folder {
  std::string text = {};
  Map<int, int> files = {};
  Label label = {};
  std::unique_ptr<int> unreleased = {};

  void serialize(auto& archive) {
    ++folders_archived;
    if (text == "refused") throw std::runtime_error("a refused folder");
    archive(CEREAL_NVP(text), since(2, label), files, since(4, unreleased));
  }
};

template <template <class...> class Map>
struct Cabinet {
  Map<int, Folder<Map>> folders;
  Map<int, Folder<Map>> attic;
  int changes = 0;

  void execute(int /*command*/) {}
  void serialize(auto& archive) { archive(folders, changes, since(3, attic)); }
};

constexpr int folder_count = 600;

template <template <class...> class Map>
class Office : public TypedMachine<TypedApi<CerealCodec, 3, TypedCommand<"nothing", int>>, Cabinet<Map>> {
 public:
  Office() {
    for (int key = 0; key < 2 * folder_count; key += 2)
      cabinet().folders[key] = {.text = std::string(2000, 'x'), .files = {{key, 1}, {7, 2}}};
  }
  Cabinet<Map>& cabinet() { return this->mutable_state(); }

  // Uses no field after `version`.
  void change(std::uint32_t choice, std::uint32_t version) {
    auto& folders = cabinet().folders;
    const int number = ++cabinet().changes;
    const int key = static_cast<int>(choice / 16 % (2 * folder_count + 20)) - 10;
    const auto near = folders.lower_bound(key);
    Folder<Map> fresh{.text = std::to_string(number)};
    switch (near == folders.end() ? 0 : choice % 16) {
      case 0: folders[key].files[number] = number; break;
      case 1: folders.insert_or_assign(key, std::move(fresh)); break;
      case 2: folders.emplace(key, std::move(fresh)); break;
      case 3: folders.insert(near, {key, std::move(fresh)}); break;
      case 4: folders.erase(key); break;
      case 5: folders.erase(near); break;
      case 6: folders.erase(near, folders.upper_bound(key + 3)); break;
      case 7: near->second.files.clear(); break;
      case 8: std::swap(near->second.files, folders.rbegin()->second.files); break;
      case 9: folders.at(std::as_const(folders).lower_bound(key)->first).text += '!'; break;
      case 10: folders[-20].files.merge(near->second.files); break;
      case 11: erase_if(near->second.files, [](const auto& file) { return file.first == 7; }); break;
      case 12: near->second.files = folders.begin()->second.files; break;
      case 13: near->second.label = {.text = version >= 2 ? "new" : "none", .colour = version >= 3 ? 1 : 0}; break;
      default: {
        auto node = folders.extract(near);
        node.key() += 101;
        folders.insert(std::move(node));
      }
    }
  }
};

class SnapshotMapTest : public testing::Test {
 protected:
  SnapshotMapTest() { office_.use_node_executor(&executor_); }

  // Calls `between` wherever a node could apply commands. An error gives its message.
  std::string read_all(SnapshotSource& source, const std::function<void()>& between = [] {}) {
    for (std::string bytes;;) {
      std::optional<Result<std::vector<std::byte>>> piece;
      between();
      source.read(100'000, [&](Result<std::vector<std::byte>> result) { piece = std::move(result); });
      while (!piece) {
        between();
        if (!executor_.run_one()) return "no answer";
      }
      if (!*piece) return piece->error().message;
      if ((*piece)->empty()) return bytes;
      bytes += as_text(**piece);
    }
  }

  test::TestExecutor executor_;
  Office<SnapshotMap> office_;
};

TEST_F(SnapshotMapTest, HasTheSchemaAndTheBytesOfAStdMapWhileCommandsGoOn) {
  Office<std::map> plain;
  // Only messages use the C++ names of structs, which have the map's name in them here.
  const auto without_names = [](auto& office) {
    return std::regex_replace(office.machine_traits().parts.schema->describe(), std::regex("(title|warning)\t.*\n"),
                              "");
  };
  EXPECT_EQ(without_names(office_), without_names(plain));
  for (const std::uint32_t version : {1u, 2u, 2u, 3u, 3u}) {
    std::minstd_rand random(static_cast<std::uint32_t>(plain.state().changes));
    const auto change_both = [&] {
      for (int count = 0; count < 25; ++count) {
        const auto choice = static_cast<std::uint32_t>(random());
        plain.change(choice, version);
        office_.change(choice, version);
      }
    };
    const std::string expected = plain.save().value();
    EXPECT_TRUE(read_all(*plain.snapshot().value()) == expected) << version;
    EXPECT_TRUE(read_all(*office_.snapshot().value(), change_both) == expected) << version;
    EXPECT_TRUE(office_.save() == plain.save()) << version;
    ASSERT_TRUE(office_.load(plain.save().value()));
  }
}

TEST_F(SnapshotMapTest, EncodesFewEntriesAtATimeWhereverTheVersionIsFound) {
  const auto expect_short_steps = [&] {
    const std::string expected = office_.save().value();
    folders_archived = 0;
    const auto check = [] { EXPECT_LT(std::exchange(folders_archived, 0), folder_count / 2); };
    EXPECT_TRUE(read_all(*office_.snapshot().value(), check) == expected);
  };
  expect_short_steps();
  office_.cabinet().folders.rbegin()->second.label.text = "last";
  expect_short_steps();
  office_.cabinet().attic = std::move(office_.cabinet().folders);
  expect_short_steps();
}

TEST_F(SnapshotMapTest, ASnapshotOutlivesOtherSnapshotsALoadAndItsMachine) {
  const std::string expected = office_.save().value();
  office_.snapshot().value()->read(1, [](auto /*piece*/) { ADD_FAILURE() << "a destroyed source has answered"; });
  const auto first = office_.snapshot().value();
  const auto second = office_.snapshot().value();
  office_.cabinet().folders.erase(8);
  ASSERT_TRUE(office_.load(office_.save().value()));
  office_.cabinet().folders.erase(10);
  const auto of_split = Office<SnapshotMap>().snapshot().value();
  for (const auto* source : {&first, &second, &of_split})
    EXPECT_TRUE(read_all(**source) == expected);
}

TEST_F(SnapshotMapTest, AnEntryThatCannotBeSavedFailsTheSnapshotAndNoCommand) {
  auto& folders = office_.cabinet().folders;
  folders[800].text = "refused";
  EXPECT_TRUE(read_all(*office_.snapshot().value()).ends_with("a refused folder"));
  EXPECT_TRUE(read_all(*office_.snapshot().value(), [&] { folders[800].text = ""; }).ends_with("a refused folder"));
  folders[800].unreleased = std::make_unique<int>();
  EXPECT_TRUE(read_all(*office_.snapshot().value()).contains("has a field of version 4"));
}

TEST_F(SnapshotMapTest, ASubclassKeepsTheBytesOfItsOwnSave) {
  struct Wrapping : Office<SnapshotMap> {
    std::size_t skipped = 0;
    [[nodiscard]] std::optional<std::string> save() const override { return "own" + Office::save()->substr(skipped); }
  } wrapping;
  EXPECT_TRUE(read_all(*wrapping.snapshot().value()) == wrapping.save());
  wrapping.skipped = 100;  // which throws for the placeholder
  EXPECT_TRUE(read_all(*wrapping.snapshot().value()) == wrapping.save());
}

TEST_F(SnapshotMapTest, LooksUpAndConvertsLikeAStdMap) {
  using Plain = std::map<std::string, int, std::less<>>;
  SnapshotMap<std::string, int, std::less<>> map = Plain{{"a", 1}};
  map.insert({{"a", 5}, {"b", 2}});
  const auto found = map.find(std::string_view("b"));
  const auto moved = std::move(map);
  EXPECT_TRUE(found == moved.equal_range("b").first);
  EXPECT_EQ(Plain(moved), (Plain{{"a", 1}, {"b", 2}}));
  EXPECT_THROW(office_.cabinet().folders.at(1), std::out_of_range);
}

// A node that has left the map is kept, so an index that still knows it gives a wrong answer also without a sanitizer.
template <class Key, class Less>
void expect_large_map_like_std(const std::function<Key(std::uint64_t)>& key_of) {
  constexpr std::uint64_t keys = 6 * detail::EntryIndex<std::map<Key, int>>::smallest_map;
  SnapshotMap<Key, int, Less> map;
  std::map<Key, int, Less> model;
  std::vector<typename std::map<Key, int, Less>::node_type> gone;
  Random random(1);
  for (int step = 1; step < 150'000; ++step) {
    const Key key = key_of(random.below(keys));
    ASSERT_EQ(map.contains(key), model.contains(key)) << step;
    ASSERT_TRUE(!model.contains(key) || (map.at(key) == model.at(key) && std::as_const(map).at(key) == model.at(key)));
    switch (random.below(6)) {
      case 0: ASSERT_EQ(map[key] += step, model[key] += step); break;
      case 1: ASSERT_EQ(map.insert_or_assign(key, step).second, model.insert_or_assign(key, step).second); break;
      case 2: ASSERT_EQ(map.emplace(key, step).second, model.emplace(key, step).second); break;
      case 3: ASSERT_EQ(map.try_emplace(Key(key), step).second, model.try_emplace(key, step).second); break;
      case 4: ASSERT_EQ(map.erase(key), model.erase(key)); break;
      default: gone.push_back(map.extract(key)); model.erase(key);
    }
    if (step == 60'000) map = SnapshotMap<Key, int, Less>(map);
    if (step == 80'000) {
      map.erase(map.lower_bound(key), map.cend());
      model.erase(model.lower_bound(key), model.cend());
    }
    if (step == 120'000) {
      map.clear();
      model.clear();
    }
  }
  EXPECT_TRUE(std::ranges::equal(std::as_const(map), model));
}

TEST(LargeSnapshotMap, FindsWhatAStdMapFinds) {
  expect_large_map_like_std<std::uint64_t, std::less<>>([](std::uint64_t number) { return number << 32u; });
  expect_large_map_like_std<std::string, std::less<>>([](std::uint64_t number) { return std::to_string(number); });
}

}  // namespace
}  // namespace keel::snapshot_map_test
