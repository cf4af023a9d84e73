// Blocking commands on a whole cluster, with failovers and clients that leave.
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <spdlog/sinks/ringbuffer_sink.h>

#include "keelkv_servers.hpp"

namespace keelkv {
namespace {

using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

class KeelkvBlocking : public VirtualKeelkvTest, public VirtualKeelkv {
 protected:
  // A client that is blocked by `command`.
  Client blocked(std::size_t node, std::string_view command) {
    const std::size_t before = server(node).waiting_room().blocked();
    Client client = connect(node);
    EXPECT_EQ(client(command), "");
    EXPECT_EQ(server(node).waiting_room().blocked(), before + 1);
    return client;
  }
  // The follower hears of the push, but its pop does not reach the leader until `heal`.
  void push_and_hold_pop(std::string_view push) {
    cut(follower_, leader_);
    EXPECT_THAT(writer_(push), StartsWith(":"));
    EXPECT_EQ(status(follower_).commands_waiting, 1u);
  }
  // The lines that the node logs while it stops.
  std::vector<std::string> stop_and_get_log(std::size_t node) {
    const auto lines = std::make_shared<spdlog::sinks::ringbuffer_sink_st>(8);
    server(node).log().sinks().push_back(lines);
    server(node).stop();
    return lines->last_formatted();
  }

  const std::size_t leader_ = leader();
  const std::size_t follower_ = follower();
  Client writer_ = connect(leader_);
};

TEST_F(KeelkvBlocking, EachCommandWaitsOnAFollower) {
  writer_("XGROUP CREATE g workers $ MKSTREAM\r\nXADD x 1 old 0");
  const std::vector<std::array<std::string_view, 3>> cases = {
      {"BLPOP none a 0", "RPUSH a 1 2", "*2 a 1"},
      {"BRPOP b 0", "RPUSH b 1 2", "*2 b 2"},
      {"BLMOVE c to RIGHT LEFT 0", "RPUSH c 1 2", "2"},
      {"BRPOPLPUSH d to 0", "LMOVE to d LEFT LEFT", "2"},
      {"BLMPOP 0 2 none e RIGHT COUNT 2", "RPUSH e 1 2 3", "*2 e *2 3 2"},
      {"BZPOPMIN y 0", "ZADD y 1 a 2 b", "*3 y a 1"},
      {"BZPOPMAX z 0", "RENAME y z", "*3 z b 2"},
      {"BZMPOP 0 1 z MAX COUNT 5", "ZADD z 1 a 2 b", "*2 z *2 *2 b 2 *2 a 1"},
      {"XREAD BLOCK 0 STREAMS x $", "XADD x 2 new 1", "*1 *2 x *1 *2 2-0 *2 new 1"},
      {"XREADGROUP GROUP workers me BLOCK 0 STREAMS g >", "XADD g 1 f v", "*1 *2 g *1 *2 1-0 *2 f v"}};
  for (const auto& [command, write, reply] : cases) {
    Client client = blocked(follower_, command);
    writer_(write);
    EXPECT_EQ(client.take(), reply) << command;
  }
  EXPECT_THAT(connect(follower_)("INFO clients"), HasSubstr("blocked_clients:0"));
}

TEST_F(KeelkvBlocking, IdleWorkersWriteNothingAndOutliveAllOtherTimeouts) {
  Client worker = connect(follower_);
  writer_("XGROUP CREATE g workers $ MKSTREAM\r\nXGROUP CREATECONSUMER g workers me");
  worker("CONFIG SET timeout 1");
  const Index before = last_index();
  worker.send("BLPOP q 20\r\nBLMOVE q r LEFT LEFT 0.5\r\nXREADGROUP GROUP workers me BLOCK 500 STREAMS g >");
  EXPECT_EQ(worker.after(19'990ms), "");
  EXPECT_EQ(worker.after(20ms), "*-1");
  EXPECT_EQ(worker.after(1100ms), "*-1 *-1");
  EXPECT_EQ(last_index(), before);
}

TEST_F(KeelkvBlocking, OneElementWakesOnlyTheOldestWaiterOfEachNode) {
  std::vector<Client> clients;
  for (std::size_t i = 0; i < 4 * nodes; ++i)
    clients.push_back(blocked((follower_ + i) % nodes, "BLPOP q 0"));
  const Index before = last_index();
  writer_("RPUSH q only");
  EXPECT_LE(last_index() - before, 1 + nodes);
  std::string replies;
  for (std::size_t i = 0; i < nodes; ++i)
    replies += clients[i].take();
  EXPECT_EQ(replies, "*2 q only");
  writer_("RPUSH q 1 2 3 4 5 6 7 8 9 10 11 12");
  EXPECT_EQ(writer_("LRANGE q 0 -1"), "*1 12");
}

TEST_F(KeelkvBlocking, AWaiterWhosePopFindsNothingKeepsItsPlace) {
  Client first = blocked(follower_, "BLPOP q 0");
  Client second = blocked(follower_, "BLPOP q 0");
  push_and_hold_pop("RPUSH q a");
  EXPECT_EQ(writer_("LPOP q"), "a");
  heal();
  EXPECT_EQ(first.after(200ms), "");
  writer_("RPUSH q b");
  EXPECT_EQ(first.take(), "*2 q b");
  EXPECT_EQ(second.take(), "");
}

TEST_F(KeelkvBlocking, TransactionsNeverBlockAndWakeOnlyAtTheirEnd) {
  Client client = blocked(leader_, "BLPOP q 0");
  EXPECT_THAT(writer_("MULTI\r\nRPUSH q a\r\nBLPOP q 0\r\nBLPOP q 0\r\nBLMOVE q r LEFT LEFT 0\r\nEXEC"),
              EndsWith("*4 :1 *2 q a *-1 $-1"));
  EXPECT_EQ(client.take(), "");
}

TEST_F(KeelkvBlocking, AnotherTypeIsAnErrorOnlyForANewRequest) {
  Client client = blocked(follower_, "BLPOP q 0");
  writer_("SET q text");
  EXPECT_THAT(connect(follower_)("BLPOP q 0"), StartsWith("-WRONGTYPE"));
  writer_("DEL q\r\nRPUSH q a");
  EXPECT_EQ(client.take(), "*2 q a");
}

TEST_F(KeelkvBlocking, AGroupReadEndsWhenItsGroupIsGone) {
  for (const std::string_view removal : {"XGROUP DESTROY s g", "DEL s", "FLUSHALL"}) {
    writer_("XGROUP CREATE s g $ MKSTREAM");
    Client client = blocked(follower_, "XREADGROUP GROUP g me BLOCK 0 STREAMS s >");
    EXPECT_THAT(writer_("XINFO CONSUMERS s g"), HasSubstr("name me"));
    writer_(removal);
    EXPECT_THAT(client.take(), StartsWith("-NOGROUP")) << removal;
  }
}

TEST_F(KeelkvBlocking, RequestsAfterABlockedOneWaitAndKeepTheirOrder) {
  Client client = blocked(follower_, "BLPOP q 0\r\nSET k early");
  const std::string value(30'000, 'v');
  EXPECT_EQ(client("GET k\r\nECHO " + value + "\r\nECHO " + value), "");
  EXPECT_EQ(writer_("GET k\r\nRPUSH q a"), "$-1 :1");
  EXPECT_EQ(client.take(), "*2 q a +OK early " + value + ' ' + value);
}

TEST_F(KeelkvBlocking, NoTimeoutIsAnsweredWhileThePopIsInFlight) {
  Client client = blocked(follower_, "BLPOP q 0.5");
  push_and_hold_pop("RPUSH q a");
  EXPECT_EQ(client.after(400ms), "");
  heal();
  EXPECT_EQ(client.after(200ms), "*2 q a");
}

TEST_F(KeelkvBlocking, NoTimeoutIsAnsweredFromAStaleStore) {
  Client client = blocked(follower_, "BLPOP q 0.5");
  cut(leader_, follower_);
  writer_("RPUSH q a");
  EXPECT_EQ(client.after(400ms), "");
  heal();
  EXPECT_EQ(client.after(200ms), "*2 q a");
}

TEST_F(KeelkvBlocking, AFailoverIsOnlyADelay) {
  Client idle = blocked(follower_, "BLPOP other 0.6");
  Client client = blocked(follower_, "BLPOP q 0");
  push_and_hold_pop("RPUSH q a b");
  kill(leader_);
  EXPECT_EQ(client.after(4s), "*2 q a");
  EXPECT_EQ(idle.take(), "*-1");
  EXPECT_EQ(client("LRANGE q 0 -1"), "*1 b");
}

// What a worker does with its job must not fail either.
TEST_F(KeelkvBlocking, AFailoverRepeatsReadsAndWritesInTheirOrder) {
  Client reader = connect(follower_);
  Client sole = connect(follower_);
  Client pipeline = connect(follower_);
  pipeline("SET n 0");
  cut(follower_, leader_);
  reader("GET k");
  sole("MULTI\r\nINCR n\r\nEXEC");
  pipeline("APPEND p a\r\nAPPEND p b");
  kill(leader_);
  ASSERT_TRUE(run_until([&] { return leader() != nodes && status(follower_).raft.leader == NodeId(leader() + 1); }));
  pipeline.send("APPEND p c");
  EXPECT_EQ(reader.after(4s), "$-1");
  EXPECT_EQ(sole.take(), "*1 :1");
  EXPECT_EQ(pipeline.take(), ":1 :2 :3");
  EXPECT_EQ(reader("MGET n p"), "*2 1 abc");
}

TEST_F(KeelkvBlocking, AReadThatDoesNotWaitForALeaderIsNotRepeated) {
  Client reader = connect(follower_);
  EXPECT_EQ(reader("KEEL READ 100ms"), "+OK");
  isolate(follower_);
  ASSERT_TRUE(run_until([&] { return status(follower_).raft.leader == nobody; }));
  EXPECT_THAT(reader("GET k"), StartsWith("-CLUSTERDOWN"));
}

TEST_F(KeelkvBlocking, ACommandThatWaitsIsNotRedirected) {
  writer_("CONFIG SET on-follower moved");
  server(leader_).roster().heard(NodeId(follower_ + 1), "new:1");
  Client reader = blocked(leader_, "XREAD BLOCK 0 STREAMS s $");
  Client worker = blocked(leader_, "BLPOP q 0");
  node_of(leader_).transfer_leadership(NodeId(follower_ + 1), {});
  run_for(500ms);
  connect(follower_)("XADD s 1 f v\r\nRPUSH q a");
  EXPECT_EQ(reader.take(), "*1 *2 s *1 *2 1-0 *2 f v");
  EXPECT_EQ(worker.take(), "*2 q a");
  EXPECT_THAT(worker("BLPOP q 0"), AllOf(StartsWith("-MOVED"), EndsWith("new:1")));
}

TEST_F(KeelkvBlocking, AReadOfAnExpiredKeySurvivesAFailover) {
  Client reader = connect(follower_);
  writer_("SET k v PX 100");
  reader.send("GET k");
  ASSERT_TRUE(run_until([&] { return status(follower_).commands_waiting == 1; }));
  isolate(leader_);
  kill(leader_);
  EXPECT_EQ(reader.after(4s), "$-1");
}

TEST_F(KeelkvBlocking, AWriteWaitsForALeaderThatHandsOver) {
  cut(leader_, follower_);
  node_of(leader_).transfer_leadership(NodeId(follower_ + 1), {});
  EXPECT_EQ(writer_("INCR n"), "");
  heal();
  EXPECT_EQ(writer_.after(500ms), ":1");
  EXPECT_EQ(leader(), follower_);
}

TEST_F(KeelkvBlocking, AWriteIsNotRepeatedAfterItsUserWasRemoved) {
  writer_("ACL SETUSER worker on nopass ~* +@all");
  Client client = connect(leader_);
  client("AUTH worker x");
  isolate(leader_);
  client.send("SET k late");
  run_for(3s);
  Client admin = connect(follower_);
  EXPECT_EQ(admin("ACL DELUSER worker"), ":1");
  heal();
  EXPECT_THAT(client.after(2s), StartsWith("-TRYAGAIN"));
  EXPECT_EQ(admin("GET k"), "$-1");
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
  client("CONFIG SET command-timeout 300ms\r\nBLPOP q 0");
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
  node.attempts().submit(entry, PutBack::list_front,
                         std::make_shared<ReplyTarget>(RespVersion::resp2, 100, node.reply_budget()),
                         [](const Result<Applied>& result) { return result.has_value(); });
  heal();
  ASSERT_TRUE(run_until([&] { return status(follower_).commands_waiting == 1; }));
  cut(leader_, follower_);
  run_for(600ms);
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
  EXPECT_THAT(stop_and_get_log(follower_), testing::ElementsAre(HasSubstr("elements of its blocking pop are lost")));
}

TEST_F(KeelkvBlocking, ANodeThatStopsBeforeItHasPutAnElementBackNamesTheKey) {
  Client client = blocked(follower_, "BLPOP jobs 0");
  writer_(R"lua(EVAL "redis.call('rpush', 'jobs', ('x'):rep(6e5))" 0)lua");
  isolate(follower_);
  client.close();
  run_for(1s);
  EXPECT_THAT(stop_and_get_log(follower_), testing::ElementsAre(AllOf(HasSubstr("jobs"), HasSubstr("may be lost"))));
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

TEST_F(KeelkvBlocking, ANodeThatDoesNotKeepUpBeginsNoPop) {
  writer_("RPUSH q a b c");
  Client client = connect(follower_);
  EXPECT_EQ(client("BLPOP q 0"), "*2 q a");
  run_for(1s);
  cut(leader_, follower_);
  EXPECT_EQ(client("BLPOP q 0"), "");
  EXPECT_EQ(writer_("LLEN q"), ":2");
  heal();
  EXPECT_EQ(client.after(200ms), "*2 q b");
}

TEST_F(KeelkvBlocking, ASnapshotWakesTheWaiters) {
  Client client = blocked(follower_, "BLPOP q 0");
  isolate(follower_);
  run_for(1500ms);
  writer_("RPUSH q a");
  compact_log();
  heal();
  EXPECT_EQ(client.after(3s), "*2 q a");
  EXPECT_GT(status(follower_).snapshot, Index());
}

TEST_F(KeelkvBlocking, ANodeThatIsCutOffClosesItsWaiters) {
  Client client = blocked(leader_, "BLPOP q 0");
  isolate(leader_);
  EXPECT_EQ(client.after(4s), "");
  EXPECT_THAT(client.after(8s), AllOf(StartsWith("-CLUSTERDOWN"), EndsWith(closed)));
}

TEST_F(KeelkvBlocking, RightsThatAreTakenAwayEndTheWait) {
  ASSERT_EQ(writer_("ACL SETUSER worker on nopass ~q +@all"), "+OK");
  Client client = connect(follower_);
  EXPECT_EQ(client("AUTH worker x\r\nBLPOP q 0"), "+OK");
  writer_("ACL SETUSER worker ~more");
  EXPECT_EQ(client.take(), "");
  writer_("ACL SETUSER worker resetkeys ~r");
  EXPECT_THAT(client.take(), StartsWith("-NOPERM"));
  EXPECT_EQ(client("BLPOP r 0"), "");
  writer_("ACL DELUSER worker");
  EXPECT_THAT(client.take(), AllOf(StartsWith("-NOAUTH"), EndsWith(closed)));
}

// The follower has the element, but does not hear that the user was removed.
TEST_F(KeelkvBlocking, APopAfterALongWaitNeedsACurrentAccessList) {
  writer_("ACL SETUSER worker on nopass ~* +@all");
  Client client = connect(follower_);
  client("AUTH worker x\r\nBLMOVE q r LEFT LEFT 0");
  cut(follower_, leader_);
  writer_("RPUSH q a");
  cut(leader_, follower_);
  EXPECT_EQ(writer_("ACL DELUSER worker"), ":1");
  heal();
  EXPECT_THAT(client.after(200ms), StartsWith("-NOAUTH"));
  EXPECT_EQ(writer_("LLEN q"), ":1");
}

TEST_F(KeelkvBlocking, UnblockEndsAWaitUnlessAnElementWasTaken) {
  Client admin = connect(follower_);
  Client client = connect(follower_);
  const std::string unblock = "CLIENT UNBLOCK " + client("CLIENT ID").substr(1);
  EXPECT_EQ(admin(unblock), ":0");
  client("BLPOP q 0\r\nBLPOP q 0\r\nBLPOP q 0");
  EXPECT_THAT(admin("CLIENT LIST"), HasSubstr("flags=b"));
  EXPECT_EQ(admin(unblock), ":1");
  EXPECT_EQ(admin(unblock + " ERROR"), ":1");
  EXPECT_EQ(client.take(), "*-1 -UNBLOCKED client unblocked via CLIENT UNBLOCK");
  push_and_hold_pop("RPUSH q a");
  EXPECT_EQ(admin(unblock), "");
  heal();
  EXPECT_EQ(admin.after(200ms), ":0");
  EXPECT_EQ(client.take(), "*2 q a");
}

TEST_F(KeelkvBlocking, ANodeThatStopsFinishesItsPopsAndBeginsNoMore) {
  Client first = blocked(follower_, "BLPOP q 0");
  Client second = blocked(follower_, "BLPOP q 0");
  push_and_hold_pop("RPUSH q a");
  bool is_drained = false;
  server(follower_).drain([&] { is_drained = true; });
  writer_("RPUSH q b");
  EXPECT_FALSE(is_drained);
  heal();
  EXPECT_EQ(first.after(200ms), "*2 q a");
  EXPECT_EQ(second.take(), "");
  EXPECT_TRUE(is_drained);
}

TEST_F(KeelkvBlocking, WorkersEmptyAQueueAboveMaxmemory) {
  writer_("RPUSH q a b\r\nCONFIG SET maxmemory 1");
  EXPECT_THAT(writer_("BLPOP q 0\r\nBLMOVE q r LEFT LEFT 0"), StartsWith("*2 q a -OOM"));
}

class KeelkvBlockingUpgrade : public VirtualKeelkvTest {};

TEST_F(KeelkvBlockingUpgrade, NewCommandsAreRefusedUntilAllMembersHaveThem) {
  VirtualKeelkv cluster(1, 2);
  for (const std::string_view command : {"BLPOP q 0", "PUBLISH c m", "SUBSCRIBE c"})
    EXPECT_THAT(cluster.connect(0)(command), AllOf(StartsWith("-ERR"), HasSubstr("version 2"))) << command;
  const Index before = cluster.last_index();
  cluster.run_for(3s);
  EXPECT_EQ(cluster.last_index(), before);
}

TEST_F(KeelkvBlockingUpgrade, APopThatArrivesBeforeTheVersionHasRisenWaits) {
  VirtualKeelkv cluster(1, VirtualKeelkv::nodes, {});
  std::vector<VirtualKeelkv::Client> workers;
  for (std::size_t node = 0; node < VirtualKeelkv::nodes; ++node)
    workers.emplace_back(cluster.connect(node)).send(fmt::format("BLPOP q{} 0", node));
  cluster.run_for(5s);
  for (std::size_t node = 0; node < VirtualKeelkv::nodes; ++node) {
    cluster.connect(0)(fmt::format("RPUSH q{} a", node));
    EXPECT_EQ(workers[node].take(), fmt::format("*2 q{} a", node));
  }
}

}  // namespace
}  // namespace keelkv
