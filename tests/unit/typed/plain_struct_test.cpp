// Structs without a `serialize` function.
#include <chrono>
#include <memory>
#include <sstream>

#include <cereal/types/memory.hpp>
#include <gmock/gmock.h>

#include "schema_types.hpp"

namespace keel::test::plain {
namespace {

using schemas::refusal;
using schemas::schema_of;

enum class Stage : std::uint8_t { plain, own_function };

template <Stage Now>
struct Line {
  std::string item, unit;
  std::int32_t count = 0;
  bool operator==(const Line&) const = default;
  void serialize(auto& archive)
    requires(Now != Stage::plain)
  {
    archive(item, unit, count);
  }
};

template <Stage Now>
struct Order {
  std::vector<Line<Now>> lines;
  SnapshotMap<int, Line<Now>> by_id;
  std::optional<Line<Now>> gift;
  std::expected<int, std::string> price;
  std::variant<int, Line<Now>> extra;
  std::array<int, 2> size = {};
  std::unique_ptr<Line<Now>> next;
  WallTime at;
  void serialize(auto& archive)
    requires(Now != Stage::plain)
  {
    archive(lines, by_id, gift, price, extra, size, next, at);
  }
};

template <Stage Now>
Order<Now> some_order() {
  const Line<Now> line{"hat", "box", -3};
  Order<Now> order{{line}, {}, line, std::unexpected("none"), line, {4, 5}, std::make_unique<Line<Now>>(line), {}};
  order.by_id[7] = line;
  return order;
}

std::string bytes_of(const auto& value, std::uint32_t version = 1) {
  std::string bytes;
  CerealCodec::encode(value, version, bytes);
  return bytes;
}

// Without the names of members, which only a plain struct has.
template <class T>
std::string record_of() {
  std::istringstream lines(SchemaComparison(schema_of<T>(), "", 1).extended(SchemaComparison::Scope::all, 1, Index()));
  std::string record;
  for (std::string line; std::getline(lines, line);)
    record += line.contains("::") ? "" : line + "\n";
  return record;
}

TEST(PlainStruct, HasTheBytesAndTheSchemaOfASerializeThatListsItsMembers) {
  static_assert(keel::detail::PlainStruct<Order<Stage::plain>> &&
                !keel::detail::PlainStruct<Order<Stage::own_function>>);
  const std::string bytes = bytes_of(some_order<Stage::own_function>());
  EXPECT_EQ(bytes_of(some_order<Stage::plain>()), bytes);
  Order<Stage::plain> loaded;
  ASSERT_TRUE(CerealCodec::decode(bytes, 1, loaded));
  EXPECT_EQ(bytes_of(loaded), bytes);
  EXPECT_EQ(record_of<Order<Stage::plain>>(), record_of<Order<Stage::own_function>>());
  EXPECT_EQ((refusal<Order<Stage::plain>, Order<Stage::own_function>>()), "");
  EXPECT_EQ((refusal<Order<Stage::own_function>, Order<Stage::plain>>()), "");
}

struct Swapped {
  std::string unit, item;
  std::int32_t count = 0;
};
struct Renamed {
  std::string article, unit;
  std::int32_t amount = 0;
};

TEST(PlainStruct, MayRenameItsMembersButNotSwapThem) {
  EXPECT_THAT((refusal<Line<Stage::plain>, Swapped>()),
              testing::ContainsRegex("fields item and unit of `.*Swapped` have changed places"));
  EXPECT_EQ((refusal<Line<Stage::plain>, Renamed>()), "");
}

struct LineWithNote {
  std::string item, unit;
  std::string note = "none";
  std::int32_t count = 0;
  void serialize(auto& archive) { archive(item, unit, since(2, note, "none"), count); }
};
struct LineWithoutMark {
  std::string item, unit;
  std::int32_t count = 0;
  std::string note;
};

TEST(PlainStruct, GainsAFieldWithItsDataWhole) {
  LineWithNote later;
  ASSERT_TRUE(CerealCodec::decode(bytes_of(Line<Stage::plain>{"hat", "box", 3}), 1, later));
  EXPECT_EQ(std::tie(later.item, later.unit, later.note, later.count), std::tuple("hat", "box", "none", 3));
  EXPECT_EQ((refusal<Line<Stage::plain>, LineWithNote>()), "");
  EXPECT_THAT((refusal<Line<Stage::plain>, LineWithoutMark>()),
              testing::HasSubstr("LineWithoutMark`, the field put.4 is new"));
}

// Each of these is an aggregate too, and stores only its second member.
struct WithFreeFunction {
  int skipped = 1, kept = 2;
};
void serialize(auto& archive, WithFreeFunction& value) { archive(value.kept); }
struct WithSave {
  int skipped = 1, kept = 2;
  void save(auto& archive) const { archive(kept); }
  void load(auto& archive) { archive(kept); }
};
struct WithFreeSave {
  int skipped = 1, kept = 2;
};
void save(auto& archive, const WithFreeSave& value) { archive(value.kept); }
struct WithMinimal {
  int skipped = 1, kept = 2;
  [[nodiscard]] int save_minimal(const auto& /*archive*/) const { return kept; }
  void load_minimal(const auto& /*archive*/, const int& given) { kept = given; }
};
struct WithInherited : WithFreeFunction {};
struct OnlyLoaded {
  int skipped = 1, kept = 0;
  void load(auto& archive) { archive(kept); }
};

TEST(PlainStruct, NeverReplacesAFunctionOfTheUser) {
  const std::string two = bytes_of(2);
  EXPECT_EQ(bytes_of(WithFreeFunction()), two);
  EXPECT_EQ(bytes_of(WithSave()), two);
  EXPECT_EQ(bytes_of(WithFreeSave()), two);
  EXPECT_EQ(bytes_of(WithMinimal()), two);
  EXPECT_EQ(bytes_of(WithInherited()), two);
  OnlyLoaded loaded;
  ASSERT_TRUE(CerealCodec::decode(two, 1, loaded));
  EXPECT_EQ(loaded.kept, 2);
}

TEST(TypedApi, DecodesOnlyTheCommandThatIsAskedFor) {
  using Old = TypedApi<CerealCodec, 1, TypedCommand<"line", Line<Stage::plain>>, TypedCommand<"count", int>>;
  using New = TypedApi<CerealCodec, 2, TypedCommand<"line", LineWithNote>>;
  const Line<Stage::plain> line{"hat", "box", 3};
  EXPECT_EQ(Old::decode<Line<Stage::plain>>(Old::encode(line)).value(), line);
  EXPECT_EQ(New::decode<LineWithNote>(Old::encode(line)).value().note, "none");
  EXPECT_EQ(Old::decode<int>(Old::encode(line)).error().code, ErrorCode::not_found);
  EXPECT_EQ(Old::decode<int>(Old::encode(7) + "x").error().code, ErrorCode::invalid);
  EXPECT_EQ(Old::decode<Line<Stage::plain>>(New::encode(LineWithNote{"", "", "new", 0})).error().code,
            ErrorCode::wrong_version);
}

struct Tree {
  std::vector<Tree> children;
};

TEST(PlainStruct, CountsAsALevel) {
  Tree tree;
  EXPECT_TRUE(CerealCodec::ForCalls::decode(std::string(100, '\1') + '\0', 1, tree));
  EXPECT_FALSE(CerealCodec::ForCalls::decode(std::string(200, '\1') + '\0', 1, tree));
}

struct Owning {
  std::array<std::string, 2> names;
  std::vector<std::unique_ptr<int>> numbers;
  std::optional<std::unique_ptr<int>> spare;
};

TEST(PlainStruct, MayHoldArraysAndWhatCanOnlyBeMoved) {
  Owning owning;
  owning.names[1] = "second";
  owning.numbers.push_back(std::make_unique<int>(7));
  Owning loaded;
  ASSERT_TRUE(CerealCodec::decode(bytes_of(owning), 1, loaded));
  EXPECT_EQ(loaded.names, owning.names);
  EXPECT_EQ(*loaded.numbers.at(0), 7);
}

struct AnyNumber {
  AnyNumber() = default;
  constexpr AnyNumber(auto number) : value(static_cast<int>(+number)) {}  // NOLINT(google-explicit-constructor)
  int value = 2;
  void serialize(auto& archive) { archive(value); }
};
struct BeginsWithAnyNumber {
  AnyNumber number;
  void serialize(auto& archive) { archive(number); }
};

TEST(PlainStruct, IsNotTriedForATypeWithAFunction) { EXPECT_EQ(bytes_of(BeginsWithAnyNumber()), bytes_of(2)); }

struct Stamp {
  Index index;
  std::map<NodeId, Term> terms;
};

TEST(PlainStruct, MayHoldIdsAndIndexes) {
  Stamp stamp;
  ASSERT_TRUE(CerealCodec::decode(bytes_of(Stamp{Index(300), {{NodeId(2), Term(5)}}}), 1, stamp));
  std::ostringstream text;
  text << stamp.index << ' ' << stamp.terms.begin()->first << ' ' << stamp.terms.begin()->second;
  EXPECT_EQ(text.str(), "300 2 5");
}

}  // namespace
}  // namespace keel::test::plain
