// Typed calls through a replica, a session, a client and a host's group.
#include <thread>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>

#include "keel/client.hpp"
#include "keel/host.hpp"
#include "keel/typed/asio.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"
#include "typed_shop.hpp"

namespace keel::test {
namespace {

class TypedCalls : public testing::Test {
 protected:
  template <class Caller>
  static void expect_commands_work(const Caller& shop) {
    const Result<std::size_t> stocked = shop.submit(Stock<2>{{{"hat"}, {"cap"}}}).get();
    EXPECT_EQ(stocked.value(), 2u);
    EXPECT_EQ(shop.submit(Take{"hat"}).get().value().value().name, "hat");
    EXPECT_EQ(shop.submit(Take{"hat"}).get().value().error(), Refusal::sold_out);
  }

  template <class Caller>
  static boost::asio::awaitable<std::size_t> stock_and_count(Caller shop) {
    const std::thread::id thread = std::this_thread::get_id();
    const Stock<2> stock{{{"hat"}}};
    const Count count;
    const CallOptions call;
    const ReadOptions read;
    const auto stocked = co_await shop.submit(stock, call, boost::asio::use_awaitable);
    EXPECT_EQ(std::this_thread::get_id(), thread);
    const auto counted = co_await shop.read(count, read, boost::asio::use_awaitable);
    EXPECT_EQ(std::this_thread::get_id(), thread);
    co_return stocked.value() + counted.value();
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
  ShopMachine machine_;
  Replica replica_ =
      Replica::open({.cluster = "shop",
                     .id = 1,
                     .members = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                     .directory = folder_.path() / "data",
                     .election_timeout = std::chrono::milliseconds(50),  // the first start waits so long
                     .heartbeat_interval = std::chrono::milliseconds(10),
                     .clients = {.listen = "127.0.0.1:0",
                                 .answer = [this](std::string_view query) { return machine_.answer(query); }}},
                    machine_)
          .value();
  Client client_ = Client::open({.servers = {replica_.client_address()}, .cluster = "shop"}).value();
};

TEST_F(TypedCalls, WorkOnEveryTarget) {
  auto session = replica_.open_session().get().value();
  expect_commands_work(typed(replica_, machine_));
  expect_commands_work(typed<ShopApi>(session));
  expect_commands_work(typed<ShopApi>(client_));
  EXPECT_EQ(typed(replica_, machine_).read(Count{}).get().value(), 1u);
  EXPECT_EQ(typed<ShopApi>(client_).read(Count{}, {.level = ReadLevel::local}).get().value(), 1u);
}

TEST_F(TypedCalls, TakeCallbacksAndCoroutines) {
  std::promise<std::size_t> stocked;
  typed<ShopApi>(client_).submit(Stock<2>{}, {}, Completion<std::size_t>());
  typed<ShopApi>(client_).submit(Stock<2>{{{"hat"}}}, {},
                                 [&](Result<std::size_t> result) { stocked.set_value(result.value()); });
  EXPECT_EQ(stocked.get_future().get(), 1u);

  boost::asio::io_context loop;
  auto on_replica = boost::asio::co_spawn(loop, stock_and_count(typed(replica_, machine_)), boost::asio::use_future);
  auto on_client = boost::asio::co_spawn(loop, stock_and_count(typed<ShopApi>(client_)), boost::asio::use_future);
  loop.run();
  EXPECT_EQ(on_replica.get(), 2u);
  EXPECT_EQ(on_client.get(), 2u);
}

TEST_F(TypedCalls, PassOnErrorsAndLeaveTheMachineRunning) {
  using Other = TypedApi<CerealCodec, 3, TypedCommand<"take", Note>, TypedCommand<"steal", Take>,
                         TypedCommand<"clear", Clear, void, 3>>;
  const auto other = typed<Other>(client_);
  EXPECT_EQ(other.submit(Note{}).get().error().code, ErrorCode::invalid);
  EXPECT_EQ(other.submit(Take{}).get().error().code, ErrorCode::unsupported);
  EXPECT_EQ(other.submit(Clear{}).get().error().code, ErrorCode::wrong_version);
  const auto shop = typed(replica_, machine_);
  expect_commands_work(shop);
  replica_.close();
  EXPECT_EQ(shop.submit(Take{}).get().error().code, ErrorCode::stopping);
}

TEST_F(TypedCalls, SetTimersThatExecuteCommands) {
  const auto shop = typed(replica_, machine_);
  ASSERT_TRUE(shop.submit(Stock<2>{{{"hat"}}}).get());
  EXPECT_EQ(shop.submit(TakeLater{"", "hat"}).get().value().error(), Refusal::no_timer);
  ASSERT_TRUE(shop.submit(TakeLater{"1", "hat"}).get().value());
  while (shop.read(Count{}).get().value() > 0)
    std::this_thread::yield();
}

// The child gets the hat.
struct ShopShard : ShopMachine, Splittable {
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& /*child*/) override {
    Shop<2> part;
    if (const auto hat = mutable_state().execute(Take{"hat"})) part.execute(Stock<2>{{*hat}});
    return ShopMachine(std::move(part)).snapshot();
  }
};

TEST_F(TypedCalls, WorkOnGroups) {
  const ReservedPort port;
  Host host = Host::open({.cluster = "shops",
                          .id = 1,
                          .hosts = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                          .directory = folder_.path() / "host",
                          .make_machine = [](const GroupInfo& /*group*/) { return std::make_unique<ShopShard>(); },
                          .sessions = SessionLimits(),
                          .election_timeout = std::chrono::milliseconds(50),
                          .heartbeat_interval = std::chrono::milliseconds(10),
                          .clients = {.listen = "127.0.0.1:0"},
                          .answer =
                              [](const GroupInfo& /*group*/, const StateMachine& machine, std::string_view query) {
                                return dynamic_cast<const ShopMachine&>(machine).answer(query);
                              }})
                  .value();
  ASSERT_TRUE(host.create_group({.id = 7, .voters = {1}}).get());
  Client client = Client::open({.servers = {host.client_address()}, .cluster = "shops"}).value();
  const auto shop = typed<ShopMachine>(host.group(7).value());
  const auto remote = typed<ShopApi>(client.group(7));
  using Other = TypedApi<CerealCodec, 1, TypedCommand<"steal", Take>>;
  EXPECT_EQ(typed<Other>(*host.group(7)).submit(Take{}).get().error().code, ErrorCode::unsupported);
  expect_commands_work(shop);
  EXPECT_EQ(typed<Other>(client.group(7)).submit(Take{}).get().error().code, ErrorCode::unsupported);
  expect_commands_work(remote);
  expect_commands_work(typed<ShopApi>(host.group(7)->open_session().get().value()));

  boost::asio::io_context loop;
  auto sum = boost::asio::co_spawn(loop, stock_and_count(shop), boost::asio::use_future);
  loop.run();
  EXPECT_EQ(sum.get(), 4u);

  ASSERT_TRUE(host.group(7)->split({.child = 8}).get());
  EXPECT_EQ(remote.read(Count{}).get().value(), 1u);
  EXPECT_TRUE(typed<ShopApi>(client.group(8)).submit(Take{"hat"}).get().value());
}

}  // namespace
}  // namespace keel::test
