// Publish and subscribe on a whole cluster.
#include <vector>

#include "keelkv_servers.hpp"

namespace keelkv {
namespace {

using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class KeelkvMessages : public VirtualKeelkvTest, public VirtualKeelkv {
 protected:
  Client subscriber(std::size_t node, std::string_view command = "SUBSCRIBE c") {
    Client client = connect(node);
    EXPECT_THAT(client(command), HasSubstr("subscribe"));
    return client;
  }

  const std::size_t leader_ = leader();
  const std::size_t follower_ = follower(0);
  const std::size_t other_ = follower(1);
  Client publisher_ = connect(other_);
};

TEST_F(KeelkvMessages, ReachAndCountTheSubscribersOfAllNodes) {
  Client plain = subscriber(leader_, "SUBSCRIBE news other");
  Client both = subscriber(follower_, "HELLO 3\r\nSUBSCRIBE news\r\nPSUBSCRIBE n*");
  Client sharded = subscriber(other_, "SSUBSCRIBE news");
  EXPECT_EQ(publisher_("PUBLISH news a\r\nSPUBLISH news b\r\nPUBLISH nobody c\r\nPUBLISH x d"), ":3 :1 :1 :0");
  EXPECT_EQ(plain.take(), "*3 message news a");
  EXPECT_EQ(both.take(), ">3 message news a >4 pmessage n* news a >4 pmessage n* nobody c");
  EXPECT_EQ(sharded.take(), "*3 smessage news b");
  EXPECT_EQ(publisher_("FLUSHALL\r\nPUBSUB NUMSUB news x\r\nPUBSUB NUMPAT"), "+OK *4 news :2 x :0 :1");
  EXPECT_EQ(publisher_("PUBSUB CHANNELS\r\nPUBSUB CHANNELS o*\r\nPUBSUB SHARDNUMSUB news"),
            "*2 news other *1 other *2 news :1");
  EXPECT_EQ(plain("UNSUBSCRIBE"), "*3 unsubscribe news :1 *3 unsubscribe other :0");
  both.close();
  run_for(10ms);
  EXPECT_EQ(publisher_("PUBLISH news a"), ":0");
  const Index before = last_index();
  run_for(20s);
  EXPECT_EQ(last_index(), before);
}

TEST_F(KeelkvMessages, AClientsOwnMessagesFollowTheirReplies) {
  for (const std::size_t node : {leader_, follower_}) {
    Client client = subscriber(node, "HELLO 3\r\nSUBSCRIBE c");
    EXPECT_EQ(client("PUBLISH c a\r\nPUBLISH x y\r\nPUBLISH c b"), ":1 >3 message c a :0 :1 >3 message c b");
    EXPECT_EQ(client("MULTI\r\nPUBLISH c a\r\nEXEC"), "+OK +QUEUED *1 :1 >3 message c a");
    EXPECT_EQ(client("EVAL \"return redis.call('PUBLISH', 'c', 'a')\" 0"), ":1 >3 message c a");
    EXPECT_THAT(client("INFO memory\r\nUNSUBSCRIBE"), HasSubstr("number_of_cached_scripts:1 "));
  }
}

TEST_F(KeelkvMessages, ASubscribedResp2ConnectionTakesFewCommands) {
  Client client = connect(follower_);
  EXPECT_THAT(client("SUBSCRIBE a\r\nPSUBSCRIBE b\r\nSET k v"),
              StartsWith("*3 subscribe a :1 *3 psubscribe b :2 -ERR Can't execute 'set'"));
  EXPECT_EQ(client("PING x\r\nRESET\r\nPING\r\nUNSUBSCRIBE"), "*2 pong x +RESET +PONG *3 unsubscribe $-1 :0");
  EXPECT_EQ(publisher_("PUBLISH a m"), ":0");
  EXPECT_EQ(client("SUBSCRIBE a\r\nQUIT"), "*3 subscribe a :1 +OK (closed)");
}

TEST_F(KeelkvMessages, AResp3SubscriberGetsMessagesWhileItBlocksAndIsNeverIdle) {
  Client client = subscriber(follower_, "CONFIG SET timeout 1\r\nHELLO 3\r\nSUBSCRIBE c");
  EXPECT_EQ(client.after(5s), "");
  EXPECT_EQ(client("BLPOP q 0"), "");
  EXPECT_THAT(connect(follower_)("CLIENT LIST TYPE pubsub"), HasSubstr("flags=Pb db=0 sub=1"));
  publisher_("MULTI\r\nRPUSH q a\r\nPUBLISH c m\r\nEXEC");
  EXPECT_EQ(client.take(), ">3 message c m *2 q a");
}

TEST_F(KeelkvMessages, AScriptCountsAllSubscribersAndPublishesNothingIfItIsUndone) {
  Client client = subscriber(follower_);
  const std::string count =
      publisher_(R"lua(EVAL "return redis.call('incrby', 'n', redis.call('publish', 'c', 'm'))" 0)lua");
  EXPECT_EQ(count, ":1");
  EXPECT_THAT(publisher_(R"lua(EVAL "redis.call('publish', 'c', 'undone') return string.rep('x', 2^30)" 0)lua"),
              StartsWith("-"));
  EXPECT_EQ(client.take(), "*3 message c m");
  for (std::size_t node = 0; node < nodes; ++node)
    EXPECT_EQ(connect(node)("GET n"), "1");
}

// The follower applies all of these entries in one batch.
TEST_F(KeelkvMessages, ASubscriberGetsExactlyTheMessagesThatHaveCountedIt) {
  Client client = connect(follower_);
  cut(leader_, follower_);
  EXPECT_EQ(publisher_("PUBLISH c before"), ":0");
  EXPECT_EQ(client("SUBSCRIBE c"), "");
  EXPECT_EQ(publisher_("PUBLISH c after"), ":1");
  heal();
  EXPECT_EQ(client.after(200ms), "*3 subscribe c :1 *3 message c after");
  cut(leader_, follower_);
  EXPECT_EQ(publisher_("PUBLISH c last"), ":1");
  EXPECT_EQ(client("UNSUBSCRIBE c"), "");
  EXPECT_EQ(publisher_("PUBLISH c late"), ":0");
  heal();
  EXPECT_EQ(client.after(200ms), "*3 message c last *3 unsubscribe c :0");
}

// redis-py does not wait for the reply to SUBSCRIBE.
TEST_F(KeelkvMessages, AWriteDoesNotOvertakeAnEarlierSubscriptionOnItsNode) {
  Client client = connect(other_);
  publisher_("PUBLISH b first");
  cut(other_, leader_);
  client("SUBSCRIBE a");
  client("SUBSCRIBE b");
  publisher_("PUBLISH b m");
  heal();
  EXPECT_EQ(publisher_.after(200ms), ":1");
  EXPECT_EQ(client.take(), "*3 subscribe a :1 *3 subscribe b :2 *3 message b m");
}

TEST_F(KeelkvMessages, ARepeatedWriteDoesNotOvertakeARepeatedSubscription) {
  Client client = connect(other_);
  publisher_("PUBLISH c first");
  cut(other_, leader_);
  client("SUBSCRIBE c");
  publisher_("PUBLISH c m");
  kill(leader_);
  EXPECT_EQ(publisher_.after(4s), ":1");
  EXPECT_EQ(client.take(), "*3 subscribe c :1 *3 message c m");
}

TEST_F(KeelkvMessages, ReplayDeliversNothingAndARestartCorrectsTheCounts) {
  Client old = subscriber(follower_, "SUBSCRIBE c gone");
  publisher_("PUBLISH c old");
  kill(follower_);
  start(follower_);
  Client client = connect(follower_);
  client.send("SUBSCRIBE c");
  EXPECT_EQ(client.after(2s), "*3 subscribe c :1");
  EXPECT_EQ(publisher_("PUBSUB NUMSUB c gone"), "*4 c :1 gone :0");
}

TEST_F(KeelkvMessages, ARestartCorrectsTheCountsAlsoWhileSubscriptionsKeepChanging) {
  Client old = subscriber(follower_, "SUBSCRIBE gone");
  kill(follower_);
  start(follower_);
  Client client = connect(follower_);
  for (std::size_t node = 0; node < nodes; ++node)
    disk(node).slow_down(30ms);  // so that an announcement is always in flight
  for (int i = 0; i < 150; ++i) {
    client.send(fmt::format("SUBSCRIBE c{}", i));
    run_for(20ms);
  }
  EXPECT_THAT(client.take(), HasSubstr("subscribe c100 :101"));
  EXPECT_EQ(server(leader_).machine().store().subscribers().count({TopicKind::channel, "gone"}), 0u);
}

TEST_F(KeelkvMessages, ChannelsThatWereTriedAndLeftDuringAnOutageAreForgotten) {
  connect(follower_)("CONFIG SET command-timeout 300ms");
  isolate(follower_);
  std::deque<Client> clients;
  for (int i = 0; i < 100; ++i) {
    clients.emplace_back(connect(follower_)).send(fmt::format("SUBSCRIBE c{}", i));
    run_for(100ms);
  }
  EXPECT_LT(server(follower_).messages().unannounced(), 30u);
}

TEST_F(KeelkvMessages, AFullDiskRefusesASubscriptionLikeAnyWrite) {
  Client leaving = subscriber(follower_);
  for (std::size_t node = 0; node < nodes; ++node)
    disk(node).set_capacity(disk(node).used_bytes() + (1u << 20));
  for (const std::size_t size : {50'000, 1000, 10}) {
    const std::string write = "APPEND k " + std::string(size, 'x');
    for (int i = 0; i < 100 && publisher_(write).starts_with(':');)
      ++i;
  }
  for (const std::size_t node : {leader_, follower_}) {
    Client client = connect(node);
    ASSERT_THAT(client("SET k v"), StartsWith("-BUSY"));
    client.send("SUBSCRIBE d");
    EXPECT_EQ(client.after(1s), closed);
  }
  EXPECT_EQ(leaving("UNSUBSCRIBE"), "*3 unsubscribe c :0");
}

TEST_F(KeelkvMessages, SubscribersSurviveAFailoverAndThoseOfTheDeadNodeAreForgotten) {
  Client dead = subscriber(leader_);
  Client client = subscriber(follower_);
  isolate(leader_);
  Client late = connect(follower_);
  late.send("SUBSCRIBE c");
  kill(leader_);
  EXPECT_EQ(late.after(4s), "*3 subscribe c :1");
  run_for(6s);
  EXPECT_EQ(publisher_("PUBLISH c m"), ":2");
  EXPECT_EQ(client.take(), "*3 message c m");
}

TEST_F(KeelkvMessages, ANodeThatWasForgottenMissesNothingAndIsCountedAgain) {
  Client client = subscriber(follower_, "PSUBSCRIBE c*");
  connect(leader_)("CONFIG SET command-timeout 300ms");
  isolate(follower_);
  run_for(1s);
  EXPECT_EQ(publisher_("PUBLISH c m"), ":0");
  heal();
  EXPECT_EQ(client.after(3s), "*4 pmessage c* c m");
  EXPECT_EQ(publisher_("PUBLISH c m"), ":1");
}

TEST_F(KeelkvMessages, ANodeThatIsCutOffDisconnectsItsSubscribers) {
  Client client = subscriber(follower_);
  Client leaving = subscriber(follower_);
  Client late = connect(follower_);
  isolate(follower_);
  late.send("SUBSCRIBE c\r\nSUBSCRIBE d");
  leaving.send("UNSUBSCRIBE");
  EXPECT_EQ(client.after(4s), "");
  EXPECT_EQ(client.after(8s), closed);
  EXPECT_EQ(late.take(), closed);
  EXPECT_EQ(leaving.take(), "*3 unsubscribe c :0");
  heal();
  run_for(8s);
  EXPECT_EQ(publisher_("PUBSUB CHANNELS"), "*0");
}

TEST_F(KeelkvMessages, ASnapshotDisconnectsSubscribersAndBringsTheCounts) {
  Client client = subscriber(follower_);
  isolate(follower_);
  Client far = subscriber(other_);
  run_for(1300ms);
  publisher_("PUBLISH c missed");
  compact_log();
  heal();
  EXPECT_EQ(client.after(3s), closed);
  EXPECT_GT(status(follower_).snapshot, Index());
  EXPECT_EQ(connect(follower_)("PUBSUB NUMSUB c"), "*2 c :1");
  EXPECT_EQ(server(follower_).machine().store().hash(), server(leader_).machine().store().hash());
}

TEST_F(KeelkvMessages, ASlowSubscriberIsDisconnectedAndDelaysNobody) {
  Client slow = subscriber(follower_, "CONFIG SET max-client-output 65536\r\nSUBSCRIBE c");
  Client quick = subscriber(follower_);
  const std::string text(30'000, 'x');
  std::string count;
  for (int i = 0; i < 15; ++i) {
    count = publisher_("PUBLISH c " + text);
    ASSERT_EQ(quick.take(), "*3 message c " + text);
  }
  EXPECT_EQ(count, ":1");
  EXPECT_THAT(slow.take(), EndsWith(closed));
}

TEST_F(KeelkvMessages, ChannelRulesHoldAlsoWhenTheyAreTakenAway) {
  publisher_("ACL SETUSER u on nopass ~* +@all &a* &b");
  Client client = connect(follower_);
  client("AUTH u x");
  for (const std::string_view command : {"PUBLISH c m", "SPUBLISH c m", "SUBSCRIBE a c", "PSUBSCRIBE ab*"})
    EXPECT_EQ(client(command), "-NOPERM No permissions to access a channel") << command;
  EXPECT_EQ(client("PUBLISH ab c\r\nPSUBSCRIBE a*"), ":0 *3 psubscribe a* :1");
  Client kept = subscriber(follower_, "AUTH u x\r\nSUBSCRIBE b");
  cut(leader_, follower_);
  EXPECT_EQ(publisher_("ACL SETUSER u resetchannels &b\r\nPUBLISH a secret\r\nPUBLISH b m"), "+OK :1 :1");
  heal();
  EXPECT_EQ(client.after(200ms), closed);
  EXPECT_EQ(kept.take(), "*3 message b m");
  publisher_("ACL SETUSER u -subscribe");
  EXPECT_EQ(kept.take(), closed);
}

TEST_F(KeelkvMessages, PatternsAreBoundedInSizeNumberAndWork) {
  Client client = connect(follower_);
  EXPECT_THAT(client("PSUBSCRIBE " + std::string(1025, 'a')), StartsWith("-ERR a pattern may have at most"));
  std::string many = "PSUBSCRIBE";
  for (int i = 0; i < 9000; ++i)
    many += fmt::format(" {}", i);
  EXPECT_THAT(client(many), HasSubstr("too many patterns"));
  client("PSUBSCRIBE *[" + std::string(1000, 'a') + "]");
  EXPECT_THAT(publisher_("PUBLISH " + std::string(20'000, 'b') + " m"), StartsWith("-ERR not published"));
  EXPECT_EQ(publisher_("PUBLISH a m"), ":1");
  EXPECT_THAT(client.take(), AllOf(EndsWith(" a m"), Not(HasSubstr("bb"))));
}

TEST_F(KeelkvMessages, MoreChannelsThanFitOneEntryAreAllAnnounced) {
  std::string many = "SUBSCRIBE";
  for (int i = 0; i < 9000; ++i)
    many += fmt::format(" {}", i);
  Client client = subscriber(follower_, many);
  EXPECT_EQ(publisher_("CONFIG SET maxmemory 1\r\nPUBLISH 0 m\r\nPUBLISH 999 m"), "+OK :1 :1");
  EXPECT_THAT(publisher_("KEEL-SUBSCRIBERS 1 gone"), StartsWith("-ERR unknown command"));
}

}  // namespace
}  // namespace keelkv
