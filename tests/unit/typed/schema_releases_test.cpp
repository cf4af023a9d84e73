// The schema and the used version in a cluster: which releases start, and which calls pass.
#include <array>
#include <memory>

#include "../node/programs.hpp"
#include "keel/host.hpp"
#include "reserved_port.hpp"
#include "schema_types.hpp"
#include "temporary_directory.hpp"
#include "typed_shop.hpp"

namespace keel::test::schemas {
namespace {

using testing::HasSubstr;

struct Forgiving : Sink {
  static constexpr std::array schema_exceptions = {"put"};
};

struct Scheduler {
  void execute(int /*number*/, const Command& /*command*/) {}
  void execute(const Plain& /*pay*/) {}
  void execute(Clear /*clear*/) {}
};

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
  EXPECT_THAT(status(4).failure.value_or(Error{}).message, HasSubstr("have changed places (put.1, put.2)"));
  EXPECT_TRUE(submit(3, "garbage")->ok());
}

TEST_F(TypedReleases, SayThatAMarkIsAboveTheVersionOfTheApi) {
  using Marked = Putter<Pay<Form::marked>>;
  roll<Marked>();
  const auto refused = submit(1, Marked::Calls::encode(Pay<Form::marked>{.from = "", .to = "", .fee = 1}));
  EXPECT_EQ(refused->code(), ErrorCode::wrong_version);
  EXPECT_THAT(refused->text(), HasSubstr("raise the version in TypedApi to 2"));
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
    program.adjust = [](NodeOptions& options) { options.internal.max_automatic_format = 3; };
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
  EXPECT_THAT(refused.error().message, HasSubstr("have changed places (State.1.1, State.1.2)"));
  ASSERT_TRUE(host->import_group({.id = 9, .voters = {1}}, backup).get());
  EXPECT_TRUE(host->group(9)->submit(Old::Calls::encode(1)).get());
}

}  // namespace
}  // namespace keel::test::schemas
