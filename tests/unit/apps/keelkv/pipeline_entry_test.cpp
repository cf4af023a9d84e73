// A connection's consecutive writes share a log entry, and its client cannot tell.
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "keelkv/server/outcome.hpp"
#include "machine_fixture.hpp"
#include "server_fixture.hpp"

namespace keelkv {
namespace {

using testing::ElementsAre;

class PipelineEntries : public KvServerTest {
 protected:
  // Every look at the clock takes 8 ms.
  class HurriedExecutor final : public Executor {
   public:
    void post(Task task) override { task_ = std::move(task); }
    TimerId at(Instant, Task) override { return {}; }
    void cancel(TimerId) override {}
    [[nodiscard]] Instant now() const override { return now_ += std::chrono::milliseconds(8); }
    [[nodiscard]] WallTime wall_now() const override { return {}; }
    void run_all() {
      while (task_)
        std::exchange(task_, nullptr)();
    }

   private:
    Task task_;
    mutable Instant now_;
  };

  void SetUp() override {
    KvServerTest::SetUp();
    replica_.level = format_with_pipelines;
    replica_.state.members = std::make_shared<const Configuration>(Configuration{.members = {}, .machine_version = 3});
    client_ = connect();
  }
  static std::string times(std::size_t count, std::string_view text) {
    std::string all;
    for (std::size_t i = 0; i < count; ++i)
      all += text;
    return all;
  }
  // Returns the number of commands in each entry that is in flight afterwards.
  std::vector<std::size_t> send(std::string_view requests) {
    client_->send(requests);
    serve_another();
    std::vector<std::size_t> sizes;
    for (const auto& write : replica_.writes) {
      DecodedEntry entry;
      EXPECT_TRUE(entry.decode(std::as_bytes(std::span(write.bytes))));
      sizes.push_back(entry.size());
    }
    return sizes;
  }
  void expect_applied(std::string_view replies) {
    replica_.apply_all();
    client_->expect(replies);
  }

  std::unique_ptr<Client> client_;
};

TEST_F(PipelineEntries, WaitForFormatLevel4AndKeepEachReplyAndCount) {
  const std::string requests = "SET k x\r\nINCR k\r\nAPPEND k y\r\n";
  const std::string replies = fmt::format("+OK\r\n{}\r\n:2\r\n", not_an_integer);
  replica_.level = 3;
  EXPECT_THAT(send(requests), ElementsAre(1, 1, 1));
  expect_applied(replies);
  replica_.level = 4;
  EXPECT_THAT(send(requests), ElementsAre(3));
  expect_applied(replies);
  EXPECT_EQ(server_->counters().acknowledged, 4u);
  EXPECT_EQ(server_->reply_budget()->used, 0u);
  EXPECT_EQ(server_->write_line().window().bytes(), 0u);
}

TEST_F(PipelineEntries, EndAtAnyOtherRequest) {
  const std::string two = times(2, "SET k v\r\n");
  const std::string both = times(2, "+OK\r\n");
  for (const auto& [request, reply] :
       std::vector<std::pair<std::string, std::string>>{{"DEL k", ":1"},
                                                        {"SPUBLISH c m", ":0"},
                                                        {"SUNIONSTORE a b", ":0"},
                                                        {"EVAL \"return 7\" 0", ":7"},
                                                        {"MULTI\r\nSTRLEN k\r\nEXEC", "+OK\r\n+QUEUED\r\n*1\r\n:1"}}) {
    EXPECT_THAT(send(two + request + "\r\n" + two), ElementsAre(2, 1, 2)) << request;
    expect_applied(both + reply + "\r\n" + both);
  }
  EXPECT_THAT(send(two + "EXEC now\r\n" + two + "PING\r\n" + two), ElementsAre(2, 2));
  expect_applied(both +
                 "-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command\r\n" +
                 both + "+PONG\r\n");
}

TEST_F(PipelineEntries, AreBounded) {
  EXPECT_THAT(send(times(70, "INCR n\r\n")), ElementsAre(64, 6));
  settings_.max_waiting_commands = 4;
  replica_.apply_all();
  run_ready();
  restart();
  client_ = connect();
  EXPECT_THAT(send(times(8, "INCR n\r\n")), ElementsAre(3));
  expect_applied(":71\r\n:72\r\n:73\r\n");
  EXPECT_THAT(send(""), ElementsAre(3));
}

TEST_F(PipelineEntries, GiveTheirFailureToEachWrite) {
  const Error late{ErrorCode::timed_out, "late"};
  send(times(3, "INCR n\r\n"));
  replica_.refuse(late);
  client_->expect(times(3, "-" + write_failure(late) + "\r\n"));
  EXPECT_EQ(server_->counters().unknown, 3u);
}

TEST_F(PipelineEntries, CheckTheMemoryLimitForEachWrite) {
  settings_.maxmemory = 4000;
  EXPECT_THAT(send(fmt::format("SET a {0}\r\nSET b {0}\r\nSET c 1\r\n", times(2000, "x"))), ElementsAre(3));
  expect_applied(fmt::format("+OK\r\n-{}\r\n+OK\r\n", errors::out_of_memory));
}

TEST_F(PipelineEntries, CloseTheClientIfOneReplyIsTooLarge) {
  settings_.max_client_output = 1000;
  EXPECT_THAT(send("SET a " + times(2000, "x") + "\r\nGETSET a 1\r\nSET b 1\r\n"), ElementsAre(3));
  replica_.apply_all();
  EXPECT_TRUE(client_->is_closed());
  EXPECT_EQ(machine_.store().keys().size(), 2u);
}

TEST_F(PipelineEntries, DrawRandomNumbersForEachWrite) {
  std::string adds;
  std::string pops;
  for (int i = 0; i < 10; ++i) {
    adds += fmt::format("SADD {} a b c d e\r\n", i);
    pops += fmt::format("SPOP {}\r\n", i);
  }
  EXPECT_THAT(send(adds + pops), ElementsAre(10, 10));
  expect_applied(times(10, ":5\r\n"));
  std::set<std::string> popped;
  for (int i = 0; i < 10; ++i)
    popped.insert(client_->receive_text());
  EXPECT_GT(popped.size(), 1u);
}

TEST_F(PipelineEntries, CountWithAllTheirWritesForLoading) {
  send(times(64, "INCR n\r\n"));
  replica_.apply_all();
  replica_.state.raft.leader = NodeId(2);
  replica_.state.raft.commit = Index(10'000);
  EXPECT_TRUE(server_->gate().loading());
}

TEST_F(PipelineEntries, TakeBreaksWhenSlowAndShowNoStateInBetween) {
  send("MSET a 1 b 1 c 1 d 1\r\n");
  expect_applied("+OK\r\n");
  ASSERT_THAT(send("DEL a\r\nDEL b\r\nDEL c\r\nDEL d\r\n"), ElementsAre(4));
  auto& write = replica_.writes.front();
  Command command{.index = Index(2),
                  .term = Term(1),
                  .kind = EntryKind::command,
                  .bytes = std::as_bytes(std::span(write.bytes)),
                  .envelope = {},
                  .context = write.target};
  const auto hash = machine_.applied_hash();
  HurriedExecutor hurried;
  machine_.enable_yielding(hurried);
  machine_.apply({&command, 1}, command.index, [&](Result<Replies> replies) {
    write.done(Applied{replies.value().at(0), {command.term, command.index}});
  });
  EXPECT_EQ(machine_.store().keys().size(), 2u);
  EXPECT_EQ(machine_.applied_hash(), hash);

  const auto reader = connect();
  const auto inspector = connect();
  reader->send("DBSIZE\r\n");
  await_reads(1);
  replica_.confirm();
  inspector->send("PING\r\nKEEL GET a\r\n");
  inspector->expect("+PONG\r\n");
  hurried.run_all();
  client_->expect(times(4, ":1\r\n"));
  reader->expect(":0\r\n");
  inspector->expect("*2\r\n:2\r\n$-1\r\n");
}

}  // namespace
}  // namespace keelkv
