// Typed commands without a cluster: their bytes, malformed ones, snapshots and versions.
#include <cmath>
#include <limits>

#include <gtest/gtest.h>

#include "typed_shop.hpp"

namespace keel::test {
namespace {

using namespace std::string_literals;

template <class T>
std::string encoded(const T& value) {
  std::string bytes;
  CerealCodec::encode(value, 1, bytes);
  return bytes;
}

template <class T>
std::optional<T> decoded(std::string_view bytes) {
  T value{};
  return CerealCodec::decode(bytes, 1, value) ? std::optional(value) : std::nullopt;
}

template <class T>
auto run(SimpleMachine& machine, const T& command, std::uint32_t version = 2) {
  return ShopApi::decode_reply<T>(execute(machine, ShopApi::encode(command), version));
}

TEST(TypedBytes, NeverChange) {
  EXPECT_EQ(ShopApi::encode(Take{"hat"}), "T\1\0\0\0\2\0\0\0\4take\3hat"s);
  EXPECT_EQ(encoded(std::tuple(true, 'a', 300u, -2, 1.0f, std::vector<std::int64_t>{1, -1})),
            "\1a\xac\2\3\0\0\x80\x3f\2\2\1"s);
  EXPECT_EQ(encoded(Note{.content = "x", .replies = {{}}}), "\0\4\1x\1\1\0\0\0\1\0"s);
  EXPECT_EQ(encoded(-std::nan("")), "\0\0\0\0\0\0\xf8\x7f"s);
  ShopMachine machine;
  EXPECT_EQ(execute(machine, ShopApi::encode(Stock<2>{{{"hat"}}}), 1), "R\0\1\0\0\0\1"s);
  EXPECT_EQ(machine.save(), "S\1\0\0\0\1\3hat\3hat"s);
}

TEST(TypedBytes, KeepTheExtremesOfNumbers) {
  using Wide = std::numeric_limits<std::int64_t>;
  const std::tuple values(Wide::min(), Wide::max(), ~std::uint64_t{0}, std::int16_t{-32768}, std::int8_t{-1}, -0.5,
                          std::array{true, false}, std::vector<std::uint8_t>{0, 255},
                          WallTime(std::chrono::seconds(5)));
  EXPECT_EQ(decoded<std::remove_const_t<decltype(values)>>(encoded(values)), values);
}

TEST(TypedBytes, AreRefusedIfTheyDoNotFitTheType) {
  EXPECT_FALSE(decoded<std::int16_t>(encoded(32768)));
  EXPECT_FALSE(decoded<std::uint32_t>(encoded(std::uint64_t{1} << 32)));
  EXPECT_FALSE(decoded<std::uint64_t>(std::string(9, '\xff') + "\2"));
  EXPECT_FALSE(decoded<bool>("\2"));
  EXPECT_FALSE((decoded<std::array<bool, 1>>("\2")));
  EXPECT_FALSE((decoded<std::variant<int, bool>>("\1\0"s)));
  EXPECT_FALSE(decoded<std::string>(encoded(std::uint64_t{1} << 60)));
}

TEST(TypedBytes, CannotClaimTheirSizeMoreThanOnce) {
  std::vector<std::vector<int>> value;
  EXPECT_FALSE(CerealCodec::decode("\x64\x64" + std::string(100, '\0'), 1, value));
  EXPECT_EQ(value.at(0).capacity(), 0u);
}

TEST(TypedBytes, AreNotWrittenIfTheyCouldNotBeRead) {
  Note deep;
  for (int level = 0; level < 200; ++level) {
    Note outer;
    outer.replies.push_back(std::move(deep));
    deep = std::move(outer);
  }
  EXPECT_THROW(encoded(deep), cereal::Exception);
  EXPECT_THROW(encoded(std::vector<Clear>(5)), cereal::Exception);
}

TEST(TypedMachine, AnswersMalformedAndUnknownCommandsWithErrors) {
  ShopMachine machine;
  const auto code_for = [&](const std::string& bytes) {
    return ShopApi::decode_reply<Note>(execute(machine, bytes, 2)).error().code;
  };
  const Note note{.is_urgent = true, .content = 1.5, .times = {{{7, std::chrono::seconds(1)}}}, .replies = {{}}};
  const std::string whole = ShopApi::encode(note);
  for (std::size_t size = 0; size < whole.size(); ++size)
    EXPECT_EQ(code_for(whole.substr(0, size)), ErrorCode::invalid) << size;
  EXPECT_EQ(code_for(whole + "x"), ErrorCode::invalid);
  std::string deep = detail::begin_call(1, 1, "note");
  for (int level = 0; level < 100'000; ++level)
    deep += "\0\0\0\1\1"s;
  EXPECT_EQ(code_for(deep), ErrorCode::invalid);
  EXPECT_EQ(code_for(detail::begin_call(1, 1, "steal")), ErrorCode::unsupported);
  EXPECT_EQ(code_for(ShopApi::encode(Count{})), ErrorCode::unsupported);
  EXPECT_EQ(ShopApi::decode_reply<Note>(machine.answer(whole)).error().code, ErrorCode::unsupported);
  EXPECT_EQ(ShopApi::decode_reply<Note>("a plain reply").error().code, ErrorCode::failed);
  EXPECT_EQ(run(machine, note).value(), note);
}

TEST(TypedVersions, BothReleasesAgreeWhileTheVersionIsOld) {
  OldShopMachine older;
  ShopMachine newer;
  const auto expect_agreement = [&](const std::string& bytes, std::uint32_t needed) {
    EXPECT_EQ(older.version_needed_for(view_of(bytes)), needed);
    EXPECT_EQ(newer.version_needed_for(view_of(bytes)), needed);
    EXPECT_EQ(execute(older, bytes, 1), execute(newer, bytes, 1));
    EXPECT_EQ(older.save(), newer.save());
  };
  expect_agreement(OldShopApi::encode(Stock<1>{{{"hat"}, {"cap"}}}), 1);
  expect_agreement(ShopApi::encode(Stock<2>{{{"coat"}}}), 1);
  expect_agreement(ShopApi::encode(Take{"hat"}), 1);
  for (std::string bytes : {ShopApi::encode(Clear{}), ShopApi::encode(Stock<2>{{{"sock"}, {"tie", "red"}}})}) {
    expect_agreement(bytes, 2);
    bytes[1] = 1;  // claims to need less
    expect_agreement(bytes, 1);
  }
  EXPECT_EQ(newer.state().answer(Count{}), 2u);
  EXPECT_EQ(run(newer, Clear{}, 1).error().code, ErrorCode::wrong_version);
}

TEST(TypedVersions, NewFieldsReachOnlyThoseWhoKnowThem) {
  ShopMachine machine;
  ASSERT_TRUE(run(machine, Stock<2>{{{"hat", "red"}, {"tie", "blue"}}}));
  const std::string snapshot = machine.save().value();
  EXPECT_FALSE(OldShopMachine().load(snapshot));
  ShopMachine loaded;
  ASSERT_TRUE(loaded.load(snapshot));
  EXPECT_EQ(run(loaded, Take{"hat"}).value().value().colour, "red");
  const Reply reply = execute(loaded, OldShopApi::encode(Take{"tie"}), 2);
  EXPECT_EQ(OldShopApi::decode_reply<Take>(reply).value().value().name, "tie");
}

TEST(TypedVersions, AnOldSnapshotResetsNewFields) {
  OldShopMachine older;
  ShopMachine newer;
  ASSERT_TRUE(run(older, Stock<2>{{{"hat"}}}, 1));
  ASSERT_TRUE(run(newer, Clear{}));
  ASSERT_TRUE(newer.load(older.save().value()));
  EXPECT_EQ(newer.save(), older.save());
  EXPECT_EQ(run(newer, Take{"hat"}).value().value().colour, "grey");
}

TEST(TypedVersions, AStateThatIsNewerThanItsApiIsNotSaved) {
  Shop<2> state;
  state.execute(Clear{});
  using Api = TypedApi<CerealCodec, 1, TypedCommand<"note", Note, Note>>;
  EXPECT_THROW((void)(TypedMachine<Api, Shop<2>>(state).save()), std::logic_error);
}

TEST(CerealCodec, KeepsTheOrderOfEqualKeys) {
  struct ByTens {
    bool operator()(int left, int right) const { return left / 10 < right / 10; }
  };
  const std::pair<std::multimap<int, std::string>, std::multiset<int, ByTens>> saved{{{5, "a"}, {5, "b"}, {5, "c"}},
                                                                                     {11, 13, 12}};
  std::string bytes;
  CerealCodec::encode(saved, 1, bytes);
  std::remove_const_t<decltype(saved)> result;
  ASSERT_TRUE(CerealCodec::decode(bytes, 1, result));
  EXPECT_TRUE(result == saved);
}

}  // namespace
}  // namespace keel::test
