// Many connections that write at once, and the end of a connection, on a whole cluster.
#include <vector>

#include "keelkv_servers.hpp"

namespace keelkv {
namespace {

class KeelkvConnections : public VirtualKeelkvTest, public VirtualKeelkv {
 protected:
  KeelkvConnections() {
    for (int i = 0; i < 10; ++i)
      crowd_.push_back(connect(leader_));
  }
  // Returns while the batch is in flight.
  void begin_batch() {
    for (Client& client : crowd_)
      client.send("INCR n");
    ASSERT_TRUE(run_until([&] { return server(leader_).batcher().is_holding(); }));
  }

  const std::size_t leader_ = leader();
  const std::size_t follower_ = follower();
  Client late_ = connect(leader_);
  std::vector<Client> crowd_;
};

TEST_F(KeelkvConnections, AWriteWaitsBrieflyForABatchAndKeepsItsPlaceOnItsConnection) {
  isolate(leader_);
  begin_batch();
  late_.send("PING\r\nINCR n\r\nGET n");
  EXPECT_EQ(late_.after(1ms), "+PONG");
  EXPECT_EQ(status(leader_).commands_waiting, 10u);
  run_for(1100us);
  EXPECT_EQ(status(leader_).commands_waiting, 11u);
  heal();
  EXPECT_EQ(late_.after(200ms), ":11 11");
}

TEST_F(KeelkvConnections, FollowersLearnOfTheLastBatchWithoutAHeartbeat) {
  begin_batch();
  ASSERT_TRUE(run_until(
      [&] { return status(leader_).commands_waiting == 0 && status(follower_).raft.stable == last_index(); }));
  run_for(1ms);
  EXPECT_EQ(status(follower_).raft.commit, last_index());
}

TEST_F(KeelkvConnections, AWriterThatGoesOnSendingAfterItsLastReplyIsNotResetButClosedInTheEnd) {
  for (const char* const last : {"QUIT", "*1\r\nbroken"}) {
    Client client = connect(follower_);
    client.send(fmt::format("SET k v\r\n{}", last));
    run_for(200ms);
    EXPECT_THAT(client("SET k late"), testing::AllOf(testing::StartsWith("+OK "), testing::EndsWith(closed)));
    EXPECT_EQ(server(follower_).connections().size(), 1u);
    run_for(30s);
    EXPECT_EQ(server(follower_).connections().size(), 0u);
    EXPECT_EQ(late_("GET k"), "v");
  }
}

}  // namespace
}  // namespace keelkv
