// A typed machine on a Replica with real threads: its queries, its session, and the messages that name it.
#include <future>
#include <latch>
#include <stdexcept>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fixtures.hpp"
#include "keel/client.hpp"
#include "keel/replica/lite.hpp"
#include "keel/typed/caller.hpp"
#include "keel/typed/cereal.hpp"
#include "reserved_port.hpp"
#include "server/group/machine_runner.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace {

struct Sell {
  std::uint64_t price = 0;
  void serialize(auto& archive) { archive(price); }
};
struct Income {
  void serialize(auto& /*archive*/) {}
};
class Till {
 public:
  std::uint64_t execute(const Sell& sell) {
    if (sell.price == 0) throw std::range_error("nothing is free");
    return income_ += sell.price;
  }
  [[nodiscard]] std::uint64_t answer(const Income& /*query*/) const { return income_; }
  void serialize(auto& archive) { archive(income_); }

 private:
  std::uint64_t income_ = 0;
};

}  // namespace

namespace keel::test {
namespace {

using namespace std::chrono_literals;
using testing::AllOf;
using testing::HasSubstr;

using TillApi =
    TypedApi<CerealCodec, 1, TypedCommand<"sell", Sell, std::uint64_t>, TypedQuery<"income", Income, std::uint64_t>>;
using TillMachine = TypedMachine<TillApi, Till>;

class TypedServer : public testing::Test {
 protected:
  static constexpr CallOptions patient{.timeout = 1min};
  static constexpr ReadOptions local{.level = ReadLevel::local, .timeout = 1min};

  Replica open() {
    Replica replica = Replica::open(options_, till_).value();
    EXPECT_TRUE(replica.wait_until_ready(patient).get());
    return replica;
  }
  [[nodiscard]] std::uint64_t income() const { return till_.state().answer({}); }

  TemporaryDirectory folder_;
  ReservedPort port_;
  ReplicaOptions options_{.cluster = "shop",
                          .id = 1,
                          .members = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                          .directory = folder_.path() / "data",
                          .election_timeout = 100ms,
                          .heartbeat_interval = 20ms,
                          .log_levels = LogLevel::off,
                          .start = Start::new_cluster};
  TillMachine till_;
};

TEST_F(TypedServer, SubmitsExactlyOnceAndKnowsItsLeaderInACallback) {
  options_.sessions = SessionLimits();
  options_.exactly_once = true;
  options_.member_data = "http://shop";
  Replica replica = open();
  EXPECT_TRUE(replica.is_ready());
  const KnownLeader known = replica.leader().value_or(KnownLeader());
  EXPECT_EQ(known.data, "http://shop");
  const auto till = typed(replica, till_);
  EXPECT_EQ(till.submit(Sell{3}, {.timeout = 1min, .expected_term = known.term}).get(), 3U);
  EXPECT_EQ(error_of(till.submit(Sell{3}, {.timeout = 1min, .expected_term = known.term.next()}).get()).code,
            ErrorCode::wrong_term);
  std::promise<bool> leads;
  replica.take_snapshot(patient,
                        [&](const Result<Index>& saved) { leads.set_value(saved && replica.leader() == known); });
  EXPECT_TRUE(leads.get_future().get());
  EXPECT_TRUE(replica.transfer_leadership(NodeId(1), patient).get());
  replica.close();
  EXPECT_FALSE(replica.is_ready());
  EXPECT_FALSE(replica.leader());
  EXPECT_EQ(error_of(replica.wait_until_ready().get()).code, ErrorCode::stopping);
}

TEST_F(TypedServer, AClientRefusesAnExpectedTerm) {
  options_.clients.listen = "127.0.0.1:0";
  const Replica replica = open();
  Client client = Client::open({.servers = {replica.client_address()}, .cluster = "shop"}).value();
  const auto sold = typed<TillApi>(client).submit(Sell{1}, {.expected_term = Term(1)}).get();
  EXPECT_EQ(error_of(sold).code, ErrorCode::unsupported);
}

TEST_F(TypedServer, QueriesRunTogetherAndAWaitingCommandComesBeforeLaterOnes) {
  constexpr int threads = 3;
  options_.query_threads = threads;
  Replica replica = open();
  ASSERT_EQ(typed(replica, till_).submit(Sell{1}, patient).get(), 1U);
  std::latch all_inside(threads + 1);
  std::latch may_return(1);
  const auto slow_query = [&] {
    all_inside.arrive_and_wait();
    may_return.wait();
    return income();
  };
  std::vector<std::future<Result<std::uint64_t>>> early;
  early.reserve(threads);
  for (int each = 0; each < threads; ++each)
    early.push_back(replica.read(slow_query, local));
  all_inside.arrive_and_wait();

  auto sold = typed(replica, till_).submit(Sell{2}, patient);
  const Index appended = replica.status().get().value().raft.last;  // calls begin in their order
  while (replica.status().get().value().raft.commit < appended)
    std::this_thread::yield();
  auto late = typed(replica, till_).read(Income{}, {.timeout = 1min});
  may_return.count_down();
  for (auto& each : early)
    EXPECT_EQ(each.get(), 1U);
  EXPECT_EQ(sold.get(), 3U);
  EXPECT_EQ(late.get(), 3U);
}

TEST_F(TypedServer, ASteadyLoadOfQueriesSeesNoChangeAndStarvesNothing) {
  options_.query_threads = 4;
  Replica replica = open();
  const auto is_stable = [&] {
    const std::uint64_t first = income();
    for (int turn = 0; turn < 20; ++turn)
      std::this_thread::yield();
    return first == income();
  };
  std::vector<std::jthread> readers;
  readers.reserve(8);
  for (int each = 0; each < 8; ++each) {
    readers.emplace_back([&](const std::stop_token& stop) {
      while (!stop.stop_requested())
        EXPECT_EQ(replica.read(is_stable, local).get(), true);
    });
  }
  for (std::uint64_t sum = 1; sum <= 100; ++sum)
    EXPECT_EQ(typed(replica, till_).submit(Sell{1}, patient).get(), sum);
  EXPECT_TRUE(replica.take_snapshot(patient).get());
}

TEST_F(TypedServer, ClosingAnswersAQueryThatIsRunning) {
  options_.query_threads = 2;
  Replica replica = open();
  ASSERT_TRUE(typed(replica, till_).submit(Sell{1}, patient).get());
  std::latch inside(2);
  std::latch may_return(1);
  auto answer = replica.read(
      [&] {
        inside.count_down();
        may_return.wait();
        return income();
      },
      local);
  inside.arrive_and_wait();
  auto [done, closed] = make_future<void>();
  replica.close(std::move(done));
  EXPECT_TRUE(replica.status().get());
  may_return.count_down();
  EXPECT_EQ(answer.get(), 1U);
  EXPECT_TRUE(closed.get());
}

TEST_F(TypedServer, QueryThreadsAreRefusedWhereTheyWouldHaveNoEffect) {
  options_.query_threads = 2;
  ThreadedMachine threaded(till_);
  EXPECT_THAT(error_of(Replica::open(options_, threaded)).message, HasSubstr("query_threads"));
  options_.query_threads = 257;
  EXPECT_THAT(error_of(Replica::open(options_, till_)).message, HasSubstr("at most 256"));
}

TEST_F(TypedServer, QueryThreadsOfAWrapperHaveTheSameLimits) {
  ThreadedMachine inner(till_);
  ThreadedMachine outer(inner, std::size_t{2});
  EXPECT_THAT(error_of(Replica::open(options_, outer)).message, HasSubstr("query_threads"));
}

TEST_F(TypedServer, ACommandThatWaitsForTheSessionLearnsThatTheMachineHasFailed) {
  options_.sessions = SessionLimits();
  options_.exactly_once = true;
  {
    Replica first = open();
    ASSERT_FALSE(typed(first, till_).submit(Sell{0}, patient).get());
  }
  TillMachine till;
  Replica replica = Replica::open(options_, till).value();
  (void)replica.wait_until_ready(patient).get();
  EXPECT_THAT(error_of(typed(replica, till).submit(Sell{1}, patient).get()).message,
              HasSubstr("state machine has failed"));
}

TEST_F(TypedServer, AnExceptionNamesItsCommandOnEitherThread) {
  for (const bool has_thread : {false, true}) {
    options_.machine_thread = has_thread;
    options_.directory += "+";
    TillMachine till;
    Replica replica = Replica::open(options_, till).value();
    ASSERT_TRUE(replica.wait_until_ready(patient).get());
    ASSERT_FALSE(typed(replica, till).submit(Sell{0}, patient).get());
    EXPECT_FALSE(replica.is_ready());
    const std::string entry = std::to_string(replica.status().get().value().raft.commit.value());
    const Error why = error_of(replica.wait_until_ready().get());
    EXPECT_EQ(why.code, ErrorCode::failed);
    EXPECT_THAT(why.message, AllOf(HasSubstr("'sell' at entry " + entry), HasSubstr("KEEL_SKIP_ENTRY=" + entry),
                                   HasSubstr("threw: nothing is free")));
  }
}

TEST(SlowTypedMachine, TheWarningsAreShortAndNameTheStateAndTheRemedy) {
  TestExecutor time;
  class SlowSaves final : public ForwardingMachine {
   public:
    SlowSaves(StateMachine& machine, TestExecutor& clock) : ForwardingMachine(machine), clock_(clock) {}
    Result<std::unique_ptr<SnapshotSource>> snapshot() override {
      clock_.advance(1min);
      return inner().snapshot();
    }

   private:
    TestExecutor& clock_;
  };
  TillMachine till;
  std::string line;
  const EventLog log([&](const LogLine& logged) { line = logged.text; });
  const auto timeouts = [] { return MachineRunner::Timeouts{100ms, 1s}; };

  MachineRunner runner(till, time, log);
  runner.start(timeouts);
  runner.run_read_query(
      {},
      [&](ReadPoint) {
        EXPECT_STREQ(runner.current_call(), "a read query");
        time.advance(1s);
      },
      [] {});
  EXPECT_EQ(runner.current_call(), nullptr);
  EXPECT_THAT(line, AllOf(HasSubstr("machine Till blocked"), HasSubstr("use `ReplicaOptions::machine_thread`")));
  EXPECT_LT(line.size(), 300U);

  SlowSaves slow(till, time);
  MachineRunner saver(slow, time, log);
  saver.start(timeouts);
  EXPECT_TRUE(saver.snapshot());
  EXPECT_THAT(line, HasSubstr("`keel::SnapshotMap`"));
}

}  // namespace
}  // namespace keel::test
