// The caller's context on a command, through replicas and hosts with real threads.
#include <future>
#include <memory>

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

using Visit = std::function<void()>;

struct VisitingShop : ShopMachine {
  Reply execute(const Command& command) override {
    if (command.context) (*static_cast<Visit*>(command.context.get()))();
    return ShopMachine::execute(command);
  }
};

template <class Caller>
concept TakesTypedContext = requires(Caller caller) { caller.submit(Take{}, Context()); };
static_assert(!keel::detail::TakesContext<Client> && !TakesTypedContext<TypedCaller<ShopApi, Client>>);

class CallersContext : public testing::Test {
 protected:
  template <class Target>
  void expect_context_arrives(Target&& target) {
    int visits = 0;
    const auto visit = std::make_shared<Visit>([&] { ++visits; });
    EXPECT_EQ(target.submit(command_, visit).get().value().context, visit);
    EXPECT_EQ(target.submit(command_, visit, {.timeout = std::chrono::minutes(1)}).get().value().context, visit);
    auto [done, future] = make_future<Applied>();
    target.submit(command_, visit, {}, std::move(done));
    EXPECT_EQ(future.get().value().context, visit);
    EXPECT_TRUE(typed<ShopApi>(target).submit(Take{}, visit).get());
    EXPECT_EQ(target.submit(command_, {}).get().value().context, nullptr);
    EXPECT_EQ(visits, 4);
  }
  boost::asio::awaitable<Context> submit_in_coroutine(Context context) {
    const Result<Applied> applied = co_await replica_.submit(command_, context, {}, boost::asio::use_awaitable);
    co_return applied.value().context;
  }

  const std::string command_ = ShopApi::encode(Take{});
  TemporaryDirectory folder_;
  ReservedPort port_;
  VisitingShop machine_;
  ThreadedMachine threaded_{machine_};
  Replica replica_ = Replica::open({.cluster = "shop",
                                    .id = 1,
                                    .members = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                                    .directory = folder_.path() / "data",
                                    .start = Start::new_cluster},
                                   threaded_)
                         .value();
};

TEST_F(CallersContext, ReachesTheMachineAndTheResultOfAReplica) {
  expect_context_arrives(replica_);
  expect_context_arrives(replica_.open_session().get().value());
  const auto visit = std::make_shared<Visit>([] {});
  boost::asio::io_context loop;
  auto returned = boost::asio::co_spawn(loop, submit_in_coroutine(visit), boost::asio::use_future);
  loop.run();
  EXPECT_EQ(returned.get(), visit);
}

TEST_F(CallersContext, ReachesTheMachineAndTheResultOfAGroup) {
  const ReservedPort port;
  Host host = Host::open({.cluster = "shops",
                          .id = 1,
                          .hosts = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                          .directory = folder_.path() / "host",
                          .make_machine = [](const GroupInfo& /*group*/) { return std::make_unique<VisitingShop>(); },
                          .sessions = SessionLimits(),
                          .election_timeout = std::chrono::milliseconds(50),
                          .heartbeat_interval = std::chrono::milliseconds(10)})
                  .value();
  ASSERT_TRUE(host.create_group({.id = 7, .voters = {1}}).get());
  expect_context_arrives(host.group(7).value());
  expect_context_arrives(host.group(7)->open_session().get().value());
}

TEST_F(CallersContext, OutlivesItsTimeoutWhileTheMachineUsesIt) {
  ASSERT_TRUE(replica_.submit(command_).get());
  std::promise<void> may_return;
  std::weak_ptr<Visit> weak;
  auto visit = std::make_shared<Visit>([&] {
    may_return.get_future().wait();
    EXPECT_FALSE(weak.expired());
  });
  weak = visit;
  EXPECT_FALSE(replica_.submit(command_, std::move(visit), {.timeout = std::chrono::milliseconds(200)}).get());
  may_return.set_value();
  EXPECT_TRUE(replica_.submit(command_).get());
  replica_.close();
  EXPECT_TRUE(weak.expired());
}

}  // namespace
}  // namespace keel::test
