// A founder with an empty directory, and what it does when there is a cluster already.
#include "directories.hpp"
#include "node/identity/peers.hpp"

namespace keel::test {
namespace {

// One node has grown to three, and then loses its disk. Node 2 leads.
class FounderWithoutItsDisk : public testing::Test {
 protected:
  void SetUp() override {
    cluster.elect(1);
    alone = cluster.log(1).copy();
    cluster.crash(1);
    cluster.start(1);
    cluster.elect(1);
    ASSERT_TRUE(join_through(cluster, 1, 2));
    ASSERT_TRUE(join_through(cluster, 1, 3));
    cluster.crash(1);
    cluster.executor.advance(1s);
    cluster.elect(2);
    grown = cluster.log(1).copy();
    cluster.log(1).bootstrap(cluster.genesis);
  }
  void start_as(Start start) {
    cluster.crash(1);
    cluster.servers.at(1).options.start = start;
    cluster.start(1);
  }
  bool leads() { return cluster.node(1).raft().role() == RoleName::leader && !has_failed(cluster, 1); }

  TestCluster cluster{1, start_automatically};
  FakeLog::Contents alone;  // from before the cluster grew
  FakeLog::Contents grown;
};

TEST_F(FounderWithoutItsDisk, FoundsNothingWhenItHearsTheCluster) {
  for (const Start start : {Start::join_or_found, Start::new_cluster, Start::existing}) {
    start_as(start);
    cluster.executor.advance(5s);
    EXPECT_TRUE(has_failed(cluster, 1));
    EXPECT_EQ(cluster.node(1).raft().log().last().index, Index(1));
  }
  EXPECT_TRUE(commits(cluster, 2, "x"));
}

TEST_F(FounderWithoutItsDisk, HearsAClusterThatHasNoLeader) {
  cluster.crash(3);
  cluster.executor.advance(5s);
  start_as(Start::join_or_found);
  cluster.executor.advance(10s);
  EXPECT_EQ(cluster.node(1).raft().log().last().index, Index(1));
}

TEST_F(FounderWithoutItsDisk, RemembersWhatItHeardUntilItIsOverruled) {
  start_as(Start::join_or_found);
  cluster.executor.advance(1s);
  cluster.network.isolate(NodeId(1));
  start_as(Start::join_or_found);
  cluster.executor.advance(20s);
  EXPECT_FALSE(leads());
  start_as(Start::new_cluster);
  cluster.executor.advance(3s);
  EXPECT_TRUE(leads());
}

TEST_F(FounderWithoutItsDisk, NeverFoundsAsExisting) {
  cluster.network.isolate(NodeId(1));
  start_as(Start::existing);
  cluster.executor.advance(60s);
  EXPECT_FALSE(leads());
  EXPECT_TRUE(cluster.node(1).status().is_joining);
}

TEST_F(FounderWithoutItsDisk, CanJoinWithTheSameDirectoryAfterItWasRefused) {
  start_as(Start::join_or_found);
  cluster.executor.advance(3s);
  cluster.servers.at(1).options.internal.asks_to_join = true;
  start_as(Start::existing);
  cluster.change(2, {join_of(cluster, 1)});
  cluster.executor.advance(2s);
  cluster.crash(3);
  EXPECT_TRUE(commits(cluster, 1, "x"));
}

TEST_F(FounderWithoutItsDisk, StopsItsSecondClusterAndKeepsItsFiles) {
  cluster.network.isolate(NodeId(1));
  start_as(Start::join_or_found);
  cluster.executor.advance(5s);
  ASSERT_TRUE(commits(cluster, 1, "into the second cluster"));
  const Index last = cluster.node(1).raft().log().last().index;
  cluster.network.heal();
  cluster.executor.advance(150ms);
  EXPECT_TRUE(has_failed(cluster, 1));
  EXPECT_TRUE(commits(cluster, 2, "x"));

  cluster.network.isolate(NodeId(1));
  start_as(Start::join_or_found);
  cluster.executor.advance(20s);
  EXPECT_FALSE(leads());
  EXPECT_EQ(cluster.node(1).raft().log().last().index, last);
}

TEST_F(FounderWithoutItsDisk, IsNotStoppedByOneMachineOfAClusterThatIsGone) {
  cluster.crash(2);
  cluster.crash(3);
  start_as(Start::join_or_found);
  cluster.executor.advance(5s);
  ASSERT_TRUE(leads());
  cluster.start(2);
  cluster.executor.advance(30s);
  EXPECT_TRUE(commits(cluster, 1, "x"));
}

// The new node knows only the founder, and first meets it without its disk.
TEST_F(FounderWithoutItsDisk, DoesNotKeepAJoinerFromFollowingTheRealOne) {
  cluster.network.lose = [](const PeerMessage& m) { return m.from.value() % 3 != 1 || m.to.value() % 3 != 1; };
  cluster.servers.at(1).options.internal.asks_to_join = true;
  start_as(Start::existing);
  start_empty(cluster, 4);
  cluster.executor.advance(200ms);
  ASSERT_EQ(cluster.node(4).status().peers_met, 1u);
  cluster.network.heal();
  swap_directory(cluster, 1, grown);
  cluster.executor.advance(1s);
  cluster.transfer(2, 1);
  cluster.executor.advance(1s);
  cluster.change(1, {join_of(cluster, 4)});
  cluster.executor.advance(3s);
  EXPECT_EQ(member_at(cluster, 1, 4).role, MemberRole::voter);
}

TEST_F(FounderWithoutItsDisk, StopsOnACopyFromWhenItWasAlone) {
  cluster.log(1).restore(alone);
  start_as(Start::join_or_found);
  cluster.executor.advance(500ms);
  EXPECT_TRUE(has_failed(cluster, 1));
}

TEST(Founding, TwoEmptyFoundersDoNotOutvoteTheOneWithTheData) {
  TestCluster cluster(3, start_automatically);
  cluster.elect(1);
  ASSERT_TRUE(commits(cluster, 1, "x"));
  for (const std::uint64_t id : {1, 2}) {
    cluster.crash(id);
    cluster.log(id).bootstrap(cluster.genesis);
  }
  cluster.start(1);
  cluster.start(2);
  cluster.executor.advance(30s);
  for (const std::uint64_t id : {1, 2})
    EXPECT_EQ(cluster.node(id).raft().log().last().index, Index(1));
  EXPECT_FALSE(has_failed(cluster, 3));
}

TEST(Founding, LateFounderGetsTheLogAsExisting) {
  TestCluster cluster(3);
  cluster.crash(3);
  cluster.log(3).bootstrap(cluster.genesis);
  for (const std::uint64_t id : {1, 2}) {
    cluster.crash(id);
    cluster.log(id).bootstrap(cluster.genesis);
    cluster.servers.at(id).options.start = Start::new_cluster;
  }
  cluster.start(1);
  cluster.start(2);
  cluster.elect(1);
  cluster.servers.at(3).options.start = Start::existing;
  cluster.start(3);
  cluster.executor.advance(2s);
  EXPECT_EQ(member_at(cluster, 2, 3).directory, directory_of(cluster, 3));
  cluster.crash(2);
  EXPECT_TRUE(commits(cluster, 3, "x"));
}

TEST(Founding, IsReadFromTheLogIfTheMachineWasFasterThanTheNotes) {
  TestCluster cluster(1);
  cluster.elect(1);
  ASSERT_TRUE(commits(cluster, 1, "x"));
  cluster.crash(1);
  FakeLog::Contents contents = cluster.log(1).copy();
  Notes notes = decode_notes(contents.notes).value();
  const std::uint64_t founding = std::exchange(notes.founding, 0);
  ASSERT_NE(founding, 0u);
  contents.notes = encode(notes);
  cluster.log(1).restore(contents);
  cluster.machine(1).applied_at_start = contents.entries.back().index;
  cluster.start(1);
  cluster.executor.advance(1s);
  EXPECT_EQ(decode_notes(cluster.log(1).copy().notes).value().founding, founding);
}

}  // namespace
}  // namespace keel::test
