// Blocking commands on a whole cluster, with failovers.
#include "keelkv_blocking.hpp"

#include <string>
#include <vector>

namespace keelkv {
namespace {

using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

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
  EXPECT_THAT(worker("BLPOP q 0"), AllOf(StartsWith("-MOVED"), testing::HasSubstr("new:1")));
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
  EXPECT_EQ(client.after(2s), closed);
  EXPECT_EQ(admin("GET k"), "$-1");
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
  EXPECT_EQ(client.after(8s), closed);
}

TEST_F(KeelkvBlocking, WithOutageErrorsAWaiterIsToldWhyItIsClosed) {
  writer_("CONFIG SET outage-errors yes");
  Client client = blocked(leader_, "BLPOP q 0");
  isolate(leader_);
  EXPECT_THAT(client.after(12s), AllOf(StartsWith("-CLUSTERDOWN"), EndsWith(closed)));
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
