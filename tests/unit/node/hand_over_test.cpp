// A leader that cannot serve hands over to a node that can. hazard: H53
#include "cluster.hpp"

namespace keel::test {
namespace {

constexpr std::uint64_t too_little = 3u << 20;  // for a leader; a follower still accepts entries
constexpr std::uint64_t nothing = 1u << 20;     // less than the half of min_free_bytes that followers keep

NodeId leader_of(TestCluster& cluster, std::uint64_t asked) { return cluster.node(asked).raft().leader(); }

// It does not wait for a command or a timeout.
TEST(HandOver, LeaderWithAFullDiskHandsOver) {  // scenario: D-04
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.log(1).free_bytes = too_little;
  cluster.executor.advance(300ms);
  EXPECT_EQ(cluster.observer(1).count("StorageFull yes"), 1u);
  const NodeId next = leader_of(cluster, 1);
  ASSERT_TRUE(next != nobody && next != NodeId(1));
  const auto command = cluster.submit(1, "x");
  cluster.run();
  EXPECT_TRUE(command->ok()) << command->text();
  cluster.log(1).free_bytes = 1u << 30;
  cluster.executor.advance(300ms);
  EXPECT_EQ(cluster.observer(1).count("StorageFull no"), 1u);
  EXPECT_EQ(leader_of(cluster, 1), next) << "and stays there";
}

TEST(HandOver, LeadershipStaysWhenAllDisksAreFull) {  // scenario: D-04
  TestCluster cluster(3);
  for (const std::uint64_t id : {1, 2, 3})
    cluster.log(id).free_bytes = nothing;
  cluster.elect(1);
  const Term term = cluster.node(1).raft().term();
  cluster.executor.advance(60s);
  EXPECT_EQ(cluster.node(2).raft().term(), term);
  const auto command = cluster.submit(1, "x");
  cluster.run();
  EXPECT_EQ(command->code(), ErrorCode::overloaded) << command->text();
  const auto read = cluster.read(2);
  cluster.run();
  EXPECT_TRUE(read->ok()) << "reads still work: " << read->text();
}

// Disks fill alike, so space for a few more commands is no reason to hand over.
TEST(HandOver, LeadershipStaysForSlightlyMoreFreeSpace) {  // scenario: D-04
  TestCluster cluster(3);
  cluster.elect(1);
  const Term term = cluster.node(1).raft().term();
  cluster.log(1).free_bytes = cluster.servers[1].options.min_free_bytes - 1;
  cluster.log(2).free_bytes = cluster.log(3).free_bytes = cluster.servers[1].options.min_free_bytes + 1000;
  cluster.executor.advance(10s);
  EXPECT_EQ(cluster.node(2).raft().term(), term);
}

// The same command fails all machines, so handing over would never end.
TEST(HandOver, LeadershipStaysWhenAllMachinesHaveFailed) {  // scenario: C-10
  TestCluster cluster(3);
  cluster.elect(1);
  for (const std::uint64_t id : {1, 2, 3})
    cluster.machine(id).throw_on = "poison";
  cluster.submit(1, "poison");
  cluster.executor.advance(3s);
  const Term term = cluster.node(1).raft().term();
  cluster.executor.advance(60s);
  EXPECT_EQ(cluster.node(1).raft().term(), term);
}

// The leader's log is damaged where a lagging follower needs it. The third node's log is intact.
TEST(HandOver, UnreadableEntriesComeFromAnotherLeader) {  // scenario: D-03
  for (const ErrorCode code : {ErrorCode::corrupt, ErrorCode::io}) {
    TestCluster cluster(3, [](NodeOptions& options) { options.raft.log_cache_bytes = 0; });
    cluster.elect(1);
    cluster.network.isolate(NodeId(3));
    for (int i = 0; i < 10; ++i) {
      cluster.submit(1, "x");
      cluster.run();
    }
    cluster.log(1).fail_reads = Error{code, "segment 1 at byte 4096: checksum mismatch in entry 3"};
    cluster.network.heal();
    cluster.executor.advance(5s);
    EXPECT_GE(cluster.observer(1).count("FetchFailed"), 1u);
    EXPECT_EQ(leader_of(cluster, 1), NodeId(2));
    EXPECT_EQ(cluster.machine(3).seen.size(), 10u);
  }
}

// It sends a last request to take over, and nothing that depends on the failed write.
TEST(HandOver, LeaderWithAFailedWriteHandsOverAtOnce) {  // scenario: D-04; hazard: H50
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.executor.advance(200ms);
  cluster.log(1).fail_writes = Error{ErrorCode::io, "input/output error"};
  cluster.network.log = true;
  cluster.submit(1, "x");
  cluster.run();
  EXPECT_EQ(cluster.node(1).status().state, NodeState::failed);
  const NodeId next = leader_of(cluster, 2);
  EXPECT_TRUE(next == NodeId(2) || next == NodeId(3)) << "without waiting for a timeout";
  ASSERT_TRUE(std::ranges::any_of(cluster.network.sent, is<TimeoutNow>));
  const auto asked = std::ranges::find_if(cluster.network.sent, is<TimeoutNow>);
  EXPECT_TRUE(std::none_of(std::next(asked), cluster.network.sent.end(),
                           [](const PeerMessage& message) { return message.from == NodeId(1); }));
}

// A restarted node cannot serve while it replays a long log.
TEST(HandOver, LeaderThatReplaysItsLogHandsOver) {
  TestCluster cluster(3);
  cluster.elect(1);
  for (int i = 0; i < 10; ++i)
    cluster.submit(1, "x");
  cluster.executor.advance(200ms);
  for (const std::uint64_t id : {1, 2, 3}) {
    cluster.crash(id);
    cluster.machine(id).manual = id == 1;
    cluster.start(id);
  }
  cluster.run();
  cluster.node(1).expire(Timer::election);
  cluster.run();
  ASSERT_EQ(cluster.node(1).raft().role(), RoleName::leader);
  cluster.executor.advance(2s);
  const NodeId next = leader_of(cluster, 1);
  EXPECT_TRUE(next == NodeId(2) || next == NodeId(3));
}

// Entries are applied only once they are durable here, so callers would wait for the disk.
TEST(HandOver, FollowerWithAHangingDiskRefusesAtOnce) {  // scenario: D-05
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.log(2).mode = FakeLog::Mode::manual;
  cluster.submit(1, "x");
  cluster.run();
  const auto waited = cluster.read(2);
  cluster.run();
  EXPECT_EQ(waited->times, 0);
  cluster.executor.advance(5s);
  EXPECT_EQ(waited->code(), ErrorCode::failed) << waited->text();
  const auto command = cluster.submit(2, "y");
  const auto read = cluster.read(2);
  const auto local = cluster.read(2, ReadLevel::local);
  cluster.run();
  EXPECT_EQ(command->code(), ErrorCode::not_leader) << command->text();
  EXPECT_EQ(command->result->error().leader, 1u);
  EXPECT_EQ(read->code(), ErrorCode::failed) << read->text();
  EXPECT_TRUE(local->ok()) << local->text();
  cluster.log(2).mode = FakeLog::Mode::posted;
  cluster.log(2).finish_all();
  cluster.executor.advance(200ms);
  const auto again = cluster.submit(2, "z");
  cluster.run();
  EXPECT_TRUE(again->ok()) << again->text();
}

// The same holds for a full disk: the cluster's log continues without this node.
TEST(HandOver, FollowerWithAFullDiskRefusesAtOnce) {  // scenario: D-04
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.log(2).free_bytes = nothing;
  cluster.submit(1, "x");
  cluster.run();
  const auto command = cluster.submit(2, "y");
  const auto read = cluster.read(2);
  cluster.run();
  EXPECT_EQ(command->code(), ErrorCode::not_leader) << command->text();
  EXPECT_EQ(read->code(), ErrorCode::failed) << read->text();
  cluster.log(2).free_bytes = 1u << 30;
  cluster.executor.advance(300ms);
  const auto again = cluster.submit(2, "z");
  cluster.run();
  EXPECT_TRUE(again->ok()) << again->text();
}

TEST(HandOver, PrefersAFitSuccessorAmongEqualLogs) {
  TestCluster cluster(3);
  cluster.crash(2);
  cluster.servers.at(2).options.min_free_bytes = ~std::uint64_t{0};
  cluster.start(2);
  cluster.elect(1);
  cluster.executor.advance(1s);
  EXPECT_EQ(cluster.node(1).raft().best_successor(), NodeId(3));
}

}  // namespace
}  // namespace keel::test
