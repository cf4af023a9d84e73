// A typed command that a replica cannot decode never enters the log, and one that is in the log is never dropped.
#include <array>
#include <optional>

#include <gtest/gtest.h>

#include "keel/client.hpp"
#include "keel/port/threaded_machine.hpp"
#include "keel/replica/lite.hpp"
#include "keel/typed/caller.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"
#include "typed_shop.hpp"

namespace keel::test {
namespace {

class UnreadableCommands : public testing::Test {
 protected:
  using Other = TypedApi<CerealCodec, 1, TypedCommand<"take", Note>, TypedCommand<"steal", Take>>;

  Replica open(StateMachine& machine, std::uint64_t id, std::uint64_t size, std::uint16_t level = newest_format) {
    ReplicaOptions options{.cluster = "shop",
                           .id = id,
                           .members = {},
                           .directory = folder_.path() / std::to_string(id),
                           .election_timeout = std::chrono::milliseconds(size == 1 ? 50 : 300),
                           .heartbeat_interval = std::chrono::milliseconds(10),
                           .clients = {.listen = "127.0.0.1:0"}};
    for (std::uint64_t member = 1; member <= size; ++member)
      options.members[member] = "127.0.0.1:" + std::to_string(ports_.at(member - 1).number());
    options.closing_snapshot_time = Duration();  // each start replays, as after a kill
    options.tune = [level](ReplicaSettings& settings) { settings.node.internal.max_automatic_format = level; };
    return Replica::open(std::move(options), machine).value();
  }

  template <class Target>
  static void expect_refusals(Target& target) {
    EXPECT_EQ(typed<Other>(target).submit(Take{}, patient).get().error(),
              detail::error_for(detail::ReplyStatus::unknown, "steal"));
    EXPECT_EQ(typed<Other>(target).submit(Note{}, patient).get().error(),
              detail::error_for(detail::ReplyStatus::malformed, "take"));
  }

  static constexpr CallOptions patient{.timeout = std::chrono::minutes(1)};
  TemporaryDirectory folder_;
  std::array<ReservedPort, 2> ports_;
};

TEST_F(UnreadableCommands, AreRefusedOnEveryPath) {
  struct Wrapped {
    ShopMachine shop;
    ThreadedMachine threaded{shop};
  };
  std::array<Wrapped, 2> machines;
  Replica first = open(machines[0].threaded, 1, 2);
  auto before_election = typed<Other>(first).submit(Take{}, patient);
  Replica second = open(machines[1].threaded, 2, 2);
  EXPECT_EQ(before_election.get().error().code, ErrorCode::unsupported);

  for (Replica* replica : {&first, &second}) {
    auto session = replica->open_session(patient).get().value();
    Client client =
        Client::open({.servers = {replica->client_address()}, .cluster = "shop", .exactly_once = true}).value();
    expect_refusals(*replica);
    expect_refusals(session);
    expect_refusals(client);
    EXPECT_EQ(replica->submit_all({Other::encode(Take{})}, patient).get().value().at(0).error().code,
              ErrorCode::invalid);
    EXPECT_TRUE(typed<ShopApi>(session).submit(Take{}, patient).get());
    EXPECT_TRUE(typed<ShopApi>(client).submit(Take{}, patient).get());
  }
}

// At format level 3 no schema keeps that release from starting.
TEST_F(UnreadableCommands, StopAReleaseThatHasRenamedThemAndAreKeptForTheEarlierOne) {
  {
    OldShopMachine earlier;
    Replica replica = open(earlier, 1, 1, 3);
    ASSERT_TRUE(typed(replica, earlier).submit(Stock<1>{{{"hat"}}}, patient).get());
  }
  {
    using Renamed = TypedApi<CerealCodec, 1, TypedCommand<"supply", Stock<1>, std::size_t>,
                             TypedQuery<"count", Count, std::size_t>>;
    TypedMachine<Renamed, Shop<1>> later;
    Replica replica = open(later, 1, 1);
    const auto counted = typed(replica, later).read(Count{}).get();
    ASSERT_FALSE(counted);
    const std::string why = replica.status().get().value().failure.value().message;
    EXPECT_TRUE(why.contains("cannot decode the command 'stock'")) << why;
  }
  OldShopMachine earlier;
  Replica replica = open(earlier, 1, 1);
  EXPECT_EQ(typed(replica, earlier).read(Count{}).get().value(), 1u);
}

}  // namespace
}  // namespace keel::test
