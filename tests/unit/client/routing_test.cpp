// How a client finds a server, and keeps its calls moving, when servers are dead, frozen or slow.
#include <algorithm>
#include <array>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/dispatcher.hpp"
#include "test_executor.hpp"

namespace keel::client {
namespace {

using namespace std::chrono_literals;
using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

enum class Health : std::uint8_t { up, dead, frozen };

struct FakeServer {
  NodeId node;
  Health health = Health::up;
  Duration round_trip = 1ms;
  int dials = 0;
  int connection = 0;  // changes when the client opens or closes one
  std::vector<Request> received = {};
};

// A client, and servers that answer by themselves. They never answer a request that begins with "stuck". The body of an
// answer is the id of the node that gave it.
class FakeCluster : private Connections {
 public:
  using Pending = std::shared_ptr<std::optional<Result<Answer>>>;

  explicit FakeCluster(std::size_t size, std::uint64_t seed = 1, bool exactly_once = false) {
    Dispatcher::Options options{{}, exactly_once, seed, [this](std::string_view line) { log.emplace_back(line); }};
    for (std::size_t i = 0; i < size; ++i) {
      servers.push_back({.node = NodeId(i + 1)});
      options.servers.push_back("server " + std::to_string(i));
    }
    dispatcher_.emplace(options, static_cast<Connections&>(*this), executor_);
  }

  Pending call(std::string body, Duration timeout = 10s, RequestKind kind = RequestKind::command) {
    auto result = std::make_shared<std::optional<Result<Answer>>>();
    dispatcher_->call({.kind = kind, .body = std::move(body)}, timeout,
                      [result](Result<Answer> answer) { *result = std::move(answer); });
    return result;
  }
  // Returns how long it took.
  Duration finish(const Pending& call) {
    const Instant began = executor_.now();
    while (!*call)
      run_for(1ms);
    return executor_.now() - began;
  }
  // Makes a call every 50 ms, and returns the node that answered the last one.
  NodeId work_for(Duration time) {
    Pending last;
    for (const Instant end = executor_.now() + time; executor_.now() < end; run_for(50ms))
      finish(last = call("work"));
    return last->value() ? NodeId(std::stoull(last->value()->body)) : nobody;
  }
  void run_for(Duration time) { executor_.advance(time); }
  [[nodiscard]] int dials() const {
    return std::accumulate(servers.begin(), servers.end(), 0, [](int sum, const auto& it) { return sum + it.dials; });
  }

  std::vector<FakeServer> servers;
  NodeId leader = NodeId(1);
  std::uint64_t max_request_bytes = 100;
  Duration time_per_byte{};
  std::vector<std::string> log;

 private:
  void reply(std::size_t server, Duration delay, std::move_only_function<void()> task) {
    executor_.at(executor_.now() + delay,
                 [this, server, connection = servers[server].connection, task = std::move(task)]() mutable {
                   if (servers[server].connection != connection || servers[server].health == Health::frozen) return;
                   if (servers[server].health == Health::up) return task();
                   close(server);
                   dispatcher_->on_lost(server, {ErrorCode::io, "refused"});
                 });
  }
  void connect(std::size_t server) override {
    ++servers[server].dials;
    ++servers[server].connection;
    reply(server, 2 * servers[server].round_trip, [this, server] {
      dispatcher_->on_welcome(server,
                              {.node = servers[server].node, .leader = leader, .max_request_bytes = max_request_bytes});
    });
  }
  void send(std::size_t server, const Request& request) override {
    if (request.kind != RequestKind::ping) servers[server].received.push_back(request);
    if (request.body.starts_with("stuck")) return;
    uploaded_ = std::max(uploaded_, executor_.now()) + time_per_byte * static_cast<int>(request.body.size());
    reply(server, uploaded_ - executor_.now() + servers[server].round_trip, [this, server, id = request.id] {
      dispatcher_->on_answer(server,
                             {.id = id, .leader = leader, .body = std::to_string(servers[server].node.value())});
    });
  }
  void close(std::size_t server) override { ++servers[server].connection; }

  test::TestExecutor executor_;
  Instant uploaded_;  // when all that was sent has arrived
  std::optional<Dispatcher> dispatcher_;
};

Outcome outcome_of_call(const FakeCluster::Pending& call) { return outcome_of(call->value().error().code); }

TEST(Routing, ReachesTheLeaderPastDeadAndFrozenServersInAnyOrder) {
  std::array<std::size_t, 5> place{0, 1, 2, 3, 4};
  std::uint64_t seed = 0;
  do {
    FakeCluster cluster(5, ++seed);
    cluster.servers[place[0]].health = Health::dead;
    cluster.servers[place[1]].health = Health::frozen;
    cluster.leader = cluster.servers[place[2]].node;
    ASSERT_LT(cluster.finish(cluster.call("first")), 400ms) << "seed " << seed;
    ASSERT_EQ(cluster.work_for(1s), cluster.leader) << "seed " << seed;
    const int dials = cluster.dials();
    cluster.work_for(10s);
    ASSERT_EQ(cluster.dials(), dials) << "seed " << seed;
  } while (std::ranges::next_permutation(place).found);
}

TEST(Routing, FindsALeaderThatHasMovedToAnotherAddress) {
  FakeCluster cluster(3);
  for (const std::uint64_t node : {1u, 2u, 3u}) {
    cluster.leader = NodeId(node);
    ASSERT_EQ(cluster.work_for(1s), cluster.leader);
  }
  cluster.servers[0].health = Health::dead;
  cluster.servers[1].node = cluster.leader = NodeId(1);
  EXPECT_EQ(cluster.work_for(1s), cluster.leader);
  cluster.servers[0] = {.node = cluster.leader = NodeId(4)};
  EXPECT_EQ(cluster.work_for(1s), cluster.leader);
}

TEST(Routing, SeldomDialsForALeaderThatItCannotReachButDoesNotGiveUp) {
  FakeCluster cluster(3);
  cluster.servers[0].health = Health::dead;
  EXPECT_NE(cluster.work_for(60s), nobody);
  EXPECT_LE(cluster.dials(), 30);
  cluster.servers[0].health = Health::up;
  EXPECT_EQ(cluster.work_for(11s), cluster.leader);
}

TEST(Routing, AFrozenServerDoesNotHideTheEndOfALongOutage) {
  for (Duration outage = 30s; outage < 50s; outage += 500ms) {
    FakeCluster cluster(3);
    cluster.servers[0].health = Health::frozen;
    cluster.servers[1].health = cluster.servers[2].health = Health::dead;
    const auto call = cluster.call("renew", 100s);
    cluster.run_for(outage);
    cluster.servers[1].health = cluster.servers[2].health = Health::up;
    ASSERT_LT(cluster.finish(call), 2500ms) << outage / 1ms;
  }
}

TEST(Routing, MovesWhatIsSafeToRepeatAwayFromAFrozenServer) {
  FakeCluster cluster(3, 1, true);
  cluster.work_for(1s);
  cluster.servers[0].health = Health::frozen;
  const auto command = cluster.call("command");
  const auto read = cluster.call("read", 10s, RequestKind::read);
  EXPECT_LT(cluster.finish(command) + cluster.finish(read), 1300ms);
  ASSERT_TRUE(command->value() && read->value());
  EXPECT_THAT(cluster.log, Contains(HasSubstr("server 0: no answer for 1.1 s")));

  const Request first = cluster.servers[0].received.end()[-2];
  const Request second = cluster.servers[std::stoull(command->value()->body) - 1].received.end()[-2];
  EXPECT_EQ(second.body, "command");
  EXPECT_EQ(std::pair(second.session, second.sequence), std::pair(first.session, first.sequence));
}

TEST(Routing, ACommandThatWasMovedMayHaveBeenAppliedByTheFrozenServer) {
  FakeCluster cluster(3, 1, true);
  cluster.work_for(1s);
  cluster.servers[0].health = Health::frozen;
  cluster.max_request_bytes = 1;
  const auto command = cluster.call("too large for the others");
  cluster.finish(command);
  EXPECT_EQ(outcome_of_call(command), Outcome::unknown);
}

TEST(Routing, EndsACommandAsUnknownWhenItsFrozenLeaderIsReplaced) {
  FakeCluster cluster(3);
  cluster.work_for(1s);
  cluster.servers[0].health = Health::frozen;
  const auto command = cluster.call("once");
  cluster.run_for(1600ms);
  ASSERT_FALSE(*command) << "the leader may only be slow";
  cluster.leader = NodeId(3);
  EXPECT_LE(cluster.finish(command), 250ms);
  EXPECT_EQ(outcome_of_call(command), Outcome::unknown);
  EXPECT_THAT(cluster.log, Contains("server 0: the server does not answer, and node 3 leads now"));
  EXPECT_EQ(cluster.work_for(1s), cluster.leader);
  for (const std::size_t other : {1u, 2u})
    EXPECT_EQ(std::ranges::count(cluster.servers[other].received, "once", &Request::body), 0);
}

TEST(Routing, ASlowLeaderStillAnswersItsCommandAndIsUsedAgain) {
  FakeCluster cluster(3);
  cluster.work_for(1s);
  cluster.servers[0].round_trip = 3s;
  const auto command = cluster.call("slow");
  cluster.run_for(2s);
  cluster.servers[0].round_trip = 1ms;
  EXPECT_LT(cluster.finish(cluster.call("meanwhile")), 10ms);
  cluster.finish(command);
  EXPECT_TRUE(command->value());
  EXPECT_EQ(cluster.work_for(1s), cluster.leader);
}

TEST(Routing, GetsPastASecondFrozenServer) {
  for (std::size_t second = 1; second < 5; ++second) {
    FakeCluster cluster(5);
    cluster.work_for(1s);
    cluster.servers[0].health = cluster.servers[second].health = Health::frozen;
    EXPECT_LT(cluster.finish(cluster.call("read", 10s, RequestKind::read)), 1600ms);
  }
}

TEST(Routing, NoticesAFrozenServerAlthoughEveryCallExpiresSooner) {
  FakeCluster cluster(3);
  cluster.work_for(1s);
  cluster.servers[0].health = Health::frozen;
  FakeCluster::Pending last;
  for (int i = 0; i < 30; ++i)
    cluster.finish(last = cluster.call("hurried", 50ms));
  EXPECT_TRUE(last->value());
}

TEST(Routing, LeavesAFrozenServerWhileIdle) {
  FakeCluster cluster(3);
  cluster.work_for(1s);
  cluster.servers[0].health = Health::frozen;
  cluster.run_for(3500ms);
  EXPECT_LT(cluster.finish(cluster.call("later")), 10ms);
}

TEST(Routing, StaysWithAServerThatIsFarAwayOrBusyOrHasMuchToReceive) {
  FakeCluster cluster(3);
  cluster.max_request_bytes = 1'000'000;
  for (FakeServer& server : cluster.servers)
    server.round_trip = 1200ms;
  cluster.work_for(20s);
  const int dials = cluster.dials();
  cluster.finish(cluster.call("stuck, but pings are answered", 20s));
  cluster.work_for(10s);
  EXPECT_EQ(cluster.dials(), dials);
  EXPECT_THAT(cluster.log, IsEmpty());

  FakeCluster narrow(3);
  narrow.max_request_bytes = 1'000'000;
  narrow.time_per_byte = 3us;
  narrow.work_for(1s);
  EXPECT_GE(narrow.finish(narrow.call(std::string(1'000'000, 'x'))), 3s);
  EXPECT_THAT(narrow.log, IsEmpty());
}

TEST(Queueing, SendsACallWhenTheOneThatTookItsRoomExpires) {
  FakeCluster cluster(1);
  cluster.call("stuck" + std::string(90, ' '), 150ms);
  const auto next = cluster.call("does not fit beside it");
  EXPECT_LT(cluster.finish(next), 160ms);
  EXPECT_TRUE(next->value());
}

TEST(Queueing, SendsACallWhenTheOneBeforeItExpiresUnsent) {
  FakeCluster cluster(1);
  cluster.call("stuck" + std::string(50, ' '), 1h);
  const auto large = cluster.call(std::string(50, ' '), 150ms);
  const auto small = cluster.call("fits");
  EXPECT_LT(cluster.finish(small), 160ms);
  EXPECT_TRUE(small->value());
  EXPECT_EQ(large->value().error().code, ErrorCode::overloaded);
}

TEST(Queueing, DoesNotSendACallThatExpiresAtTheSameTime) {
  FakeCluster cluster(1);
  cluster.call("stuck" + std::string(90, ' '), 150ms);
  const auto next = cluster.call("does not fit beside it", 150ms);
  cluster.finish(next);
  EXPECT_EQ(outcome_of_call(next), Outcome::not_appended);
  EXPECT_THAT(cluster.servers[0].received, SizeIs(1));
}

TEST(Queueing, AFullSessionWindowHoldsUpOnlyCommandsAndOnlyUntilItsOldestExpires) {
  FakeCluster cluster(1, 1, true);
  const auto oldest = cluster.call("stuck", 1min);
  for (std::uint64_t i = 0; i < max_session_window; ++i) {
    cluster.call("");
    if (i % 20 == 0) cluster.run_for(2ms);
  }
  const auto command = cluster.call("outside the window", 1h);
  EXPECT_LT(cluster.finish(cluster.call("read", 1h, RequestKind::read)), 10ms);
  cluster.finish(oldest);
  EXPECT_FALSE(*command);
  EXPECT_LT(cluster.finish(command), 10ms);
  EXPECT_TRUE(command->value());
}

}  // namespace
}  // namespace keel::client
