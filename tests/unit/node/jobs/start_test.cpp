#include "whole_node_test.hpp"

namespace keel::test {
namespace {

class StartTest : public WholeNodeTest {
 protected:
  // Whether the start fails with this code, and leaves the log closed.
  bool is_refused(ErrorCode code) {
    const int before = log.closes;
    const auto opened = open();
    return !opened && opened.error().code == code && log.closes == before + 1;
  }
};

TEST_F(StartTest, ALogWithEntriesButWithoutNotesIsRefused) {
  prepare({.last = 4}, false);
  EXPECT_TRUE(open().error().code == ErrorCode::corrupt);
  EXPECT_TRUE(open().error().message.contains("WriteBatch::notes"));
}

TEST_F(StartTest, ALogWithAVoteButWithoutNotesIsRefused) {
  prepare({}, false);
  WriteBatch vote;
  vote.hard_state = HardState{Term(2), NodeId(2)};
  log.image.apply(vote);
  EXPECT_TRUE(open().error().code == ErrorCode::corrupt);
}

TEST_F(StartTest, ALostStateNeedsAStoreForTheLeadersSnapshot) {
  prepare({.last = 9, .base = 4, .has_store = false});
  EXPECT_TRUE(open().error().code == ErrorCode::compacted);
  parts.snapshots = &store;
  EXPECT_TRUE(open());
}

TEST_F(StartTest, ALostStateNeedsAnotherMember) {
  prepare({.last = 9, .base = 4, .members = 1});
  EXPECT_TRUE(open().error().code == ErrorCode::compacted);
}

TEST_F(StartTest, AMachineMayBeAheadOfTheLogOnlyByEntriesThatTheDiskHasLost) {
  notes.acknowledged = {Term(2), Index(6)};
  prepare({.last = 4});
  machine.applied_at_start = Index(7);
  EXPECT_TRUE(open().error().code == ErrorCode::invalid);
  machine.applied_at_start = Index(6);
  EXPECT_TRUE(open());
}

TEST_F(StartTest, AMachineMayBeAheadOfALogWhoseEndIsInDoubt) {
  notes.recovery_state.doubt = {LogEnd::torn, Term(2)};
  prepare({.last = 4});
  machine.applied_at_start = Index(7);
  EXPECT_TRUE(open());
}

// The leader never heard of the last entries that the node had, and applied.
class MachineAheadTest : public StartTest {
 protected:
  bool restarts_after_leader_counts_on(Term term, Index match) {
    machine.applied_at_start = Index(9);
    begin({.last = 4});
    const Heartbeat heartbeat{.commit = {}, .match = {Term(2), match}};
    PeerMessage message = from(2, Message{GroupId(), NodeId(2), NodeId(1), term, heartbeat});
    message.sender.peer = transport.sent.back().sender.incarnation;  // the leader knows this start
    message.sender.peer_run = transport.sent.back().sender.run;
    whole->receive(std::move(message), {});
    work();
    EXPECT_FALSE(whole->raft().doubt());
    whole.reset();
    return open().has_value();
  }
};

TEST_F(MachineAheadTest, ANodeRestartsAfterTheLeaderHasEndedItsDoubt) {
  notes.recovery_state.doubt = {LogEnd::lost, Term(2)};
  EXPECT_TRUE(restarts_after_leader_counts_on(Term(2), Index(4)));
}

TEST_F(MachineAheadTest, ANodeRestartsAfterTheLeaderHasNamedLessThanItApplied) {
  notes.acknowledged = {Term(2), Index(9)};
  EXPECT_TRUE(restarts_after_leader_counts_on(Term(3), Index(6)));
}

TEST_F(StartTest, ADurableMachineNeedsNoSnapshotOfACompactedLog) {
  prepare({.last = 9, .base = 4, .members = 1});
  machine.applied_at_start = Index(4);
  EXPECT_TRUE(open());
}

TEST_F(StartTest, OnlyAStartAsNewEndsTheWaitToBeAdded) {
  notes.joining = true;
  notes.acknowledged = unknown_end;
  prepare({});
  EXPECT_TRUE(open().value()->status().is_joining);
  options.start = Start::new_cluster;
  EXPECT_FALSE(open().value()->status().is_joining);
}

TEST_F(StartTest, AStartAsNewDoesNotEndAJoinThatHasBegun) {
  notes.joining = true;
  notes.acknowledged = {Term(2), Index(6)};
  prepare({.last = 4});
  options.start = Start::new_cluster;
  EXPECT_TRUE(open().value()->status().is_joining);
}

TEST_F(StartTest, AnEmptyLogWithATermOrAVoteIsNotBootstrapped) {
  const Genesis first = make_genesis("test", {{.id = NodeId(1)}});
  for (const HardState& state : {HardState{Term(2), nobody}, HardState{Term(1), NodeId(2)}}) {
    WriteBatch batch;
    batch.hard_state = state;
    log.image.apply(batch);
    const auto opened = Node::bootstrap(first, options, parts, executor);
    EXPECT_TRUE(!opened && opened.error().code == ErrorCode::exists);
  }
}

TEST_F(StartTest, DamagedNotesAreRefusedAlsoWhenAPeerIsToBeForgotten) {
  prepare({.last = 4});
  Recovered recovered = log.image.recovered();
  recovered.notes.pop_back();
  log.instead = recovered;
  options.forget = {NodeId(2)};
  EXPECT_TRUE(is_refused(ErrorCode::corrupt));
}

TEST_F(StartTest, ALogWithoutAGenesisIsRefused) {
  prepare({.last = 4});
  Recovered recovered = log.image.recovered();
  recovered.configurations.clear();
  log.instead = recovered;
  EXPECT_TRUE(is_refused(ErrorCode::corrupt));
}

TEST_F(StartTest, ADamagedLogThatNothingCanReplaceIsRefusedWithTheStoresReason) {
  prepare({.last = 4});
  Recovered rest;
  rest.notes = log.image.recovered().notes;
  log.rest = rest;
  log.instead = failure(ErrorCode::corrupt);
  ASSERT_TRUE(is_refused(ErrorCode::corrupt));
  EXPECT_TRUE(open().error().message.contains(log.instead->error().message));
}

TEST_F(StartTest, ASnapshotStoreThatCannotBeOpenedEndsTheStart) {
  prepare({.last = 4});
  store.found = failure(ErrorCode::io);
  EXPECT_TRUE(is_refused(ErrorCode::io));
}

TEST_F(StartTest, AMachineThatCannotGiveItsIndexOrVersionEndsTheStart) {
  prepare({.last = 4});
  machine.version = 0;
  EXPECT_TRUE(is_refused(ErrorCode::invalid));
  for (const char* function : {"applied", "machine_version"}) {
    machine.throw_in(function);
    EXPECT_TRUE(is_refused(ErrorCode::failed)) << function;
  }
}

TEST_F(StartTest, AGateThatCannotStartEndsTheStart) {
  prepare({.last = 4, .has_gate = true});
  user_gate.start_result = failure(ErrorCode::io);
  EXPECT_TRUE(is_refused(ErrorCode::io));
}

TEST_F(StartTest, OnlyANodeWithAGateExpectsItsPeersToHoldAppends) {
  prepare({.last = 4});
  EXPECT_FALSE(open().value()->raft().options().peers_hold_appends);
  parts.gate = &user_gate;
  EXPECT_TRUE(open().value()->raft().options().peers_hold_appends);
}

TEST_F(StartTest, AMachineMayHaveEntriesThatTheStoreDoesNotCallAcknowledged) {
  prepare({.last = 4});
  Recovered recovered = log.image.recovered();
  recovered.acknowledged = {};
  log.instead = recovered;
  machine.applied_at_start = Index(4);
  EXPECT_TRUE(open());
}

TEST_F(StartTest, TheNotesOfACompleteLogNameNoLostEntries) {
  begin();
  EXPECT_TRUE(decode_notes(log.image.recovered().notes).value().acknowledged == LogPosition{});
}

TEST_F(StartTest, ASoleMemberRestoresTheSnapshotThatItsLogContinuesAndGivesUpTheOthers) {
  prepare({.last = 9, .base = 4, .members = 1});
  store.found->snapshots = {snapshot(4), snapshot(20)};
  whole = open().value();
  work();
  EXPECT_EQ(whole->snapshots().size(), 1u);
  EXPECT_EQ(store.reads.at(0).index.value(), 4u);
}

}  // namespace
}  // namespace keel::test
