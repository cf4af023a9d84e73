// Nodes whose log is damaged.
#include <gmock/gmock.h>

#include "cluster.hpp"
#include "node/identity/peers.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

const Error damage{ErrorCode::corrupt, "log-00000001 at byte 4096: a synced record is damaged"};

// Node 1 leads. Node 2 is down, and has the same log: the first entries and these commands. Node 3 lacks the last one.
class ADamagedLog : public testing::Test {
 protected:
  ADamagedLog() {
    cluster.elect(1);
    for (const char* text : {"a", "b", "c"})
      cluster.submit(1, text);
    cluster.run();
    cluster.network.lose = [](const PeerMessage& m) { return m.to == NodeId(3) && is<AppendRequest>(m); };
    cluster.submit(1, "d");
    cluster.executor.advance(1s);
    last = cluster.node(1).raft().log().last();
    cluster.crash(2);
    cluster.log(2).batches.clear();
  }
  // Restarts node 2 while no leader can reach it.
  void start_alone() {
    cluster.network.lose = [](const PeerMessage& message) { return message.from == NodeId(1); };
    cluster.start(2);
    cluster.run();
  }
  // Whether node 2 helps this node to become leader.
  [[nodiscard]] bool votes_for(std::uint64_t candidate) {
    for (int tries = 0; tries < 20 && cluster.node(candidate).raft().role() != RoleName::leader; ++tries) {
      cluster.executor.advance(50ms);
      cluster.node(candidate).expire(Timer::election);
      cluster.run();
    }
    return cluster.node(candidate).raft().role() == RoleName::leader;
  }
  void expect_repaired(std::size_t starts = 1) {
    cluster.network.lose = {};
    cluster.executor.advance(2s);
    EXPECT_EQ(cluster.machine(2).commands(), (std::vector<std::string>{"a", "b", "c", "d"}));
    EXPECT_EQ(cluster.observer(2).count("RepairStarted"), starts);
    EXPECT_EQ(cluster.observer(2).count("RepairEnded"), 1u);
    EXPECT_FALSE(cluster.node(2).raft().lacks_entries());
  }

  TestCluster cluster{3, [](NodeOptions& options) {
                        options.raft.pre_vote = false;
                        options.raft.stickiness = false;
                      }};
  LogPosition last;
};

// scenario: D-03
TEST_F(ADamagedLog, IsCutBeforeFirstDamagedEntry) {
  cluster.log(2).untrusted = {{last.index - 1, last.index - 1}};
  start_alone();
  EXPECT_EQ(cluster.node(2).raft().log().last().index, last.index - 2);
  EXPECT_EQ(cluster.observer(2).count("RepairStarted corrupt: entry " + std::to_string(last.index.value() - 1)), 1u);
  expect_repaired();
}

// scenario: D-03
TEST_F(ADamagedLog, IsReplacedIfItCannotBeOpened) {
  cluster.log(2).fail_open = damage;
  cluster.log(2).acknowledged = last;
  start_alone();
  EXPECT_EQ(cluster.node(2).raft().log().last().index, Index(1)) << "the first entry is in the notes";
  EXPECT_EQ(cluster.observer(2).count("RepairStarted corrupt: " + damage.message), 1u);
  expect_repaired();
}

// hazard: H51
TEST_F(ADamagedLog, NeverHelpsToElectNodeThatLacksTheSame) {
  cluster.log(2).untrusted = {{last.index, last.index}};
  cluster.crash(1);
  cluster.network.lose = {};
  cluster.start(2);
  cluster.run();
  EXPECT_FALSE(votes_for(3));
  cluster.crash(2);
  cluster.start(2);
  cluster.run();
  EXPECT_FALSE(votes_for(3)) << "nor after another restart";
  cluster.crash(3);
  cluster.start(1);
  cluster.run();
  EXPECT_TRUE(votes_for(1)) << "this node has everything";
  expect_repaired(2);
}

// A crash in between must leave a node that knows what it lacks.
// hazard: H51
TEST_F(ADamagedLog, IsOnlyChangedWhenTheLossIsRecorded) {
  for (const bool is_whole : {false, true}) {
    if (is_whole) cluster.log(2).fail_open = damage;
    if (is_whole) cluster.log(2).acknowledged = last;
    if (!is_whole) cluster.log(2).untrusted = {{last.index, last.index}};
    start_alone();
    const auto changes = [](const WriteBatch& batch) { return batch.reset_to || batch.truncate_from; };
    const auto& batches = cluster.log(2).batches;
    const auto changed = std::ranges::find_if(batches, changes);
    ASSERT_NE(changed, batches.end());
    ASSERT_NE(changed, batches.begin());
    EXPECT_EQ(decode_notes(*std::prev(changed)->notes)->acknowledged, last);
    cluster.network.lose = {};
    cluster.executor.advance(2s);
    cluster.crash(2);
    cluster.log(2).batches.clear();
  }
}

// hazard: H51
TEST_F(ADamagedLog, IsStillMissedAfterARestartWithItsReplacement) {
  cluster.log(2).fail_open = damage;
  cluster.log(2).acknowledged = last;
  start_alone();
  cluster.crash(2);
  start_alone();
  EXPECT_TRUE(cluster.node(2).raft().lacks_entries());
}

TEST_F(ADamagedLog, StopsNodeIfItsVoteMayBeLostToo) {
  cluster.log(2).fail_open = damage;
  const auto started = cluster.try_start(2);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, ErrorCode::corrupt);
  EXPECT_THAT(started.error().message, HasSubstr(damage.message + "; treat this node's data as lost"));
}

// Nobody else has the entries.
TEST(DamagedLog, StopsOnlyNodeOfCluster) {
  for (const bool is_whole : {false, true}) {
    TestCluster cluster(1);
    cluster.elect(1);
    cluster.submit(1, "a");
    cluster.run();
    cluster.crash(1);
    cluster.log(1).batches.clear();
    const Index last = cluster.log(1).entries().back().index;
    if (is_whole) cluster.log(1).fail_open = damage;
    cluster.log(1).acknowledged = {Term(2), last};
    cluster.log(1).untrusted = {{last, last}};
    const auto started = cluster.try_start(1);
    ASSERT_FALSE(started);
    EXPECT_THAT(
        started.error().message,
        HasSubstr(is_whole ? damage.message : "entry " + std::to_string(last.value()) + " in the log is damaged"));
    EXPECT_TRUE(cluster.log(1).batches.empty()) << "nothing is changed";
    EXPECT_FALSE(cluster.log(1).is_open());
  }
}

// An entry is found damaged when it is to be applied.
// scenario: D-03
TEST(DamagedLog, CommittedEntryIsFetchedAgain) {
  TestCluster cluster(3);
  cluster.elect(1);
  for (const char* text : {"a", "b", "c", "d"})
    cluster.submit(1, text);
  cluster.run();
  cluster.crash(2);
  cluster.log(2).damaged = Index(4);
  cluster.start(2);
  cluster.executor.advance(2s);
  EXPECT_EQ(cluster.machine(2).commands(), (std::vector<std::string>{"a", "b", "c", "d"}));
  EXPECT_EQ(cluster.observer(2).count("RepairStarted corrupt: payload checksum mismatch"), 1u);
  EXPECT_EQ(cluster.observer(2).count("RepairEnded"), 1u);
  EXPECT_EQ(cluster.node(2).status().state, NodeState::running);
}

}  // namespace
}  // namespace keel::test
