// Typed commands without a cluster: their bytes, malformed ones, snapshots and versions.
#include <cmath>
#include <limits>
#include <memory>
#include <queue>

#include <cereal/types/memory.hpp>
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
  return CerealCodec::decode(bytes, 1, value) ? std::optional(std::move(value)) : std::nullopt;
}

template <class T>
auto run(SimpleMachine& machine, const T& command, std::uint32_t version = 2) {
  return ShopApi::decode_reply<T>(execute(machine, ShopApi::encode(command), version));
}

// Each note takes two levels.
Note thread_of(int notes) {
  Note deep;
  for (int count = 1; count < notes; ++count) {
    Note outer;
    outer.replies.push_back(std::move(deep));
    deep = std::move(outer);
  }
  return deep;
}

struct Grow {
  int notes = 0;
  void serialize(auto& archive) { archive(notes); }
};

using BoardApi = TypedApi<CerealCodec, 1, TypedCommand<"pin", Note, std::vector<std::vector<Note>>>,
                          TypedCommand<"grow", Grow, Note>>;

struct Board {
  std::vector<std::vector<Note>> execute(Note note) { return {pinned[0] = {std::move(note)}}; }
  static Note execute(Grow grow) { return thread_of(grow.notes); }
  void serialize(auto& archive) { archive(pinned); }

  std::map<int, std::vector<Note>> pinned;
};

template <class T>
struct Later {
  T field{};
  void serialize(auto& archive) { archive(since(2, field)); }
};

template <class Leaf>
struct Chain {
  std::vector<Chain> inner = {};
  Leaf leaf = {};
  void serialize(auto& archive) { archive(inner, leaf); }
};

struct Ticket {
  int priority = 0;
  int number = 0;
  int cached = 0;
  void serialize(auto& archive) { archive(priority, number); }
  bool operator<(const Ticket& other) const { return priority < other.priority; }
  bool operator==(const Ticket& other) const { return priority == other.priority; }
};

struct Page {
  std::shared_ptr<Page> previous;
  void serialize(auto& archive) { archive(previous); }
};

template <int Before>
struct Limited {
  int limit = 5;
  void serialize(auto& archive) { archive(since(2, limit, Before)); }
  static void execute(Clear /*clear*/) {}
};

// Can be written, but not read.
struct Picky {
  void save(auto& /*archive*/) const {}
  void load(auto& /*archive*/) { throw std::runtime_error("no"); }
};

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
  EXPECT_THROW((void)ShopApi::encode(thread_of(129)), cereal::Exception);
  EXPECT_THROW(encoded(thread_of(513)), cereal::Exception);
  EXPECT_TRUE(decoded<Note>(encoded(thread_of(512))));
  EXPECT_THROW(encoded(std::vector<Clear>(5)), cereal::Exception);
}

TEST(TypedBytes, CreateElementsOnlyAsTheyAreRead) {
  std::vector<std::array<char, 4096>> pages;
  EXPECT_FALSE(CerealCodec::decode(encoded(std::string(10'000, 'x')), 1, pages));
  EXPECT_EQ(pages.size(), 3u);
}

TEST(TypedBytes, ShareObjectsInTheStateButNotInACall) {
  using Pointers = std::array<std::shared_ptr<int>, 3>;
  const auto one = std::make_shared<int>(1);
  const Pointers pointers{one, nullptr, one};
  Pointers loaded = decoded<Pointers>(encoded(pointers)).value();
  EXPECT_EQ(loaded[0], loaded[2]);
  EXPECT_FALSE(CerealCodec::ForCalls::decode(encoded(pointers), 1, loaded));
  std::string call;
  CerealCodec::ForCalls::encode(pointers, 1, call);
  ASSERT_TRUE(CerealCodec::ForCalls::decode(call, 1, loaded));
  EXPECT_TRUE(loaded[0] != loaded[2] && !loaded[1] && *loaded[0] == 1 && *loaded[2] == 1);
}

TEST(TypedMachine, ReturnsAndSavesTheDeepestCommand) {
  TypedMachine<BoardApi, Board> machine;
  const Note deep = thread_of(128);
  EXPECT_EQ(BoardApi::decode_reply<Note>(execute(machine, BoardApi::encode(deep), 1)).value().at(0).at(0), deep);
  TypedMachine<BoardApi, Board> loaded;
  ASSERT_TRUE(loaded.load(machine.save().value()));
  EXPECT_EQ(loaded.state().pinned.at(0).at(0), deep);
  const std::string too_deep = detail::begin_call(1, 1, "pin") + encoded(thread_of(129));
  EXPECT_THROW((void)machine.version_needed_for(view_of(too_deep)), std::invalid_argument);
}

TEST(TypedMachine, GoesOnIfAResultOrATimerCannotBeEncoded) {
  TypedMachine<BoardApi, Board> machine;
  const Error error = BoardApi::decode_reply<Grow>(execute(machine, BoardApi::encode(Grow{600}), 1)).error();
  EXPECT_EQ(error, (Error{ErrorCode::failed, "'grow' has run, but the codec refuses its result"}));
  EXPECT_EQ(BoardApi::schedule(Command{}, "id", WallTime(), thread_of(129)).error().code, ErrorCode::invalid);
  using PickyApi = TypedApi<CerealCodec, 1, TypedCommand<"picky", Picky>>;
  EXPECT_EQ(PickyApi::schedule(Command{}, "id", WallTime(), Picky{}).error().code, ErrorCode::invalid);
}

TEST(TypedMachine, RefusesMalformedAndUnknownCommandsAndStopsAtThoseInTheLog) {
  ShopMachine machine;
  const Note note{.is_urgent = true, .content = 1.5, .times = {{{7, std::chrono::seconds(1)}}}, .replies = {{}}};
  const std::string head = detail::begin_call(1, 1, "note");
  const std::string whole = ShopApi::encode(note);
  std::vector<std::string> unreadable{head, whole + "x", detail::begin_call(1, 1, "steal"), ShopApi::encode(Count{})};
  for (int level = 0; level < 100'000; ++level)
    unreadable[0] += "\0\0\0\1\1"s;
  for (std::size_t size = head.size(); size < whole.size(); ++size)
    unreadable.push_back(whole.substr(0, size));
  for (const std::string& bytes : unreadable) {
    EXPECT_THROW((void)machine.version_needed_for(view_of(bytes)), std::invalid_argument) << bytes.size();
    EXPECT_THROW(execute(machine, bytes, 2), std::runtime_error) << bytes.size();
  }
  EXPECT_EQ(run(machine, note).value(), note);
}

TEST(TypedMachine, AnswersWithAnErrorWhatNoReleaseHasAccepted) {
  ShopMachine machine;
  const auto code_of = [](const Reply& reply) { return ShopApi::decode_reply<Note>(reply).error().code; };
  const std::string unknown = detail::begin_call(1, 1, "steal");
  for (std::size_t size = 0; size < unknown.size(); ++size)
    EXPECT_EQ(code_of(check_and_execute(machine, unknown.substr(0, size), 2)), ErrorCode::invalid) << size;
  for (const EntryKind kind : {EntryKind::session, EntryKind::split, EntryKind::timer})
    EXPECT_EQ(code_of(execute(machine, unknown, 2, kind)), ErrorCode::unsupported);
  EXPECT_EQ(code_of(machine.answer(ShopApi::encode(Note{}))), ErrorCode::unsupported);
  EXPECT_EQ(code_of("a plain reply"), ErrorCode::failed);
}

TEST(TypedMachine, StopsAtATypedTimerThatItCannotDecode) {
  ShopMachine machine;
  EXPECT_THROW(execute(machine, "T\1\0\0\0\xff\xff\xff\xff\5steal"s, 2, EntryKind::timer), std::runtime_error);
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
    EXPECT_EQ(check_and_execute(older, bytes, 1), check_and_execute(newer, bytes, 1));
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

TEST(TypedVersions, AFirstStateMustBeWhatAnOldSnapshotGives) {
  using Api = TypedApi<CerealCodec, 2, TypedCommand<"clear", Clear>>;
  EXPECT_THROW((TypedMachine<Api, Limited<0>>()), std::logic_error);
  EXPECT_EQ((TypedMachine<Api, Limited<5>>().save()), "S\1\0\0\0"s);
}

TEST(TypedVersions, AFieldIsLeftOutOnlyIfItHasTheBytesOfItsDefault) {
  EXPECT_EQ(CerealCodec::version_needed_for(Later<double>{-0.0}), 2u);
  EXPECT_EQ(CerealCodec::version_needed_for(Later<Ticket>{{.number = 1}}), 2u);
  EXPECT_EQ(CerealCodec::version_needed_for(Later<std::vector<Take>>{}), 1u);  // which has no `==`
  EXPECT_TRUE(decoded<Later<std::unique_ptr<int>>>(""));
}

TEST(TypedVersions, ANewFieldMayPointToALongChain) {
  std::pair<std::vector<std::shared_ptr<Page>>, Later<std::shared_ptr<Page>>> book;
  auto& [pages, last] = book;
  while (pages.size() < 1000)
    last.field = pages.emplace_back(std::make_shared<Page>(Page{last.field}));
  EXPECT_EQ(CerealCodec::version_needed_for(book), 2u);
}

TEST(TypedVersions, ANewFieldAddsNoLevel) {
  Chain<Clear> chain;
  for (bool fits = true; fits;) {
    chain = {.inner = {chain}};
    Chain<Clear> older;
    Chain<Later<int>> newer;
    fits = CerealCodec::ForCalls::decode(encoded(chain), 1, older);
    ASSERT_EQ(CerealCodec::ForCalls::decode(encoded(chain), 1, newer), fits);
  }
}

TEST(CerealCodec, KeepsTheOrderOfEqualPriorities) {
  std::priority_queue<Ticket> saved;
  for (int number = 0; number < 6; ++number)
    saved.push({.number = number});
  auto loaded = decoded<std::priority_queue<Ticket>>(encoded(saved)).value();
  for (; !saved.empty(); saved.pop(), loaded.pop())
    EXPECT_EQ(loaded.top().number, saved.top().number);
}

TEST(CerealCodec, KeepsNothingOfTheOldElements) {
  std::tuple<std::vector<Ticket>, std::deque<Ticket>, std::list<Ticket>> all{
      {{.cached = 1}}, {{.cached = 1}}, {{.cached = 1}}};
  ASSERT_TRUE(CerealCodec::decode(encoded(all), 1, all));
  EXPECT_EQ(get<0>(all).front().cached + get<1>(all).front().cached + get<2>(all).front().cached, 0);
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
