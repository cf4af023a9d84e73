// What clients see while there is no majority, and how Sentinel clients find the leader.
#include <string>
#include <vector>

#include "keelkv_servers.hpp"

namespace keelkv {
namespace {

using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class KeelkvOutage : public VirtualKeelkvTest, public VirtualKeelkv {
 protected:
  void cut_all() {
    isolate(leader_);
    isolate(follower_);
  }
  void lose_leader() {
    cut_all();
    run_for(3s);
  }

  const std::size_t leader_ = leader();
  const std::size_t follower_ = follower();
  Client client_ = connect(leader_);
};

TEST_F(KeelkvOutage, ClosesConnectionsInPlaceOfErrors) {
  lose_leader();
  for (const std::size_t node : {leader_, follower_}) {
    for (const char* const request : {"INCR n", "GET n", "WATCH n", "BLPOP q 1", "MULTI\r\nINCR n\r\nEXEC"}) {
      Client client = connect(node);
      EXPECT_EQ(client(fmt::format("PING\r\n{}\r\nPING", request)), "+PONG");
      EXPECT_EQ(client.after(5s), closed) << request;
    }
    EXPECT_EQ(server(node).counters().closed_for_outage, 5u);
  }
  heal();
  run_for(5s);
  EXPECT_EQ(client_("GET n"), "$-1");
}

TEST_F(KeelkvOutage, KeepsTheErrorsForThoseWhoAskForThem) {
  for (const char* const wish :
       {"KEEL READ lease", "CONFIG SET command-timeout 2s", "CONFIG SET command-timeout 5s outage-errors yes"}) {
    Client client = connect(follower_);
    EXPECT_EQ(client(wish), "+OK");
    lose_leader();
    client.send("INCR n");
    EXPECT_THAT(client.after(6s), AllOf(StartsWith("-CLUSTERDOWN"), Not(EndsWith(closed))));
  }
}

TEST_F(KeelkvOutage, AWriteThatMayBeInTheLogWaitsForItsOutcome) {
  client_("RPUSH q a");
  Client worker = connect(leader_);
  cut(follower(1), leader_);
  cut(follower_, leader_);
  client_.send("INCR n");
  worker.send("BLMOVE q r LEFT LEFT 0");
  run_for(10ms);
  cut_all();
  EXPECT_EQ(client_.after(30s) + worker.take(), "");
  heal();
  EXPECT_EQ(client_.after(5s), ":1");
  EXPECT_EQ(worker.take(), "a");
}

TEST_F(KeelkvOutage, APipelineWithATimeoutIsAnsweredInFull) {
  cut_all();
  client_.send("INCR n\r\nGET n");
  EXPECT_THAT(client_.after(140s), AllOf(StartsWith("-TIMEOUT"), HasSubstr("-CLUSTERDOWN"), Not(EndsWith(closed))));
  client_.send("GET n");
  EXPECT_EQ(client_.after(6s), closed);
}

TEST_F(KeelkvOutage, DiscardedWritesEndTheirConnectionWithoutLaterReplies) {
  isolate(leader_);
  client_.send("INCR n\r\nMULTI\r\nINCR n\r\nEXEC\r\nINCR n");
  run_for(10s);
  heal();
  EXPECT_EQ(client_.after(5s), closed);
  EXPECT_EQ(server(leader_).write_line().window().bytes(), 0u);
  EXPECT_EQ(connect(leader_)("GET n"), "$-1");
}

TEST_F(KeelkvOutage, AWriteWhoseClientHasGivenUpIsNotSubmitted) {
  lose_leader();
  client_("INCR n");
  client_.close();
  Client again = connect(leader_);
  again("INCR n");
  heal();
  EXPECT_EQ(again.after(4s), ":1");
  EXPECT_EQ(again("GET n"), "1");
}

TEST(KeelkvImpatience, NoWriteIsSubmittedAfterItsClientHasGivenUp) {
  const std::string long_pipeline = "INCR n\r\nECHO " + std::string(40'000, 'x');
  for (const bool is_script : {false, true}) {
    VirtualKeelkv cluster;
    const std::size_t node = cluster.leader();
    VirtualKeelkv::Client other = cluster.connect(node);
    if (is_script) {
      cluster.slow_down_scripts();
      other.send(R"(EVAL "for i = 1, 500000 do end" 0)");
    } else {
      cluster.isolate(node);
    }
    cluster.run_for(3s);
    std::vector<VirtualKeelkv::Client> clients;
    for (const std::string before : {"", "GET n\r\n", "WATCH m\r\n", "BLPOP q 0.1\r\n"}) {
      for (const std::string writes : {"INCR n", "MULTI\r\nINCR n\r\nEXEC", long_pipeline.c_str()})
        clients.emplace_back(cluster.connect(node)).send(before + writes);
    }
    cluster.run_for(1s);
    clients.clear();
    cluster.run_for(100ms);
    cluster.heal();
    cluster.run_for(10s);
    EXPECT_EQ(cluster.connect(node)("GET n"), "$-1") << is_script;
  }
}

TEST_F(KeelkvOutage, ALoaderThatEndsItsInputAtOnceHasNotGivenUp) {
  Client late = connect(leader_);
  lose_leader();
  client_.send("INCR n\r\nINCR n");
  client_.end_input();
  EXPECT_EQ(late("INCR n\r\nINCR n"), "");
  late.end_input();
  run_for(10ms);
  heal();
  EXPECT_THAT(client_.after(4s), StartsWith(":1 :2"));
  EXPECT_THAT(late.take(), AllOf(StartsWith("-ERR"), EndsWith("dropped (closed)")));
}

TEST_F(KeelkvOutage, AConnectionThatWatchesKeysGetsErrors) {
  Client late = connect(leader_);
  for (Client* const client : {&client_, &late})
    ASSERT_EQ((*client)("WATCH n"), "+OK");
  isolate(leader_);
  client_.send("MULTI\r\nINCR n\r\nEXEC");
  run_for(3s);
  late.send("GET n\r\nMULTI\r\nINCR n\r\nEXEC");
  EXPECT_THAT(late.after(12s), AllOf(HasSubstr("+QUEUED -CLUSTERDOWN"), Not(EndsWith(closed))));
  heal();
  EXPECT_THAT(client_.after(5s), AllOf(HasSubstr("+QUEUED -TRYAGAIN"), Not(EndsWith(closed))));
}

TEST_F(KeelkvOutage, AnElectionCutsOffNoPipelineOfLargeValues) {
  const std::string push = "*3\r\n$5\r\nRPUSH\r\n$1\r\nq\r\n$1100000\r\n" + std::string(1'100'000, 'x') + "\r\n";
  isolate(leader_);
  for (std::string_view unsent = push; !unsent.empty(); run_for(1ms))
    unsent.remove_prefix(client_.offer(unsent));
  EXPECT_EQ(client_("RPUSH q b"), "");
  EXPECT_GT(server(leader_).write_line().window().bytes(), 1u << 20);
  run_for(2500ms);
  heal();
  EXPECT_EQ(client_.after(5s), ":1 :2");
}

TEST_F(KeelkvOutage, AWriteThatALibraryRepeatsAfterItsOwnTimeoutIsAppliedOnce) {
  cut(follower(1), leader_);
  cut(follower_, leader_);
  client_("INCR n\r\nGET n");
  cut_all();
  run_for(5s);
  client_.close();
  Client again = connect(leader_);
  again("INCR n\r\nGET n");
  heal();
  EXPECT_THAT(again.after(4s), AllOf(StartsWith("-TIMEOUT"), EndsWith(" 1")));
  EXPECT_EQ(again("INCR n"), ":2");
}

class KeelkvSentinel : public KeelkvOutage {
 protected:
  KeelkvSentinel() {
    for (std::size_t node = 0; node < nodes; ++node) {
      server(node).settings().advertise = HostPort{fmt::format("kv{}", node), 7000};
      for (std::size_t other = 0; other < nodes; ++other)
        server(other).roster().heard(NodeId(node + 1), fmt::format("kv{}:7000", node));
    }
  }
  static std::string address(std::size_t node) { return fmt::format("kv{} 7000", node); }
  static std::string fields(std::size_t node) { return fmt::format("ip kv{} port 7000", node); }

  const std::size_t other_ = follower(1);
  Client asker_ = connect(follower_);
};

TEST_F(KeelkvSentinel, EveryNodeNamesTheLeader) {
  for (Client* const client : {&client_, &asker_}) {
    for (const std::string name : {"mymaster", "keelkv"}) {
      EXPECT_EQ((*client)("SENTINEL GET-MASTER-ADDR-BY-NAME " + name), "*2 " + address(leader_));
      EXPECT_THAT((*client)("SENTINEL MASTERS"), HasSubstr(fmt::format("name {} {}", name, fields(leader_))));
    }
    EXPECT_THAT((*client)("SENTINEL MASTER mymaster"), HasSubstr("num-slaves 2 num-other-sentinels 2"));
    EXPECT_THAT((*client)("SENTINEL SLAVES mymaster"), AllOf(StartsWith("*2"), Not(HasSubstr(fields(leader_)))));
  }
  EXPECT_THAT(asker_("SENTINEL SENTINELS mymaster"), AllOf(StartsWith("*2"), Not(HasSubstr(fields(follower_)))));
  EXPECT_THAT(client_("ROLE"), StartsWith("*3 master"));
  EXPECT_THAT(asker_("ROLE"), StartsWith(fmt::format("*5 slave kv{} :7000 connected", leader_)));
  EXPECT_EQ(asker_("SENTINEL GET-MASTER-ADDR-BY-NAME x\r\nSENTINEL MASTER x"),
            "*-1 -ERR No such master with that name");
  EXPECT_THAT(asker_("SENTINEL FAILOVER mymaster"), StartsWith("-ERR unknown subcommand"));
}

TEST_F(KeelkvSentinel, AnswersDuringALongScript) {
  slow_down_scripts();
  EXPECT_EQ(client_(R"(EVAL "for i = 1, 200000 do end" 0)"), "");
  EXPECT_EQ(asker_("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"), "*2 " + address(leader_));
}

TEST_F(KeelkvSentinel, NoNodeIsNamedThatCannotServe) {
  isolate(other_);
  run_for(2s);
  EXPECT_THAT(client_("SENTINEL REPLICAS mymaster"), AllOf(StartsWith("*1"), HasSubstr(fields(follower_))));
  cut_all();
  for (Client* const client : {&client_, &asker_})
    client->send("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster\r\nSENTINEL MASTERS");
  EXPECT_EQ(client_.after(5s), "*-1 *0");
  EXPECT_EQ(asker_.take(), "*-1 *0");
}

TEST_F(KeelkvSentinel, OnlyNodesWithSentinelClientsAnnounceANewLeader) {
  asker_("SUBSCRIBE +switch-master");
  Client application = connect(other_);
  application("PSUBSCRIBE *");
  kill(leader_);
  run_for(4s);
  EXPECT_THAT(asker_.take(), StartsWith(fmt::format("*3 message +switch-master mymaster {} {} *3", address(leader_),
                                                    address(leader()))));
  EXPECT_EQ(application.take() + asker_.after(2s), "");
}

// ioredis ends for good if the message arrives before it has connected to the new master.
TEST_F(KeelkvSentinel, AnnouncesALeaderAfterClientsHaveReconnectedAndNotToTheirNewConnections) {
  asker_("SUBSCRIBE +switch-master");
  kill(leader_);
  Client lookup = connect(follower_);
  for (int tries = 0; !lookup("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").contains("*2"); ++tries)
    ASSERT_LT(tries, 1000);
  Client reconnected = connect(follower_);
  reconnected("SUBSCRIBE +switch-master");
  EXPECT_EQ(asker_.after(500ms), "");
  EXPECT_THAT(asker_.after(1s), HasSubstr(fmt::format("mymaster {} {}", address(leader_), address(leader()))));
  EXPECT_THAT(reconnected.take(), Not(HasSubstr("message")));
}

TEST_F(KeelkvSentinel, ALeaderThatHasFailedInTurnIsNotAnnounced) {
  asker_("SUBSCRIBE +switch-master");
  node_of(leader_).transfer_leadership(NodeId(other_ + 1), {});
  run_for(1s);
  ASSERT_EQ(leader(), other_);
  kill(other_);
  EXPECT_EQ(asker_.after(1s), "");
  EXPECT_THAT(asker_.after(5s), HasSubstr(address(leader()) + " *3 message +switch-master keelkv"));
}

TEST_F(KeelkvSentinel, AFormerLeaderThatRedirectsDisconnectsItsClients) {
  client_("CONFIG SET on-follower moved");
  EXPECT_EQ(client_("SENTINEL REPLICAS mymaster"), "*0");
  node_of(leader_).transfer_leadership(NodeId(follower_ + 1), {});
  run_for(500ms);
  EXPECT_THAT(client_("GET a\r\nGET b"), testing::MatchesRegex("-MOVED .* -MOVED .* .closed."));
  EXPECT_THAT(connect(leader_)("GET a"), AllOf(StartsWith("-MOVED"), Not(EndsWith(closed))));
}

}  // namespace
}  // namespace keelkv
