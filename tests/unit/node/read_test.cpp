#include "cluster.hpp"
#include "node/commands/reader.hpp"

namespace keel::test {
namespace {

TEST(Read, AnyNodeServesLinearizableReadsWithoutALogEntry) {  // scenario: R-01
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.submit(1, "x");
  cluster.run();
  const Index last = cluster.node(1).raft().log().last().index;
  for (std::uint64_t id : {1, 2, 3}) {
    const auto read = cluster.read(id);
    EXPECT_EQ(read->times, 0) << "not from inside the call";
    cluster.run();
    ASSERT_TRUE(read->ok()) << id << ": " << read->text();
    EXPECT_GE(read->result->value(), last);
    EXPECT_EQ(cluster.machine(id).commands(), std::vector<std::string>{"x"}) << id;
  }
  EXPECT_EQ(cluster.node(1).raft().log().last().index, last);
}

TEST(Read, WaitsUntilTheMachineHasCaughtUp) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.machine(2).manual = true;
  cluster.submit(1, "x");
  cluster.run();
  const auto read = cluster.read(2);
  cluster.executor.advance(300ms);
  EXPECT_EQ(read->times, 0);
  cluster.machine(2).answer();
  cluster.run();
  EXPECT_TRUE(read->ok()) << read->text();
}

TEST(Read, IsolatedFormerLeaderServesNone) {  // scenario: R-02
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.isolate(NodeId(1));
  const auto read = cluster.read(1);
  cluster.executor.advance(3s);
  ASSERT_TRUE(read->code().has_value()) << read->text();
  EXPECT_TRUE(*read->code() == ErrorCode::no_leader || *read->code() == ErrorCode::leadership_lost);
}

TEST(Read, WaitsForTheLeadersFirstCommit) {  // scenario: R-03, hazard: H33
  TestCluster cluster(3);
  cluster.network.lose = is<AppendRequest>;
  cluster.node(1).expire(Timer::election);
  cluster.run();
  ASSERT_EQ(cluster.node(1).raft().role(), RoleName::leader);
  const auto read = cluster.read(1);
  cluster.executor.advance(300ms);
  EXPECT_EQ(read->times, 0);
  cluster.network.heal();
  cluster.executor.advance(300ms);
  EXPECT_TRUE(read->ok()) << read->text();
}

TEST(Read, FailsWithoutALeader) {
  TestCluster cluster(3);
  const auto read = cluster.read(1);
  const auto local = cluster.read(1, ReadLevel::local);
  cluster.run();
  EXPECT_EQ(read->code(), ErrorCode::no_leader);
  EXPECT_TRUE(local->ok()) << "a local read needs no leader";
}

TEST(Read, EndsAtItsDeadline) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.isolate(NodeId(1));
  const auto read = cluster.read(1, ReadLevel::linearizable, cluster.executor.now() + 20ms);
  cluster.executor.advance(20ms);
  EXPECT_EQ(read->code(), ErrorCode::timed_out);
  EXPECT_EQ(cluster.node(1).status().reads_waiting, 0u);
}

TEST(Read, FailsAboveTheLimit) {  // hazard: H40
  TestCluster cluster(3, [](NodeOptions& options) { options.max_waiting_reads = 2; });
  cluster.elect(1);
  const auto a = cluster.read(1);
  const auto b = cluster.read(1);
  const auto c = cluster.read(1);
  cluster.run();
  EXPECT_TRUE(a->ok() && b->ok());
  EXPECT_EQ(c->code(), ErrorCode::overloaded);
}

TEST(Read, ReadsOfATurnShareOneRequest) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.log = true;
  std::vector<std::shared_ptr<Ended<Index>>> reads;
  for (int i = 0; i < 100; ++i)
    reads.push_back(cluster.read(2));
  cluster.run();
  for (const auto& read : reads)
    EXPECT_TRUE(read->ok()) << read->text();
  EXPECT_EQ(std::ranges::count_if(cluster.network.sent, is<ReadIndexRequest>), 1);
}

TEST(Read, IsServedOrRefusedDuringATransfer) {  // scenario: R-05
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.submit(1, "x");
  cluster.run();
  const auto moved = cluster.transfer(1, 2);
  std::vector<std::shared_ptr<Ended<Index>>> reads;
  for (std::uint64_t id : {1, 2, 3})
    reads.push_back(cluster.read(id));
  cluster.executor.advance(300ms);
  EXPECT_TRUE(moved->ok()) << moved->text();
  for (const auto& read : reads)
    EXPECT_EQ(read->times, 1);
}

TEST(Reads, DeadlinesOfManyBatchesLeakNothing) {
  Reads reads;
  CompletionQueue completions;
  int ended = 0;
  for (int i = 0; i < 1000; ++i) {
    for (int j = 0; j < 10; ++j) {
      reads.add([&](Result<Index>) { ++ended; }, Instant(std::chrono::milliseconds(1 + (i * 7919 + j) % 5000)));
    }
    const ReadId id = reads.start_batch(Instant());
    if (i % 3 == 0) reads.confirmed(id, Index(static_cast<std::uint64_t>(i)));
    if (i % 5 == 0) reads.refused(id, {ErrorCode::no_leader, ""}, completions);
  }
  reads.applied(Index(500), completions);
  reads.expire(Instant(std::chrono::milliseconds(2500)), completions);
  reads.applied(Index(1000), completions);
  reads.expire(Instant(std::chrono::seconds(6)), completions);
  completions.run();
  EXPECT_EQ(ended, 10000);
  EXPECT_EQ(reads.size(), 0u);
  EXPECT_EQ(reads.next_deadline(), std::nullopt);
  EXPECT_EQ(reads.batches(), 0u);
}

// If the cluster is cut off or the machine hangs, callers may retry with a deadline again and again. Reads that have
// timed out must not be kept, whether Raft has answered them or not.
TEST(Reads, TimedOutReadsLeakNothing) {  // hazard: H57
  Reads reads;
  CompletionQueue completions;
  int ended = 0;
  const auto count = [&](Result<Index>) { ++ended; };
  reads.add(count, std::nullopt);
  reads.add(count, Instant(std::chrono::milliseconds(1)));
  const ReadId patient = reads.start_batch(Instant());
  for (int i = 1; i <= 50'000; ++i) {
    reads.add(count, Instant(std::chrono::milliseconds(i)));
    const ReadId id = reads.start_batch(Instant());
    if (i % 2 == 0) reads.confirmed(id, Index(1'000'000));
    reads.expire(Instant(std::chrono::milliseconds(i - 5)), completions);
    ASSERT_LE(reads.batches(), 10u);
  }
  reads.expire(Instant(std::chrono::hours(1)), completions);
  EXPECT_EQ(reads.batches(), 1u) << "one read is still waiting";
  reads.confirmed(patient, Index(7));
  reads.applied(Index(6), completions);
  completions.run();
  EXPECT_EQ(ended, 50'001);
  reads.applied(Index(7), completions);
  completions.run();
  EXPECT_EQ(ended, 50'002);
  EXPECT_EQ(reads.batches(), 0u);
}

TEST(Timeouts, TheLongestOneMeansThatACallWaits) {
  TestCluster cluster(3);
  cluster.elect(1);
  const auto write = cluster.submit(1, "x", {.timeout = Duration::max()});
  const auto change = cluster.change(1, {{.id = NodeId(3), .role = MemberRole::learner}}, {.timeout = Duration::max()});
  bool has_read = false;
  cluster.node(2).read({.timeout = Duration::max()}, [&](const Result<Index>& read) { has_read = read.has_value(); });
  cluster.executor.advance(1s);
  EXPECT_TRUE(write->ok()) << write->text();
  EXPECT_TRUE(change->ok()) << change->text();
  EXPECT_TRUE(has_read);
}

}  // namespace
}  // namespace keel::test
