#include "cluster.hpp"
#include "node/members/hand_over.hpp"

namespace keel::test {
namespace {

TEST(Transfers, EventEndsOnlyTheOldestTransfersToItsTarget) {
  Transfers transfers(2s);
  CompletionQueue completions;
  std::vector<std::shared_ptr<Ended<void>>> ended;
  for (const std::uint64_t target : {3, 3, 2, 3}) {
    ended.push_back(std::make_shared<Ended<void>>());
    transfers.add(NodeId(target), record(ended.back()));
  }
  transfers.ended({NodeId(3), TransferEnd::replaced}, Instant(5s), completions);
  completions.run();
  EXPECT_EQ(ended[0]->code(), ErrorCode::invalid) << ended[0]->text();
  EXPECT_EQ(ended[1]->code(), ErrorCode::invalid) << ended[1]->text();
  EXPECT_EQ(ended[2]->times + ended[3]->times, 0);
  EXPECT_EQ(transfers.next_deadline(), std::nullopt);

  transfers.ended({NodeId(2), TransferEnd::done}, Instant(5s), completions);
  EXPECT_EQ(transfers.next_deadline(), Instant(7s));
  transfers.leader_changed(nobody, completions);
  completions.run();
  EXPECT_EQ(ended[2]->times, 0) << "no new leader yet";
  transfers.leader_changed(NodeId(2), completions);
  completions.run();
  EXPECT_TRUE(ended[2]->ok()) << ended[2]->text();
  EXPECT_EQ(ended[3]->times, 0);
}

TEST(Transfer, CompletesOrReportsWhyItFailed) {  // scenario: E-13, E-15
  TestCluster cluster(3);
  cluster.elect(1);
  const auto to_self = cluster.transfer(1, 1);
  const auto to_non_member = cluster.transfer(1, 9);
  cluster.run();
  EXPECT_EQ(to_self->code(), ErrorCode::invalid);
  EXPECT_EQ(to_non_member->code(), ErrorCode::invalid);

  cluster.network.isolate(NodeId(3));
  const auto unreachable = cluster.transfer(1, 3);
  const auto refused = cluster.submit(1, "x");
  cluster.executor.advance(1s);
  EXPECT_EQ(unreachable->code(), ErrorCode::timed_out) << unreachable->text();
  EXPECT_EQ(refused->code(), ErrorCode::no_leader) << "not during a transfer";
  const auto taken = cluster.submit(1, "y");
  cluster.run();
  EXPECT_TRUE(taken->ok()) << taken->text();

  const auto replaced = cluster.transfer(1, 3);
  const auto moved = cluster.transfer(1, 2);
  const auto again = cluster.transfer(1, 2);
  cluster.executor.advance(100ms);
  EXPECT_EQ(replaced->code(), ErrorCode::invalid) << replaced->text();
  EXPECT_TRUE(moved->ok()) << moved->text();
  EXPECT_TRUE(again->ok()) << again->text();
  EXPECT_EQ(cluster.node(2).raft().role(), RoleName::leader);
}

// Only a message from the new leader proves that it leads: a higher term may come from any candidate.
TEST(Transfer, FailsWhenAnotherNodeLeads) {
  TestCluster cluster(3, [](NodeOptions& options) {
    options.raft.pre_vote = options.raft.check_quorum = options.raft.stickiness = false;
  });
  cluster.elect(1);
  cluster.network.lose = is<TimeoutNow>;
  const auto moved = cluster.transfer(1, 3);
  cluster.run();
  cluster.node(2).expire(Timer::election);
  cluster.run();
  cluster.executor.advance(200ms);
  ASSERT_EQ(cluster.node(1).raft().leader(), NodeId(2));
  EXPECT_EQ(moved->code(), ErrorCode::leadership_lost) << moved->text();
  EXPECT_NE(moved->result->error().message.find("node 2 leads"), std::string::npos) << moved->text();
}

TEST(Transfer, TimesOutWithoutANewLeader) {  // hazard: H57
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.lose = [](const PeerMessage& m) {
    const bool leads = is<Heartbeat>(m) || is<AppendRequest>(m);
    return m.from == NodeId(1) ? !is<TimeoutNow>(m) : m.to == NodeId(1) && leads;
  };
  const auto moved = cluster.transfer(1, 3);
  cluster.run();
  ASSERT_EQ(cluster.node(1).raft().role(), RoleName::follower) << "the target campaigns";
  cluster.network.isolate(NodeId(1));
  cluster.executor.advance(1900ms);
  EXPECT_EQ(moved->times, 0);
  cluster.executor.advance(200ms);
  EXPECT_EQ(moved->code(), ErrorCode::timed_out) << moved->text();
}

}  // namespace
}  // namespace keel::test
