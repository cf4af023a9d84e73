// The order of a replica's commands with ReplicaOptions::exactly_once, and what waiting for a leader costs.
#include <algorithm>
#include <array>
#include <functional>
#include <ranges>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "fixtures.hpp"
#include "server/group/retries.hpp"
#include "test_executor.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

class CallersOrder : public Diaries {
 protected:
  struct Submitted {
    std::string command;
    Outcome outcome;
  };

  void found(const std::function<void(ReplicaSettings&)>& tune, SessionLimits limits = {}) {
    start_founders(3, [&](ReplicaOptions& options) {
      options.sessions = limits;
      options.exactly_once = true;
      add_tuning(options, tune);
    });
  }
  void add(std::size_t place, Duration timeout) {
    std::string command = fmt::format("<{}>", ++count_);
    Outcome outcome = begin(servers_[place], command, {.timeout = timeout});
    submitted_.at(place).push_back({std::move(command), std::move(outcome)});
  }
  // Each command is applied as its outcome says, at most once, and after its caller's earlier ones. Returns the number
  // of errors.
  int check_order() {
    for (const Submitted& each : submitted_ | std::views::join)
      end(each.outcome);
    const std::string text = submit(leader(), "");
    int errors = 0;
    for (const std::vector<Submitted>& commands : submitted_) {
      std::size_t earliest = 0;
      for (const auto& [command, outcome] : commands) {
        const Result<Applied> result = outcome->value_or(fail(ErrorCode::failed, "no result"));
        const std::size_t at = text.find(command);
        errors += result ? 0 : 1;
        if (result || outcome_of(result.error().code) != keel::Outcome::unknown) {
          EXPECT_EQ(at != std::string::npos, result.has_value()) << command << ": " << shown(result);
        }
        if (at == std::string::npos) continue;
        EXPECT_GE(at, earliest) << command;
        EXPECT_EQ(at, text.rfind(command)) << command;
        earliest = at;
      }
    }
    return errors;
  }
  void submit_through_faults(sim::Random& random, const std::function<Duration()>& timeout) {
    for (int round = 0; round < 12; ++round) {
      for (int count = 0; count < 40; ++count) {
        add(random.below(size()), timeout());
        if (count == 15 && round % 2 == 0) set_isolated(leader(), true);
        if (count == 15 && round % 2 == 1) leader().node().transfer_leadership(nobody, {});
        run_for(random.between(Duration(), random.chance(0.1) ? Duration(500ms) : Duration(100us)));
      }
      heal();
      run_for(3s);
    }
  }

 private:
  std::array<std::vector<Submitted>, 3> submitted_;
  int count_ = 0;
};

TEST_F(CallersOrder, HoldsThroughFailoversAndOverloadWithoutAnError) {
  found([](ReplicaSettings& settings) { settings.node.max_waiting_commands = 5; });
  sim::Random random(1);
  submit_through_faults(random, [] { return 200s; });
  EXPECT_EQ(check_order(), 0);
}

TEST_F(CallersOrder, HoldsWhenCommandsTimeOutAndSessionsExpire) {
  found([](ReplicaSettings&) {}, {.sessions = 2});
  sim::Random random(2);
  submit_through_faults(random,
                        [&] { return random.chance(0.3) ? random.between(Duration(1us), Duration(1s)) : 200s; });
  EXPECT_GT(check_order(), 0);
}

TEST_F(CallersOrder, ARefusedCommandBlocksNoLaterOneAndCostsNoEntry) {
  found([](ReplicaSettings& settings) { settings.node.raft.max_entry_bytes = 1000; });
  const Server& server = follower();
  ASSERT_EQ(submit(server, "a"), "a");
  run_for(1s);
  const Index before = server.node().raft().commit();
  const Outcome first = begin(server, "b");
  const Outcome refused = begin(server, std::string(2000, 'x'));
  const Outcome last = begin(server, "c");
  EXPECT_EQ(end(refused), "too_large");
  EXPECT_EQ(end(first), "ab");
  EXPECT_EQ(end(last), "abc");
  EXPECT_EQ(server.node().raft().commit(), before + 2);
}

// After one large command the leader has room for a small one, but not for the second large one.
TEST_F(CallersOrder, ASmallCommandDoesNotPassOneThatABusyLeaderHasRefused) {
  const std::string large(4000, 'x');
  found([&](ReplicaSettings& settings) {
    settings.node.raft.max_entry_bytes = large.size();
    settings.node.raft.max_uncommitted_bytes = large.size() + (large.size() / 2);
  });
  std::string expected;
  for (const Server* const server : {&leader(), &follower()}) {
    ASSERT_EQ(submit(*server, "a"), expected += "a");
    begin(*server, large);
    begin(*server, large);
    expected += large + large + "b";
    EXPECT_TRUE(submit(*server, "b") == expected);
  }
}

TEST_F(CallersOrder, ASessionThatACallerHasOpenedIsRenewed) {
  found([](ReplicaSettings&) {}, {.idle = 5s});
  using Session = std::shared_ptr<CallQueue::Session>;
  const Server& server = follower();
  const Session session =
      must(await<Session>([&](Completion<Session> done) { server.calls().open_session(std::move(done)); }));
  for (const char* const expected : {"a", "aa"}) {
    const auto submit = [&](Completion<Applied> done) { server.calls().submit(session, "a", 10s, std::move(done)); };
    EXPECT_EQ(shown(await<Applied>(submit)), expected);
    run_for(10s);
  }
}

// Is refused until `has_leader` is set.
struct CountedRetry final : Retry {
  struct Shared {
    Retries retries;
    bool has_leader = false;
    std::size_t attempts = 0;
    std::vector<int> successes = {};
  };
  CountedRetry(Shared& all, int own) : shared(all), number(own) {}
  [[nodiscard]] Instant deadline() const override { return Instant::max(); }
  void again(std::unique_ptr<Retry> self) override {
    ++shared.attempts;
    shared.has_leader ? shared.successes.push_back(number) : shared.retries.add(std::move(self), false);
  }
  void give_up(std::unique_ptr<Retry> /*self*/) override {}

  Shared& shared;
  int number;
};

TEST(Retries, TryOnlyAFewCallsUntilThoseGetThrough) {
  TestExecutor executor;
  CountedRetry::Shared shared{Retries(executor)};
  for (int count = 0; count < 20'000; ++count)
    shared.retries.add(std::make_unique<CountedRetry>(shared, count), false);
  for (int step = 0; step < 900; ++step)
    executor.advance(1ms);
  EXPECT_LT(shared.attempts, 20'000 + (60 * Retries::few));
  shared.has_leader = true;
  for (int step = 0; step < 2; ++step)
    executor.advance(Retries::interval);
  EXPECT_EQ(shared.successes.size(), 20'000U);
  EXPECT_TRUE(std::ranges::is_sorted(shared.successes));
}

}  // namespace
}  // namespace keel::test
