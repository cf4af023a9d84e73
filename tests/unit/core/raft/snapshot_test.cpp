// The log drops what a snapshot covers, and starts again after a snapshot from another member.
#include <gtest/gtest.h>

#include "group.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

// Node 1 leads and has `commands` entries; node 3 has none of them.
struct Lagging : Group {
  explicit Lagging(int commands, const std::function<void(RaftOptions&)>& adjust = {}) : Group(3, adjust) {
    elect(1);
    for (int i = 0; i < commands; ++i)
      EXPECT_TRUE(propose(1, std::to_string(i)));
    settle([](const Message& message) { return message.to == NodeId(3); });
    run(1s, [](const Message& message) { return message.to == NodeId(3); });
  }
  [[nodiscard]] Index applied(std::uint64_t id) { return raft(id).status().applied; }
  [[nodiscard]] ReplicationState state_of_3() { return raft(1).status().peers.at(1).state; }
};

TEST(Snapshot, CompactionDropsEntriesFromLogAndStore) {
  Lagging group(20);
  const Index last = group.applied(1);
  group.compact(1, last);
  EXPECT_EQ(group.raft(1).log().base().index, last);
  EXPECT_EQ(group.node(1).disk.base.position, group.raft(1).log().last());
  EXPECT_TRUE(group.node(1).disk.entries.empty());
  group.compact(1, last);  // nothing is left to drop
  EXPECT_TRUE(group.propose(1, "next"));
  group.settle([](const Message& message) { return message.to == NodeId(3); });
  EXPECT_EQ(group.applied(2), last.next());
  group.crash(1);
  group.restart(1);
  EXPECT_EQ(group.raft(1).log().first(), last.next());
  EXPECT_NE(group.raft(1).genesis(), nullptr);
}

// mission: 2 (a follower that is far behind)
TEST(Snapshot, PeerThatNeedsCompactedEntriesIsAskedForUntilItHasThem) {
  Lagging group(20);
  group.compact(1, group.applied(1));
  group.run(1s);
  EXPECT_EQ(group.node(1).wants_snapshot, std::vector{NodeId(3)});
  EXPECT_EQ(group.state_of_3(), ReplicationState::snapshot);
  // Heartbeats and probes go on, and a later compaction does not disturb them.
  EXPECT_TRUE(group.propose(1, "more"));
  group.compact(1, group.applied(1));
  group.run(3s);
  EXPECT_EQ(group.state_of_3(), ReplicationState::snapshot);
  EXPECT_EQ(group.raft(3).leader(), NodeId(1));

  group.install(3, group.node(1).disk.base);
  EXPECT_TRUE(group.propose(1, "last"));
  group.run(1s);
  EXPECT_EQ(group.state_of_3(), ReplicationState::pipeline);
  EXPECT_EQ(group.applied(3), group.applied(1));
}

// The leader has compacted entries that are in flight to a peer when the connection to it breaks.
TEST(Snapshot, PeerWhoseRepliesWereLostNeedsNone) {
  Group group(3);
  group.elect(1);
  group.settle();
  for (int i = 0; i < 10; ++i)
    EXPECT_TRUE(group.propose(1, std::to_string(i)));
  group.settle([](const Message& message) { return message.from == NodeId(3); });
  group.compact(1, group.raft(1).status().applied);
  group.raft(1).unreachable(NodeId(3));
  group.run(1s);
  EXPECT_EQ(group.raft(1).status().peers.at(1).state, ReplicationState::pipeline);
  EXPECT_TRUE(group.node(1).wants_snapshot.empty());
}

// scenario: SN-04
TEST(Snapshot, OlderOneThatConnectsIsEnough) {
  Lagging group(20);
  group.compact(1, group.applied(1));
  const LogBase older = group.node(1).disk.base;
  for (int i = 0; i < 5; ++i)
    EXPECT_TRUE(group.propose(1, "more"));
  group.settle();
  group.install(3, older);
  group.run(1s);
  EXPECT_EQ(group.applied(3), group.applied(1));
}

// hazard: H46
TEST(Snapshot, ReplacesAContradictingLogAsAWhole) {
  Lone node({1, 1, 2, 2, 2}, {Term(5), nobody});  // entries 4 to 6 have term 2
  const LogBase base{Lone::at(5, 4), {}, node.raft->configurations().genesis(), node.raft->configurations().current()};
  ASSERT_TRUE(node.raft->install(base));
  node.turn();
  EXPECT_EQ(node.raft->log().last(), Lone::at(5, 4));
  EXPECT_EQ(node.raft->commit(), Index(5));
  EXPECT_EQ(node.disk.last(), Index(5)) << "entry 6 may contradict the snapshot";
  EXPECT_EQ(node.count<LogReplaced>(), 1u);
}

TEST(Snapshot, LogThatHasItsLastEntryStays) {
  Lone node({1, 1, 4, 4, 4}, {Term(5), nobody});
  const LogBase base{Lone::at(5, 4), {}, node.raft->configurations().genesis(), node.raft->configurations().current()};
  EXPECT_FALSE(node.raft->install(base));
  node.turn();
  EXPECT_EQ(node.raft->log().last(), Lone::at(6, 4));
  EXPECT_EQ(node.raft->status().applied, Index(5)) << "what a snapshot contains is committed";
  EXPECT_FALSE(node.raft->install(base)) << "a repetition changes nothing";
}

// hazard: H42  A write from before the reset becomes durable late: it says nothing about the new log.
TEST(Snapshot, LateWriteOfTheOldLogDoesNotCount) {
  Group group(3);
  group.elect(1);
  group.node(3).instant_disk = false;
  for (int i = 0; i < 10; ++i)
    EXPECT_TRUE(group.propose(1, "old"));
  group.settle();
  const Index end = group.raft(3).log().last().index;
  const LogBase base{{group.raft(3).term(), end - 3},
                     {},
                     group.raft(1).configurations().genesis(),
                     group.raft(1).configurations().current()};
  LogBase other = base;  // of an entry that node 3 does not have
  other.position.term = Term(1);
  ASSERT_TRUE(group.raft(3).install(other));
  const Term term = group.raft(3).term();
  const Entry next{end - 2, term, EntryKind::command, Group::payload("new")};
  group.raft(3).receive({GroupId(), NodeId(1), NodeId(3), term, AppendRequest{other.position, Index(), {next}}});
  ASSERT_EQ(group.raft(3).log().last().index, end - 2);
  group.raft(3).written(group.node(3).writes.back().id);
  EXPECT_EQ(group.raft(3).log().stable(), end - 3);
}

}  // namespace
}  // namespace keel::test
