#include "whole_node_test.hpp"

namespace keel::test {
namespace {

class StatusTest : public WholeNodeTest {
 protected:
  void begin_leading() {
    begin();
    whole->expire(Timer::election);
    work();
    receive(VoteReply{.granted = true});
    work();
    receive(AppendReply{.accepted = true, .index = whole->raft().log().last().index, .hint = {}});
    work();
    ASSERT_TRUE(whole->status().raft.ready);
  }
};

TEST_F(StatusTest, ANodeWithManyWaitingCommandsIsStillReady) {
  options.max_waiting_commands = 1;
  begin_leading();
  whole->submit({}, {}, {});
  EXPECT_EQ(whole->status().commands_waiting, 1u);
  EXPECT_FALSE(whole->status().not_ready);
}

TEST_F(StatusTest, AFormerLeaderShowsNoFitnessOfItsPeers) {
  begin_leading();
  receive(HeartbeatReply{});
  EXPECT_EQ(whole->status().peer_fitness.size(), 1u);
  whole->step_down();
  EXPECT_TRUE(whole->status().peer_fitness.empty());
}

TEST_F(StatusTest, ALeaderThatHasStoppedShowsNoRedundancy) {
  begin_leading();
  EXPECT_TRUE(whole->status().redundancy);
  whole->stop();
  EXPECT_FALSE(whole->status().redundancy);
}

}  // namespace
}  // namespace keel::test
