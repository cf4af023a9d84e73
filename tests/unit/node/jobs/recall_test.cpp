// A node whose machine keeps its state over a restart, with a log that cannot give it every entry.
#include "whole_node_test.hpp"

namespace keel::test {
namespace {

class RecallTest : public WholeNodeTest {
 protected:
  // The log has 9 entries, and a snapshot those up to 7.
  void restart(std::uint64_t applied, const AtStart& at = {.last = 9}) {
    for (std::uint64_t id = 2; id <= at.members; ++id)
      notes.peers[NodeId(id)] = {Incarnation(10 * id), {1, 1}, {}};
    prepare(at);
    machine.applied_at_start = Index(applied);
    store.found = FoundSnapshots{{snapshot(7)}, {}};
    whole = open().value();
    work();
  }
  void damage(Index entry) {
    log.in_read = [this, entry] {
      ManualLog::Read& read = log.reads.back();
      if (read.range.first == entry) return read.done(failure(ErrorCode::corrupt));
      if (read.range.first < entry) read.range.last = std::min(read.range.last, entry.previous());
    };
  }
  void commit_all() {
    receive(Heartbeat{.commit = Index(9)});
    work();
  }
};

TEST_F(RecallTest, AMachineBehindASnapshotContinuesFromTheLog) {
  restart(4);
  commit_all();
  EXPECT_EQ(machine.seen, (Numbers{5, 6, 7, 8, 9}));
  EXPECT_TRUE(store.reads.empty());
}

TEST_F(RecallTest, TheSnapshotStandsInForADamagedEntry) {
  restart(4);
  damage(Index(6));
  commit_all();
  EXPECT_EQ(machine.seen, Numbers{5});
  EXPECT_FALSE(store.reads.empty());
  EXPECT_EQ(whole->raft().log().last().index, Index(9));
}

TEST_F(RecallTest, TheSnapshotStandsInForDataThatTheGateLacks) {
  user_gate.lack(6, 6);
  restart(4, {.last = 9, .has_gate = true});
  commit_all();
  EXPECT_EQ(machine.seen, Numbers{5});
  EXPECT_FALSE(store.reads.empty());
}

TEST_F(RecallTest, ADamagedEntryThatTheMachineAndASnapshotHaveIsPassed) {
  restart(5);
  damage(Index(3));
  commit_all();
  EXPECT_EQ(machine.seen, (Numbers{6, 7, 8, 9}));
  EXPECT_TRUE(store.reads.empty());
}

TEST_F(RecallTest, ASoleMemberPassesADamagedEntryThatItsMachineHas) {
  damage(Index(8));
  restart(8, {.last = 9, .members = 1});
  whole->expire(Timer::election);
  work();
  EXPECT_EQ(machine.seen, Numbers{9});
  EXPECT_TRUE(whole->status().raft.ready);
}

}  // namespace
}  // namespace keel::test
