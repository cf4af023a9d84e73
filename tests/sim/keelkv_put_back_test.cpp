// Elements that a blocking pop has taken for a client that does not get them.
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <spdlog/sinks/ringbuffer_sink.h>

#include "keelkv_blocking.hpp"

namespace keelkv {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

// The lines that the node logs while it stops.
std::vector<std::string> stop_and_get_log(KvServer& server) {
  const auto lines = std::make_shared<spdlog::sinks::ringbuffer_sink_st>(8);
  server.log().sinks().push_back(lines);
  server.stop();
  return lines->last_formatted();
}

TEST_F(KeelkvBlocking, AClientThatLeavesWhileItWaitsTakesNothing) {
  blocked(follower_, "BLMOVE q r LEFT LEFT 0").close();
  run_for(10ms);
  writer_("RPUSH q a");
  EXPECT_EQ(writer_("LLEN q"), ":1");
  EXPECT_EQ(server(follower_).waiting_room().blocked(), 0u);
}

TEST_F(KeelkvBlocking, ElementsForAClientThatHasLeftArePutBack) {
  const std::vector<std::array<std::string_view, 4>> cases = {
      {"BLPOP a 0", "RPUSH a 1 2", "LRANGE a 0 -1", "*2 1 2"},
      {"BLMPOP 0 1 b RIGHT COUNT 2", "RPUSH b 1 2 3", "LRANGE b 0 -1", "*3 1 2 3"},
      {"BZPOPMAX y 0", "ZADD y 0.1 m", "ZRANGE y 0 -1 WITHSCORES", "*2 m 0.1"},
      {"BZMPOP 0 1 z MIN COUNT 2", "ZADD z -inf m 2 n", "ZRANGE z 0 -1 WITHSCORES", "*4 m -inf n 2"}};
  std::uint64_t returns = 0;
  for (const std::string_view version : {"2", "3"}) {
    writer_("FLUSHALL");
    for (const auto& [command, push, read, contents] : cases) {
      Client client = connect(follower_);
      client(fmt::format("HELLO {}\r\n{}", version, command));
      push_and_hold_pop(push);
      client.close();
      run_for(10ms);
      heal();
      run_for(200ms);
      EXPECT_EQ(writer_(read), contents) << command;
      EXPECT_EQ(server(follower_).attempts().returns(), ++returns);
    }
  }
}

TEST_F(KeelkvBlocking, MoreThanFitsIntoOneEntryIsPutBack) {
  const std::vector<std::array<std::string_view, 3>> cases = {
      {"BLMPOP 0 1 a LEFT COUNT 150", "'rpush', 'a'", "'lrange', 'a'"},
      {"BZMPOP 0 1 z MAX COUNT 150", "'zadd', 'z', i", "'zrange', 'z'"}};
  for (const auto& [command, add, range] : cases) {
    Client client = blocked(follower_, command);
    push_and_hold_pop(fmt::format(
        R"lua(EVAL "for i = 1, 160 do redis.call({}, i .. string.rep(' ', 60000)) end return 0" 0)lua", add));
    client.close();
    run_for(10ms);
    heal();
    run_for(3s);
    const std::string count_in_order =
        fmt::format(R"lua(EVAL "local n = 0 for i, v in ipairs(redis.call({}, 0, -1)) do )lua"
                    R"lua(if tonumber(v:sub(1, 3)) == i then n = n + 1 end end return n" 0)lua",
                    range);
    EXPECT_EQ(writer_(count_in_order), ":160") << command;
  }
  EXPECT_EQ(server(follower_).attempts().returns(), 2u);
}

TEST_F(KeelkvBlocking, APopThatIsAppliedAfterItsTimeoutErrorIsPutBack) {
  Client client = connect(follower_);
  client("CONFIG SET command-timeout 300ms outage-errors yes\r\nBLPOP q 0");
  push_and_hold_pop("RPUSH q a");
  EXPECT_THAT(client.after(200ms), StartsWith("-TIMEOUT"));
  heal();
  EXPECT_EQ(client.after(200ms), "");
  EXPECT_EQ(writer_("LRANGE q 0 -1"), "*1 a");
  EXPECT_EQ(server(follower_).attempts().returns(), 1u);
}

TEST_F(KeelkvBlocking, APopThatHasWaitedForALeaderIsFollowedAsLongAsAnyOther) {
  writer_("RPUSH q a");
  isolate(follower_);
  ASSERT_TRUE(run_until([&] { return status(follower_).raft.leader == nobody; }));
  std::string entry;
  encode_command(std::array<std::string_view, 3>{"blpop", "q", "0"}, entry);
  KvServer& node = server(follower_);
  node.settings().command_timeout = 500ms;
  node.attempts().submit(entry, {.put_back = PutBack::list_front},
                         std::make_shared<ReplyTarget>(RespVersion::resp2, 100, node.reply_budget()),
                         [](const Result<Applied>& result) { return result.has_value(); });
  const Index before = last_index();
  heal();
  ASSERT_TRUE(run_until([&] { return last_index() > before; }));
  cut(leader_, follower_);
  run_for(600ms);
  ASSERT_EQ(status(follower_).commands_waiting, 1u);
  ASSERT_EQ(writer_("LLEN q"), ":0");
  heal();
  run_for(500ms);
  EXPECT_EQ(writer_("LRANGE q 0 -1"), "*1 a");
}

TEST_F(KeelkvBlocking, AnElementThatIsTooLargeForItsClientIsPutBack) {
  server(follower_).settings().max_client_output = 10'000;
  Client client = blocked(follower_, "BLPOP q 0");
  writer_("RPUSH q " + std::string(20'000, 'x'));
  EXPECT_THAT(client.take(), StartsWith("-ERR the reply would exceed max-client-output"));
  EXPECT_EQ(writer_("LLEN q"), ":1");
}

TEST_F(KeelkvBlocking, AnElementWhoseReplyWasNotSentWholeIsPutBack) {
  const std::vector<std::function<void(Client&)>> ends = {
      [](Client& client) { client.close(); }, [&](Client&) { connect(follower_)("CLIENT KILL TYPE normal"); },
      [&](Client&) { server(follower_).drain([] {}); }};
  writer_(R"lua(EVAL "redis.call('rpush', 'q', 'small', ('x'):rep(6e5), 'next')" 0)lua");
  for (const auto& end : ends) {
    Client client = connect(follower_);
    client.send("BLPOP q 0\r\nBLPOP q 0\r\nBLPOP q 0");
    run_for(200ms);
    ASSERT_EQ(writer_("LLEN q"), ":1");
    end(client);
    run_for(1200ms);
    ASSERT_EQ(writer_("LLEN q"), ":2");
  }
}

TEST_F(KeelkvBlocking, AnElementIsPutBackWholeAfterMostOfItWasSent) {
  writer_(R"lua(EVAL "redis.call('rpush', 'q', 'small', ('xy'):rep(1e6))" 0)lua");
  Client client = connect(follower_);
  client.send("BLPOP q 0\r\nBLPOP q 0");
  const auto unsent = [&] { return server(follower_).connections().begin()->second->output_bytes(); };
  run_for(200ms);
  ASSERT_GT(unsent(), 1'000'000u);
  while (unsent() > 800'000)
    client.after(1ms);
  ASSERT_GT(unsent(), 0u);
  client.close();
  run_for(1s);
  EXPECT_EQ(writer_(R"lua(EVAL "return redis.call('lpop', 'q') == ('xy'):rep(1e6)" 0)lua"), ":1");
}

TEST_F(KeelkvBlocking, ANodeThatStopsWhileItSendsAnElementLogsTheLoss) {
  Client client = blocked(follower_, "BLPOP q 0");
  writer_(R"lua(EVAL "redis.call('rpush', 'q', ('x'):rep(6e5))" 0)lua");
  EXPECT_THAT(stop_and_get_log(server(follower_)),
              testing::ElementsAre(HasSubstr("elements of its blocking pop are lost")));
}

TEST_F(KeelkvBlocking, ANodeThatStopsBeforeItHasPutAnElementBackNamesTheKey) {
  Client client = blocked(follower_, "BLPOP jobs 0");
  writer_(R"lua(EVAL "redis.call('rpush', 'jobs', ('x'):rep(6e5))" 0)lua");
  isolate(follower_);
  client.close();
  run_for(1s);
  EXPECT_THAT(stop_and_get_log(server(follower_)),
              testing::ElementsAre(AllOf(HasSubstr("jobs"), HasSubstr("may be lost"))));
}

TEST_F(KeelkvBlocking, ARemovedUserThatDoesNotReadLosesItsConnectionAndItsElement) {
  writer_("ACL SETUSER worker on nopass ~* +@all");
  Client client = connect(follower_);
  client("AUTH worker x\r\nBLPOP q 0");
  writer_(R"lua(EVAL "redis.call('rpush', 'q', ('x'):rep(6e5))" 0)lua");
  ASSERT_EQ(writer_("ACL DELUSER worker"), ":1");
  run_for(29s);
  EXPECT_EQ(writer_("LLEN q"), ":0");
  run_for(1s);
  EXPECT_EQ(writer_("LLEN q"), ":1");
  EXPECT_TRUE(server(follower_).connections().empty());
}

TEST_F(KeelkvBlocking, AnElementWhoseKeyHasAnotherTypeNowDoesNotCountAsPutBack) {
  Client client = blocked(follower_, "BLPOP q 0");
  writer_(R"lua(EVAL "redis.call('rpush', 'q', ('x'):rep(6e5))" 0)lua");
  writer_("SET q text");
  const Index before = last_index();
  client.close();
  run_for(200ms);
  EXPECT_EQ(last_index(), before.next());
  EXPECT_EQ(server(follower_).attempts().returns(), 0u);
}

}  // namespace
}  // namespace keelkv
