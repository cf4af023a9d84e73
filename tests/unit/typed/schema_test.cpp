// The schema and the used version of typed machines: which releases start, and which calls pass.
#include "runtime/machine/schema.hpp"

#include <array>
#include <memory>

#include <cereal/types/memory.hpp>

#include "../node/programs.hpp"
#include "keel/host.hpp"
#include "keel/typed/caller.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"
#include "typed_shop.hpp"

namespace keel::test::schemas {
namespace {

using testing::HasSubstr;

template <class T>
std::string schema_of() {
  std::string text;
  keel::detail::schema_of_type<CerealCodec, T>("put", 1).write(text);
  return text;
}

// Why a release with the type `New` does not start after one with `Old`; empty if it does.
template <class Old, class New>
std::string refusal(std::uint32_t used = 1) {
  const std::string recorded =
      SchemaComparison(schema_of<Old>(), "", used).extended(SchemaComparison::Scope::all, used, Index(5));
  const auto checked = SchemaComparison(schema_of<New>(), recorded, used).check(used);
  return checked ? "" : checked.error().message;
}

enum class Form : std::uint8_t { plain, swapped, named, named_swapped, unmarked, marked, other_default };

template <Form Kind>
struct Pay {
  std::string from, to;
  int fee = 0;
  void serialize(auto& archive) {
    switch (Kind) {
      case Form::plain: archive(from, to); break;
      case Form::swapped: archive(to, from); break;
      case Form::named: archive(CEREAL_NVP(from), CEREAL_NVP(to)); break;
      case Form::named_swapped: archive(CEREAL_NVP(to), CEREAL_NVP(from)); break;
      case Form::unmarked: archive(from, to, fee); break;
      case Form::marked: archive(from, since(2, fee), to); break;
      case Form::other_default: archive(from, since(2, fee, 1), to); break;
    }
  }
};
using Plain = Pay<Form::plain>;
template <class T>
using Nested = std::map<int, std::vector<std::optional<T>>>;

enum class Colour : std::uint8_t { red, green, count };
enum class Longer : std::uint8_t { rose, green, blue, count };
enum class Shifted : std::uint8_t { red, blue, green };

template <class T>
struct Minimal {
  T value{};
  template <class Archive>
  T save_minimal(const Archive& /*archive*/) const {
    return value;
  }
  template <class Archive>
  void load_minimal(const Archive& /*archive*/, const T& given) {
    value = given;
  }
};
struct Unusual : Plain {
  Minimal<int> number;
  Minimal<std::string> text;
  std::unique_ptr<Unusual> next;
  std::tuple<std::array<int, 2>, std::priority_queue<int>, WallTime, std::monostate, Note> rest;
  void serialize(auto& archive) {
    archive(cereal::base_class<Plain>(this), number, text, next) & rest;
    if (from.empty()) throw std::invalid_argument("no sender");
  }
};

TEST(TypedSchema, RefusesWhatWouldBeMisread) {
  using namespace std::chrono;
  EXPECT_THAT((refusal<Plain, Pay<Form::swapped>>()), HasSubstr("put.1 was 'member=1' and is now 'member=2'"));
  EXPECT_THAT((refusal<Pay<Form::named>, Pay<Form::named_swapped>>()), HasSubstr("'name=from' and is now 'name=to'"));
  EXPECT_THAT((refusal<Plain, Pay<Form::named_swapped>>()), HasSubstr("put.1 was"));
  EXPECT_THAT((refusal<Nested<Plain>, Nested<Pay<Form::swapped>>>()), HasSubstr("put.2[][].1 was"));
  EXPECT_THAT((refusal<Plain, Pay<Form::unmarked>>()), HasSubstr("put.3 is new"));
  EXPECT_THAT((refusal<Pay<Form::unmarked>, Plain>()), HasSubstr("put.3 is gone"));
  EXPECT_THAT((refusal<Plain, Pay<Form::marked>>(2)), HasSubstr("put.v2_1 is new"));
  EXPECT_THAT((refusal<Pay<Form::marked>, Pay<Form::other_default>>(2)), HasSubstr("default="));
  EXPECT_THAT((refusal<std::int64_t, std::uint64_t>()), HasSubstr("'int64' and is now 'uint64'"));
  EXPECT_THAT((refusal<seconds, milliseconds>()), HasSubstr("seconds=1/1000"));
  EXPECT_THAT((refusal<Colour, Shifted>()), HasSubstr("put::green was '1' and is now '2'"));
  EXPECT_THAT((refusal<std::variant<int, bool>, std::variant<bool, int>>()), HasSubstr("put|0 was"));
  EXPECT_THAT((refusal<Unusual, Plain>()), HasSubstr("put.6 is gone"));
}

TEST(TypedSchema, AcceptsWhatReadsTheSame) {
  EXPECT_EQ((refusal<Unusual, Unusual>()), "");
  EXPECT_EQ((refusal<Plain, Pay<Form::named>>()), "");
  EXPECT_EQ((refusal<Pay<Form::named>, Plain>()), "");
  EXPECT_EQ((refusal<Plain, Pay<Form::marked>>()), "");
  EXPECT_EQ((refusal<Pay<Form::marked>, Plain>()), "");
  EXPECT_EQ((refusal<Colour, Longer>()), "");
  EXPECT_EQ((refusal<Longer, Colour>()), "");
  EXPECT_EQ((refusal<std::vector<int>, std::deque<int>>()), "");
  EXPECT_EQ((refusal<std::variant<int>, std::variant<int, Plain>>()), "");
}

// Only a value that was loaded can be saved.
struct Handle {
  std::unique_ptr<int> number;
  void save(auto& archive) const { archive(*number); }
  void load(auto& archive) { archive(*(number = std::make_unique<int>())); }
};
struct WithHandle : Handle {};
struct HandleAsBase {
  WithHandle inner;
  void serialize(auto& archive) { archive(cereal::base_class<Handle>(&inner)); }
};

TEST(TypedSchema, SavesNoValueThatTheProgramHasNotMade) {
  EXPECT_THAT(schema_of<std::vector<Handle>>(), HasSubstr("required\tput[]\t*\t"));
  EXPECT_THAT(schema_of<HandleAsBase>(), HasSubstr("required\tput.1\t*\t"));
  EXPECT_THAT(schema_of<Minimal<int>>(), HasSubstr("part\tput\t*\t"));
  EXPECT_THAT(schema_of<WallTime>(), HasSubstr("seconds="));
}

struct Owner {
  std::unique_ptr<int> number;
  template <class Archive>
  void serialize(Archive& archive) {
    if constexpr (Archive::is_loading::value) number = std::make_unique<int>();
    ASSERT_NE(number, nullptr);
    archive(*number);
  }
};
struct Checked {
  std::string name;
  std::int64_t amount = 0;
  void serialize(auto& archive) {
    archive(name);
    archive(amount);
    EXPECT_GT(amount, 0);
  }
};
struct Counted {
  std::vector<int> items;
  template <class Archive>
  void serialize(Archive& archive) {
    std::size_t count = Archive::is_saving::value ? items.size() : SIZE_MAX;
    archive(count);
    EXPECT_NE(count, SIZE_MAX);
  }
};

TEST(TypedSchema, LoadsTheValuesThatItMakesUp) {
  EXPECT_THAT(schema_of<Owner>(), HasSubstr("put.1\tint32"));
  EXPECT_THAT(schema_of<Checked>(), HasSubstr("put.2\tint64"));
  EXPECT_GT((keel::detail::schema_of_type<CerealCodec, Counted>("put", 1).newest_version()), 1u);
}

// The program makes no empty series, and its code relies on that.
enum class Check : std::uint8_t { after_load, always, between_calls, never_throws };
template <Check When>
struct Series {
  std::vector<Plain> samples;
  int cached = 0;
  std::string unit;
  template <class Archive>
  void serialize(Archive& archive) noexcept(When == Check::never_throws) {
    if constexpr (When == Check::between_calls) {
      archive(samples);
      EXPECT_FALSE(Archive::is_loading::value && samples.empty());
      archive(unit);
    } else {
      archive(samples, unit);
    }
    if constexpr (When == Check::always || When == Check::never_throws) {
      EXPECT_FALSE(samples.empty());
    } else {
      EXPECT_FALSE(Archive::is_loading::value && samples.empty());
    }
  }
};
struct SeriesWithName : Series<Check::after_load> {
  std::string name;
  bool is_cached = false;
  void serialize(auto& archive) {
    archive(cereal::base_class<Series<Check::after_load>>(this), name);
    EXPECT_FALSE(name.empty());
  }
};
template <class Sample, class Unit = std::string>
struct Unchecked {
  std::vector<Sample> samples;
  Unit unit;
  bool is_cached = false;
  void serialize(auto& archive) {
    archive(samples);
    archive(unit);
  }
};
struct Coloured {
  std::string name;
  Colour colour = Colour::red;
  void serialize(auto& archive) {
    std::string word = "red";
    archive(name);
    archive(word);
  }
};

TEST(TypedSchema, ShowsNoMadeUpValueToTheCodeThatFollowsALoad) {
  for (const std::string& text : {schema_of<Series<Check::after_load>>(), schema_of<Series<Check::always>>()}) {
    EXPECT_THAT(text, HasSubstr("required\tput.2\tstring"));
    EXPECT_THAT(text, testing::Not(HasSubstr("open\t")));
  }
  EXPECT_THAT(schema_of<Nested<Series<Check::between_calls>>>(), HasSubstr("put.2[][].1[].2\tstring"));
  EXPECT_THAT(schema_of<Series<Check::never_throws>>(), HasSubstr("part\tput\tstruct"));
  EXPECT_THAT(schema_of<SeriesWithName>(), HasSubstr("required\tput.3\tstring"));
}

template <class Balance>
struct Account {
  std::string owner;
  Balance balance = 0;
  std::map<int, int> cache;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(owner);
    if constexpr (!std::is_same_v<Balance, bool>) archive(balance);
    if (Archive::is_loading::value) cache.clear();
  }
};
struct Savings : Account<int> {
  bool is_locked = false;
  void serialize(auto& archive) { archive(cereal::base_class<Account<int>>(this), is_locked); }
};

template <bool IsSwapped>
struct Stamped {
  std::int64_t id = 0;
  std::int64_t at = 0;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(IsSwapped ? at : id);
    archive(IsSwapped ? id : at);
    EXPECT_FALSE(Archive::is_loading::value && id == 0);
  }
};
struct Owned : Stamped<false> {
  std::string owner;
  void serialize(auto& archive) { archive(cereal::base_class<Stamped<false>>(this), owner); }
};

TEST(TypedSchema, CountsCallsOfOneTypeBeforeTheCodeThatFollowsALoad) {
  EXPECT_THAT((refusal<Stamped<false>, Stamped<true>>()), HasSubstr("put.1 was"));
  EXPECT_THAT(schema_of<Owned>(), HasSubstr("required\tput.3\tstring"));
}

TEST(TypedSchema, ChecksAllCallsBeforeTheCodeThatFollowsALoad) {
  EXPECT_THAT((refusal<Account<std::int64_t>, Account<std::uint64_t>>()), HasSubstr("put.2 was 'int64'"));
  EXPECT_THAT((refusal<Account<std::int64_t>, Account<bool>>()), HasSubstr("put.2 is gone"));
  EXPECT_THAT(schema_of<Savings>(), HasSubstr("required\tput.3\tbool"));
}

// Keel 0.5 has recorded these types with all their fields.
TEST(TypedSchema, FitsARecordWithFieldsThatItCannotSee) {
  EXPECT_EQ((refusal<Unchecked<Plain, Plain>, Series<Check::between_calls>>()), "");
  EXPECT_EQ((refusal<Unchecked<Plain>, Series<Check::never_throws>>()), "");
  EXPECT_EQ((refusal<Plain, Coloured>()), "");
  EXPECT_THAT((refusal<Unchecked<Pay<Form::unmarked>>, Series<Check::between_calls>>()),
              HasSubstr("put.1[].3 is gone"));
  EXPECT_THAT((refusal<Unchecked<Plain, int>, Unchecked<Plain>>()), HasSubstr("put.2 was 'int32'"));
}

template <std::size_t Size>
struct Grid {
  static inline int visits = 0;
  std::array<int, Size> cells = {};
  void serialize(auto& archive) {
    ++visits;
    for (int& cell : cells)
      archive(cell);
  }
};

TEST(TypedSchema, IsBounded) { EXPECT_LT(schema_of<Grid<100'000>>().size(), 2'000'000u); }

TEST(TypedSchema, MustNotOutgrowItsRecord) {
  std::string own = "part\ta\tint\t1\t\t\t\n";
  own += "part\t" + std::string(max_schema_bytes, 'b') + "\tint\t2\t\t\t\n";
  EXPECT_TRUE(SchemaComparison(own, "", 1).check(2));
  EXPECT_TRUE(SchemaComparison(own, "a\tint\t1\t0\n", 1).check(1));
  EXPECT_FALSE(SchemaComparison(own, "a\tint\t1\t0\n", 1).check(2));
}

struct Sink {
  void execute(const auto& /*command*/) {}
};
struct Forgiving : Sink {
  static constexpr std::array schema_exceptions = {"put"};
};
template <class T, class State = Sink, class... More>
using Putter = TypedMachine<TypedApi<CerealCodec, 1, TypedCommand<"put", T>, More...>, State>;

struct Scheduler {
  void execute(int /*number*/, const Command& /*command*/) {}
  void execute(const Plain& /*pay*/) {}
  void execute(Clear /*clear*/) {}
};
template <class T>
struct Holder : Sink {
  T held;
  void serialize(auto& archive) { archive(held); }
};

TEST(TypedSchema, IsDescribedOnce) {
  Putter<Grid<2>> first;
  Putter<Grid<2>> second;
  EXPECT_EQ(first.machine_traits().parts.schema->describe(), second.machine_traits().parts.schema->describe());
  EXPECT_EQ(Grid<2>::visits, 1);
}

TEST(TypedSchema, SavesTheFirstStateThatTheProgramHasGiven) {
  using State = Holder<std::pair<Owner, std::vector<Owner>>>;
  State first;
  first.held.first.number = std::make_unique<int>(7);
  Putter<int, State> machine(std::move(first));
  EXPECT_THAT(machine.machine_traits().parts.schema->describe(), HasSubstr("State.1.2[].1\tint32"));
  EXPECT_EQ(*machine.state().held.first.number, 7);
}

// The machines outlive the nodes.
struct KeptMachines {
  std::vector<std::unique_ptr<StateMachine>> machines;
};

class TypedReleases : private KeptMachines, public Programs {
 protected:
  template <class Machine>
  Program release() {
    return {.instead = machines.emplace_back(std::make_unique<Machine>()).get()};
  }
  template <class Machine>
  void roll() {
    for (const std::uint64_t id : {1u, 2u, 3u})
      start(id, release<Machine>());
    lead(1);
    wait(2s);
  }
  // The version that all members have, and the used one.
  std::string versions() {
    const auto members = status(1).members;
    return std::to_string(members->machine_version) + " " + std::to_string(members->used_version());
  }
  void upgrade_shop() {
    roll<OldShopMachine>();
    ASSERT_TRUE(submit(2, stock)->ok());
    roll<ShopMachine>();
    ASSERT_TRUE(submit(2, stock)->ok());
    ASSERT_EQ(versions(), "2 1");
  }

  const std::string stock = ShopApi::encode(Stock<2>{{{"hat"}}});
};

TEST_F(TypedReleases, GoBackUntilSomethingNewIsUsed) {
  upgrade_shop();
  compact(3);
  start(3, release<OldShopMachine>());
  wait(2s);
  EXPECT_EQ(versions(), "1 1");
  EXPECT_EQ(submit(2, ShopApi::encode(Clear{}))->code(), ErrorCode::wrong_version);
  EXPECT_EQ(verify(1), "equal: agrees agrees agrees");
  roll<ShopMachine>();
  EXPECT_TRUE(submit(2, ShopApi::encode(Clear{}))->ok());
  EXPECT_EQ(try_start(3, release<OldShopMachine>()).error().code, ErrorCode::wrong_version);
}

TEST_F(TypedReleases, UseTheirVersionWithAResultThatHasNewFields) {
  upgrade_shop();
  EXPECT_TRUE(submit(1, ShopApi::encode(Take{"hat"}))->ok());
  EXPECT_EQ(versions(), "2 2");
}

TEST_F(TypedReleases, UseTheirVersionWhileAMemberIsDown) {
  upgrade_shop();
  crash(3);
  start(1, release<ShopMachine>());
  wait(5s);  // the node compares its state with that of node 2 first
  lead(1);
  EXPECT_TRUE(submit(2, ShopApi::encode(Clear{}))->ok());
}

TEST_F(TypedReleases, ShowTheirVersionToADerivedMachine) {
  struct Derived : ShopMachine {};
  upgrade_shop();
  roll<Derived>();
  EXPECT_TRUE(submit(1, stock)->ok());
  EXPECT_EQ(versions(), "2 2");
}

TEST_F(TypedReleases, AreFoundedWithoutAnAbsentMinority) {
  start(1, release<ShopMachine>());
  start(2, release<ShopMachine>());
  lead(1);
  EXPECT_EQ(versions(), "2 2");
  EXPECT_TRUE(submit(2, stock)->ok());
  EXPECT_THAT(status(2).members->schema, HasSubstr("clear"));
}

TEST_F(TypedReleases, ThatWouldMisreadNeitherStartNorJoin) {
  using Swapped = Putter<Pay<Form::swapped>>;
  roll<Putter<Plain>>();
  compact(1);
  compact(3);
  EXPECT_EQ(try_start(3, release<Swapped>()).error().code, ErrorCode::invalid);
  start(3, release<Putter<Plain>>());
  join(4, release<Swapped>());
  EXPECT_THAT(status(4).failure.value_or(Error{}).message, HasSubstr("put.1 was"));
  EXPECT_TRUE(submit(3, "garbage")->ok());
}

TEST_F(TypedReleases, MayChangeAPartOnPurpose) {
  roll<Putter<Plain>>();
  compact(1);
  roll<Putter<int, Forgiving>>();
  EXPECT_TRUE(submit(1, Putter<int>::Calls::encode(7))->ok());
  roll<Putter<int>>();
  EXPECT_FALSE(try_start(3, release<Putter<Plain>>()));
}

TEST_F(TypedReleases, KeepUnmarkedPartsOutOfTheLogUntilAllHaveThem) {
  using Choice = std::variant<int, bool>;
  using Old = Putter<std::variant<int>>;
  using New = Putter<Choice, Sink, TypedCommand<"clear", Clear>>;
  roll<Old>();
  roll<New>();
  EXPECT_TRUE(submit(1, New::Calls::encode(Choice(1)))->ok());
  start(3, release<Old>());
  wait(2s);
  EXPECT_TRUE(submit(1, New::Calls::encode(Choice(1)))->ok());
  EXPECT_EQ(submit(2, New::Calls::encode(Choice(true)))->code(), ErrorCode::wrong_version);
  EXPECT_THAT(submit(1, New::Calls::encode(Clear{}))->text(), HasSubstr("uses clear, and member 3"));
  roll<New>();
  EXPECT_TRUE(submit(2, New::Calls::encode(Choice(true)))->ok());
  EXPECT_FALSE(try_start(3, release<Old>()));
}

TEST_F(TypedReleases, UseUnmarkedPartsWithACommandThatCanSetATimer) {
  using Old = Putter<int, Scheduler, TypedCommand<"pay", Plain>>;
  using New = Putter<int, Scheduler, TypedCommand<"pay", Plain>, TypedCommand<"clear", Clear>>;
  roll<Old>();
  roll<New>();
  EXPECT_TRUE(submit(1, New::Calls::encode(Plain{}))->ok());
  start(3, release<Old>());
  wait(2s);
  EXPECT_TRUE(submit(1, New::Calls::encode(1))->ok());
  roll<New>();
  EXPECT_TRUE(submit(1, New::Calls::encode(1))->ok());
  EXPECT_FALSE(try_start(3, release<Old>()));
}

template <bool IsNew>
struct Expiring {
  int cleared = 0;
  void execute(int seconds, const Command& command) {
    using Api = TypedApi<CerealCodec, 1, TypedCommand<"clear", Clear>>;
    if (IsNew) (void)Api::schedule(command, "t", command.time() + std::chrono::seconds(seconds), Clear{});
  }
  void execute(Clear /*clear*/) { ++cleared; }
  void serialize(auto& archive) { archive(cleared); }
};

TEST_F(TypedReleases, TakeTheStateOfAMemberThatCanReadATimer) {
  using Old = Putter<int, Expiring<false>>;
  using New = Putter<int, Expiring<true>, TypedCommand<"clear", Clear>>;
  const auto named = [](Program program, std::uint64_t name) {
    program.adjust = [name](NodeOptions& options) { options.release = name; };
    return program;
  };
  const auto start_one = [this](std::uint64_t id, const Program& program) {
    start(id, program);
    wait(3s);
  };
  for (const std::uint64_t id : {1u, 2u, 3u})
    start_one(id, named(release<Old>(), 1));
  for (const std::uint64_t id : {1u, 2u})
    start_one(id, named(release<New>(), 2));
  ASSERT_TRUE(submit(1, Old::Calls::encode(20))->ok());
  const Program old = named(release<Old>(), 1);
  start_one(2, old);  // the old release leads again, with the timer
  ASSERT_NE(leader(), 1u);
  wait(30s);
  EXPECT_EQ(verify(1), "equal: agrees agrees agrees");
  EXPECT_EQ(dynamic_cast<Old&>(*old.instead).state().cleared, 1);
}

TEST_F(TypedReleases, UseUnmarkedPartsOfTheStateWithAnyCommand) {
  using Old = Putter<int, Holder<std::variant<int>>>;
  using New = Putter<int, Holder<std::variant<int, Plain>>>;
  roll<Old>();
  roll<New>();
  EXPECT_TRUE(submit(1, New::Calls::encode(1))->ok());
  EXPECT_FALSE(try_start(3, release<Old>()));
  EXPECT_TRUE(try_start(3, release<New>()));
}

TEST_F(TypedReleases, RecordTheirSchemaWhenTheFormatLevelRises) {
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    Program program = release<OldShopMachine>();
    program.adjust = [](NodeOptions& options) { options.founding_format = 3; };
    start(id, program);
  }
  lead(1);
  EXPECT_TRUE(submit(1, stock)->ok());
  EXPECT_EQ(status(1).members->schema, "");
  node(1).change_members({}, {.cluster = {.format_level = 4}}, {});
  wait(2s);
  EXPECT_THAT(status(2).members->schema, HasSubstr("stock"));
}

TEST(TypedSchema, IsStoredOnlyFromFormatLevelFour) {
  const Configuration first = make_genesis("test", TestCluster::members(1)).configuration;
  const Configuration typed = with_records(first, {.format_level = 4, .offered_version = 3, .schema = "text"});
  EXPECT_EQ(typed.used_version(), 1u);
  EXPECT_EQ(decode_configuration(encode(typed).bytes()).value(), typed);
  EXPECT_EQ(with_records(first, {.format_level = 3, .offered_version = 3, .schema = "text"}),
            with_records(first, {.format_level = 3}));
}

TEST(TypedGroups, GoBackUntilSomethingNewIsUsed) {
  const TemporaryDirectory folder;
  const ReservedPort port;
  const auto open = [&]<class Machine>(std::type_identity<Machine> /*machine*/) {
    return Host::open({.cluster = "shops",
                       .id = 1,
                       .hosts = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                       .directory = folder.path() / "host",
                       .make_machine = [](const GroupInfo& /*group*/) { return std::make_unique<Machine>(); },
                       .sessions = SessionLimits(),
                       .election_timeout = 50ms,
                       .heartbeat_interval = 10ms});
  };
  const auto stocks = [](Result<Host> host) {
    if (!host) return false;
    (void)host->create_group({.id = 7, .voters = {1}}).get();
    const auto stock = [&] { return typed<ShopApi>(*host->group(7)).submit(Stock<2>{{{"hat"}}}).get().has_value(); };
    return host->group(7) && stock() && stock();
  };
  using Changed = TypedMachine<TypedApi<CerealCodec, 1, TypedCommand<"stock", Stock<1>, std::size_t>>, Shop<1>>;
  EXPECT_TRUE(stocks(open(std::type_identity<OldShopMachine>())));
  EXPECT_TRUE(stocks(open(std::type_identity<ShopMachine>())));
  EXPECT_FALSE(stocks(open(std::type_identity<Changed>())));
  EXPECT_TRUE(stocks(open(std::type_identity<OldShopMachine>())));
}

TEST(TypedGroups, AreImportedOnlyByAReleaseThatFitsTheBackup) {
  using Old = Putter<int, Holder<Plain>>;
  const TemporaryDirectory folder;
  const ReservedPort port;
  const auto make = [](const GroupInfo& group) -> std::unique_ptr<StateMachine> {
    if (group.id == 8) return std::make_unique<Putter<int, Holder<Pay<Form::swapped>>>>();
    return std::make_unique<Old>();
  };
  auto host = Host::open({.cluster = "shops",
                          .id = 1,
                          .hosts = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                          .directory = folder.path() / "host",
                          .make_machine = make,
                          .election_timeout = 50ms,
                          .heartbeat_interval = 10ms});
  ASSERT_TRUE(host && host->create_group({.id = 7, .voters = {1}}).get());
  ASSERT_TRUE(host->group(7)->submit(Old::Calls::encode(1)).get());
  const auto backup = folder.path() / "backup";
  ASSERT_TRUE(host->group(7)->backup(backup).get());

  const auto refused = host->import_group({.id = 8, .voters = {1}}, backup).get();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::invalid);
  EXPECT_THAT(refused.error().message, HasSubstr("State.1.1 was"));
  ASSERT_TRUE(host->import_group({.id = 9, .voters = {1}}, backup).get());
  EXPECT_TRUE(host->group(9)->submit(Old::Calls::encode(1)).get());
}

}  // namespace
}  // namespace keel::test::schemas
