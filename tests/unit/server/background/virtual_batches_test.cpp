// Commands that travel together keep their own outcomes, and followers learn of them in time.
#include <deque>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "node/io/held_notices.hpp"
#include "test_executor.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class BatchedCommands : public Hosts {
 protected:
  ~BatchedCommands() override { kill_all(); }

  void begin(const Server& server, int count, Duration timeout = 30s, const Context& context = {}) {
    for (int i = 0; i < count; ++i) {
      const auto keep = [&kept = results.emplace_back()](Result<Applied> result) {
        EXPECT_FALSE(kept) << "answered twice";
        kept = std::move(result);
      };
      server.calls().submit("a", timeout, keep, nullptr, context);
    }
  }
  // One letter for each command: applied, failed, or pending.
  [[nodiscard]] std::string outcomes() const {
    std::string letters;
    for (const auto& result : results)
      letters += !result ? 'p' : *result ? 'a' : 'f';
    return letters;
  }

  std::deque<std::optional<Result<Applied>>> results;
};

TEST_F(BatchedCommands, KeepTheirOrderContextsAndDeadlines) {
  found(1);
  const Server& server = leader();
  const auto context = std::make_shared<int>();
  begin(server, 4, 90ms);
  begin(server, 1, 0ms);
  begin(server, 1, 90ms, context);
  begin(server, 1, 90ms);
  run_for(100ms);
  ASSERT_EQ(outcomes(), "aaaafaa");
  EXPECT_EQ(results[4]->error().code, ErrorCode::overloaded);
  EXPECT_EQ(results[5]->value().context, context);
  EXPECT_EQ(results[6]->value().context, nullptr);
  EXPECT_EQ(results[6]->value().position.index, results[0]->value().position.index + 5);
}

TEST_F(BatchedCommands, AreRetriedUntilALeaderIsKnown) {
  found(3);
  for (Server& server : servers_)
    start(server);
  const Server& server = servers_.front();
  begin(server, 5);
  const auto all =
      await<CallQueue::Results>([&](auto done) { server.calls().submit_all({"b", "c"}, 30s, std::move(done)); });
  run_for(100ms);
  EXPECT_EQ(outcomes(), "aaaaa");
  EXPECT_LT(all.value().at(0).value().position, all.value().at(1).value().position);
}

// The callers come back one after another, as threads do.
TEST_F(BatchedCommands, AreNotSplitByALinearizableRead) {
  found(1);
  const Server& server = leader();
  begin(server, 4);
  run_until([&] { return outcomes() == "aaaa"; });
  bool has_read = false;
  const auto read = [&](ReadLevel level) {
    server.calls().query({.level = level}, [&](ReadPoint) { has_read = true; }, [](const Result<void>&) {});
    run_for(10us);
  };
  begin(server, 1);
  read(ReadLevel::linearizable);
  EXPECT_FALSE(has_read);
  begin(server, 2);
  run_until([&] { return outcomes() == "aaaaaaa" && has_read; });
  has_read = false;
  read(ReadLevel::local);
  EXPECT_TRUE(has_read);
}

TEST_F(BatchedCommands, DoNotDelayTheReadsOfASingleCaller) {
  found(1);
  const Server& server = leader();
  for (std::size_t round = 1; round <= 5; ++round) {
    begin(server, 1);
    run_until([&] { return outcomes() == std::string(round, 'a'); });
    for (int count = 0; count < 3; ++count) {
      bool is_done = false;
      server.calls().query({}, [](ReadPoint) {}, [&](const Result<void>&) { is_done = true; });
      run_for(10us);
      ASSERT_TRUE(is_done);
    }
  }
}

TEST_F(BatchedCommands, AreAllAnsweredWhenTheirQueueIsDestroyed) {
  int stopped = 0;
  {
    TestExecutor executor;
    CallQueue calls(executor);
    for (int i = 0; i < 20; ++i) {
      calls.submit("a", 1s, [&](const Result<Applied>& result) {
        stopped += result.error().code == ErrorCode::stopping ? 1 : 0;
      });
    }
  }
  EXPECT_EQ(stopped, 20);
}

TEST_F(BatchedCommands, GoOnAfterTheCallbackOfAnExpiredOneHasThrown) {
  std::vector<ErrorCode> codes;
  TestExecutor executor;
  CallQueue calls(executor);
  for (int i = 0; i < 6; ++i) {
    calls.submit("a", 0s, [&](const Result<Applied>& result) {
      codes.push_back(result.error().code);
      if (codes.size() == 4) throw std::runtime_error("of the program");
    });
  }
  EXPECT_THROW(executor.run_ready(), std::runtime_error);
  executor.run_ready();
  EXPECT_EQ(codes, std::vector<ErrorCode>(6, ErrorCode::overloaded));
}

TEST_F(BatchedCommands, FollowersLearnOfTheLastCommitOfABusyLeaderSoon) {
  found(3);
  const Server& server = leader();
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 3 * HeldNotices::least_credit; ++i)
      ASSERT_TRUE(submit(server, "a"));
    run_for(10ms);
    for (const Server& each : servers_)
      EXPECT_EQ(each.node().raft().commit(), server.node().raft().commit());
  }
}

class HeldNoticesTest : public testing::Test {
 protected:
  void SetUp() override {
    for (int i = 0; i < HeldNotices::least_credit; ++i) {
      ASSERT_FALSE(commit());
      append();
    }
  }
  bool holds(MessageBody body, NodeId to = NodeId(2)) {
    return notices.holds({GroupId(), NodeId(1), to, Term(1), std::move(body)}, prompt_until, time.now());
  }
  // Returns whether the notice is held.
  bool commit() { return holds(Heartbeat{.commit = ++last}); }
  void append(NodeId to = NodeId(2)) { EXPECT_FALSE(holds(AppendRequest{{Term(1), last}, last, {}}, to)); }

  TestExecutor time;
  Index last;
  Index prompt_until;
  int sent = 0;
  HeldNotices notices{time, [this](const Message&) { ++sent; }};
};

TEST_F(HeldNoticesTest, AppendsReplaceNoticesUntilSeveralAreLate) {
  for (int i = 0; i < 21; ++i) {
    ASSERT_TRUE(commit());
    time.advance(HeldNotices::close_gap);
    append();
  }
  for (int late = 0; late < 3; ++late) {
    ASSERT_TRUE(commit());
    time.advance(HeldNotices::longest_hold - 1us);
    EXPECT_EQ(sent, late);
    time.advance(1us);
    EXPECT_EQ(sent, late + 1);
    append();
  }
  EXPECT_FALSE(commit());
}

TEST_F(HeldNoticesTest, AnAppendToAnotherPeerReplacesNothing) {
  ASSERT_TRUE(commit());
  append(NodeId(3));
  time.advance(HeldNotices::longest_hold);
  EXPECT_EQ(sent, 1);
}

TEST_F(HeldNoticesTest, AFollowerThatWaitsHearsAtOnce) {
  ASSERT_TRUE(commit());
  EXPECT_FALSE(holds(ReadIndexReply{}));
  EXPECT_EQ(sent, 1);
  prompt_until = last.next();
  EXPECT_FALSE(commit());
}

}  // namespace
}  // namespace keel::test
