// Scripts that work for seconds: the cluster keeps its leader, clients only wait, and nobody sees a script half done.
#include <string>
#include <vector>

#include "keelkv/dump/dump_value.hpp"
#include "keelkv/server/info.hpp"
#include "keelkv_servers.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

// A script that works for about this many seconds between its two parts.
std::string working_script(std::string_view before, int seconds, std::string_view after) {
  return fmt::format(R"(EVAL "{} for i = 1, {} do end {}" 0)", before, seconds * 82'000, after);
}

class KeelkvLongScripts : public VirtualKeelkvTest, public VirtualKeelkv {
 protected:
  KeelkvLongScripts() { slow_down_scripts(); }

  void await_break(std::size_t node) {
    ASSERT_TRUE(run_until([&] { return server(node).machine().is_inside_script(); }));
  }
  void expect_equal_states() {
    for (std::size_t node = 1; node < nodes; ++node)
      EXPECT_EQ(server(node).machine().applied_hash(), server(0).machine().applied_hash());
  }
  std::vector<Client> send_each(std::size_t node, const std::vector<std::string>& requests) {
    std::vector<Client> clients;
    for (const std::string& request : requests)
      clients.emplace_back(connect(node)).send(request);
    return clients;
  }
  static std::vector<std::string> replies_of(std::vector<Client>& clients) {
    std::vector<std::string> replies;
    replies.reserve(clients.size());
    for (Client& client : clients)
      replies.push_back(client.take());
    return replies;
  }

  const std::size_t leader_ = leader();
  const std::size_t follower_ = follower();
  Client caller_ = connect(follower_);
};

TEST_F(KeelkvLongScripts, LeaveEveryNodeReadyBeyondTheLimitForAHungMachine) {
  const Term term = status(leader_).raft.term;
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(NodeOptions{.raft = {.seed = 0}}.max_machine_stall) + 3s;
  caller_.send(working_script("", static_cast<int>(seconds.count()), "return 1"));
  run_for(seconds - 1s);
  for (std::size_t node = 0; node < nodes; ++node) {
    EXPECT_TRUE(server(node).machine().is_inside_script());
    EXPECT_FALSE(status(node).not_ready);
    EXPECT_EQ(status(node).raft.term, term);
    EXPECT_EQ(connect(node)("PING"), "+PONG");
  }
  EXPECT_EQ(caller_.after(2s), ":1");
}

// The first requests are on their way before the script begins, and the others arrive during it.
TEST_F(KeelkvLongScripts, MakeOtherClientsWaitBeyondCommandTimeoutWithoutErrors) {
  for (const std::size_t node : {leader_, follower_}) {
    caller_("FLUSHALL\r\nRPUSH early x");
    std::vector<Client> sleepers = send_each(node, {"BLPOP jobs 0", "SUBSCRIBE news"});
    run_for(200ms);
    const std::size_t other = 3 - leader_ - follower_;
    cut(leader_, follower_);
    cut(leader_, other);
    Client script = connect(leader_);
    script.send(working_script("", 12, "redis.call('rpush', 'jobs', 'j') return redis.call('publish', 'news', 'n')"));
    run_for(2ms);
    std::vector<Client> early = send_each(node, {"INCR a", "BLPOP early 0", "SUBSCRIBE c", "EVAL \"return 1\" 0"});
    std::vector<Client> queued = send_each(node, std::vector<std::string>(12, "EVAL \"return 2\" 0"));
    heal();
    await_break(node);
    std::vector<Client> late =
        send_each(node, {"INCR b", "GET none", "BLPOP none 1", "SUBSCRIBE d", "MULTI\r\nINCR c\r\nEXEC"});
    EXPECT_EQ(script.after(15s), ":1");
    EXPECT_THAT(replies_of(sleepers), testing::ElementsAre("*2 jobs j", "*3 subscribe news :1 *3 message news n"));
    EXPECT_THAT(replies_of(early), testing::ElementsAre(":1", "*2 early x", "*3 subscribe c :1", ":1"));
    EXPECT_THAT(replies_of(queued), testing::Each(":2"));
    EXPECT_THAT(replies_of(late), testing::ElementsAre(":1", "$-1", "*-1", "*3 subscribe d :1", "+OK +QUEUED *1 :1"));
  }
}

TEST_F(KeelkvLongScripts, DelayNoTimeoutOnceTheyHaveEnded) {
  server(leader_).settings().outage_errors = true;
  caller_.send(working_script("", 1, "return 1"));
  EXPECT_EQ(caller_.after(2s), ":1");
  Client writer = connect(leader_);
  isolate(leader_);
  writer.send("INCR n");
  EXPECT_THAT(writer.after(5100ms), StartsWith("-TIMEOUT"));
}

TEST_F(KeelkvLongScripts, ShowNothingBeforeTheyAreUndone) {
  server(follower_).settings().max_script_steps = 250'000;
  caller_("SET k old");
  std::vector<Client> sleepers = send_each(leader_, {"BLPOP jobs 0", "XREAD BLOCK 0 STREAMS s $", "SUBSCRIBE c"});
  Client watcher = connect(leader_);
  watcher("WATCH k");
  const auto figures = [&] {
    const KvMachine& machine = server(leader_).machine();
    return std::tuple(machine.applied_hash(), machine.applied_keys(), machine.applied_memory());
  };
  const auto before = figures();
  caller_.send(
      working_script("redis.call('mset', 'k', 'new', 'more', 1) redis.call('rpush', 'jobs', 'j') "
                     "redis.call('xadd', 's', 5, 'f', 'v') redis.call('publish', 'c', 'm')",
                     100, ""));
  await_break(leader_);
  EXPECT_EQ(figures(), before);
  EXPECT_THAT(status_json(server(leader_)), HasSubstr(R"("keys":1,)"));
  EXPECT_THAT(connect(leader_)("INFO replication"), HasSubstr("role:master"));
  std::vector<Client> readers = send_each(leader_, {"GET k", "KEEL READ local\r\nDBSIZE", "KEEL READ lease\r\nGET k",
                                                    "KEEL GET k", "INFO keyspace", "XREAD BLOCK 0 STREAMS s $"});
  watcher.send("MULTI\r\nGET k\r\nEXEC");
  EXPECT_THAT(caller_.after(5s), StartsWith("-ERR the script was stopped"));
  EXPECT_THAT(replies_of(readers),
              testing::ElementsAre("old", "+OK :1", "+OK old", testing::EndsWith(" old"), HasSubstr("keys=1,"), ""));
  EXPECT_THAT(replies_of(sleepers), testing::ElementsAre("", "", "*3 subscribe c :1"));
  EXPECT_EQ(watcher.take(), "+OK +QUEUED *1 old");
  caller_("XADD s 1 f v");
  EXPECT_THAT(readers.back().take(), HasSubstr("1-0"));
  expect_equal_states();
}

// The confirmation is for a state before the script, and arrives during it.
TEST_F(KeelkvLongScripts, DoNotGiveAStreamsReaderAnIdThatIsUndone) {
  server(leader_).settings().max_script_steps = 150'000;
  Client script = connect(leader_);
  Client reader = connect(leader_);
  cut(follower(0), leader_);
  cut(follower(1), leader_);
  reader.send("XREAD BLOCK 0 STREAMS s $");
  run_for(20ms);
  script.send(working_script("redis.call('xadd', 's', 5, 'f', 'v')", 100, ""));
  run_for(20ms);
  heal();
  EXPECT_THAT(script.after(3s), StartsWith("-ERR the script was stopped"));
  script("XADD s 1 f v");
  EXPECT_THAT(reader.take(), HasSubstr("1-0"));
}

TEST_F(KeelkvLongScripts, LetReadersInBetweenEachOther) {
  std::string scripts = "PING";
  for (int i = 0; i < 4; ++i)
    scripts += "\r\n" + working_script("redis.call('incr', 'n')", 1, "redis.call('incr', 'n')");
  caller_.send(scripts);
  await_break(leader_);
  Client reader = connect(leader_);
  reader.send("KEEL GET n");
  EXPECT_THAT(reader.after(1500ms), testing::EndsWith(" 2"));
}

TEST_F(KeelkvLongScripts, OutliveTheirLeaderAndAreReplayed) {
  caller_.send("MULTI\r\nINCR n\r\n" + working_script("redis.call('incr', 'n')", 8, "return 7") + "\r\nINCR n\r\nEXEC");
  await_break(follower_);
  kill(leader_);
  run_for(4s);
  EXPECT_NE(leader(), nodes);
  start(leader_);
  EXPECT_EQ(caller_.after(15s), "+OK +QUEUED +QUEUED +QUEUED *3 :1 :7 :3");
  expect_equal_states();
}

// As redis-rb does at its timeout. A client that leaves at once has not meant to wait.
TEST_F(KeelkvLongScripts, DropTheWriteOfAClientThatGivesUpWaiting) {
  caller_.send(working_script("", 3, "return 1"));
  await_break(follower_);
  std::vector<Client> clients = send_each(follower_, {"INCR hasty", "INCR patient"});
  run_for(100ms);
  clients[0].close();
  run_for(1s);
  clients[1].close();
  EXPECT_EQ(connect(follower_)("PING"), "+PONG");
  clients = send_each(follower_, {"INCR patient"});
  EXPECT_EQ(clients[0].after(4s), ":1");
  EXPECT_EQ(caller_("MGET hasty patient"), ":1 *2 1 1");
}

TEST_F(KeelkvLongScripts, TakeBreaksInLargeRestoresAndFlushes) {
  caller_("EVAL \"for i = 1, 2000 do redis.call('sadd', 'set', 'm' .. i) redis.call('set', i, 1) end\" 0");
  run_for(10s);
  const auto& value = server(leader_).machine().store().look(std::string_view("set"))->second.value.value;
  const std::string payload = rdb::dump_value(value).value();
  const std::string restore =
      fmt::format("*4\r\n$7\r\nRESTORE\r\n$4\r\ncopy\r\n$1\r\n0\r\n${}\r\n{}", payload.size(), payload);
  for (const std::string& request : {restore, std::string("EVAL \"return redis.call('flushdb')\" 0")}) {
    caller_.take();
    caller_.send(request);
    await_break(leader_);
    run_for(200ms);
    EXPECT_TRUE(server(leader_).machine().is_inside_script());
    EXPECT_EQ(caller_.after(5s), "+OK");
    expect_equal_states();
  }
}

TEST(KeelkvScriptLimits, RiseOnlyWhenAllMembersTakeBreaks) {
  const std::string large = R"lua(EVAL "return #('x'):rep(2^31 - 1)" 0)lua";
  VirtualKeelkv mixed(1, 2, 5s, first_version_with_scripts);
  EXPECT_THAT(mixed.connect(0)(large), HasSubstr("more than 67108864 bytes"));
  VirtualKeelkv upgraded;
  EXPECT_THAT(upgraded.connect(0)(large), HasSubstr("more than 268435456 bytes"));

  KvSettings settings;
  EXPECT_EQ(script_limits(settings, false).max_steps, 8'000'000u);
  EXPECT_EQ(script_limits(settings, true).max_steps, settings.max_script_steps);
  settings.max_script_steps = 20'000'000;
  settings.maxmemory = 1u << 20;
  EXPECT_EQ(script_limits(settings, false).max_steps, 20'000'000u);
  EXPECT_EQ(script_limits(settings, true).max_heap_bytes, 64u << 20);
}

}  // namespace
}  // namespace keelkv
