#include "job_test.hpp"

namespace keel::test {
namespace {

class RepairTest : public JobTest {
 protected:
  void SetUp() override {
    start({.last = 9});
    found.recovered = log.image.recovered();
  }
  // The doubt that the node starts with.
  LogEnd doubt(LogEnd of_store, Doubt noted = {}, std::uint64_t applied = 0) {
    FoundLog copy = found;
    copy.recovered.doubt.end = of_store;
    notes.recovery_state.doubt = noted;
    apply_recovery_state(copy, notes, NodeId(1), Index(applied));
    return copy.recovered.doubt.end;
  }

  FoundLog found;
};

TEST_F(RepairTest, TheWorseOfTwoDoubtsHoldsUntilTheLogHasALaterTerm) {
  EXPECT_TRUE(doubt(LogEnd::certain, {LogEnd::torn, Term(2)}) == LogEnd::torn);
  EXPECT_TRUE(doubt(LogEnd::torn, {LogEnd::lost, Term(2)}) == LogEnd::lost);
  EXPECT_TRUE(doubt(LogEnd::lost, {LogEnd::torn, Term(2)}) == LogEnd::lost);
  EXPECT_TRUE(doubt(LogEnd::certain, {LogEnd::lost, Term(1)}) == LogEnd::certain);
  found.recovered.torn_tail = TornTail{};
  EXPECT_TRUE(doubt(LogEnd::certain) == LogEnd::torn);
  EXPECT_TRUE(doubt(LogEnd::lost) == LogEnd::lost);
  found.recovered.terms.clear();
  EXPECT_TRUE(doubt(LogEnd::certain, {LogEnd::lost, Term(1)}) == LogEnd::lost);
}

TEST_F(RepairTest, AMachineThatIsAheadOfAllThatIsKnownShowsThatTheEndIsLost) {
  EXPECT_TRUE(doubt(LogEnd::torn, {}, 9) == LogEnd::torn);
  EXPECT_TRUE(doubt(LogEnd::torn, {}, 10) == LogEnd::lost);
  notes.acknowledged = {Term(2), Index(10)};
  EXPECT_TRUE(doubt(LogEnd::torn, {}, 10) == LogEnd::torn);
}

TEST_F(RepairTest, OnlyAFirstWriteThatWasInterruptedLeavesNoDoubt) {
  found.recovered = {};
  EXPECT_TRUE(doubt(LogEnd::torn) == LogEnd::certain);
  found.damage = Error{};
  EXPECT_TRUE(doubt(LogEnd::lost) == LogEnd::lost);
}

TEST_F(RepairTest, OnlyTheNotesTellWhetherALogThatWasCutBackWasAlone) {
  notes.peers[NodeId(2)] = {};
  notes.recovery_state.is_alone = true;
  EXPECT_TRUE(doubt(LogEnd::torn) == LogEnd::certain);
  found.damage = Error{};
  apply_recovery_state(found, notes, NodeId(1), {});
  EXPECT_FALSE(found.was_alone);
  found.new_base = snapshot(4).base;
  apply_recovery_state(found, notes, NodeId(1), {});
  EXPECT_TRUE(found.was_alone);
}

TEST_F(RepairTest, TheRecordedPromiseCountsAlsoWhenTheLogIsReplaced) {
  notes.recovery_state.longest_promise = 5s;
  found.new_base = snapshot(4).base;
  apply_recovery_state(found, notes, NodeId(1), {});
  EXPECT_TRUE(found.recovered.longest_promise == 5s);
}

TEST_F(RepairTest, OnlyASnapshotThatTheLogContinuesCoversDamage) {
  SnapshotInfo foreign = snapshot(8);
  foreign.base.position.term = Term(1);
  found.recovered.untrusted = {{Index(3), Index(6)}, {Index(8), Index(8)}};
  give_up_damaged(found, {snapshot(4), foreign}, notes);
  EXPECT_TRUE(take_replaceable(found) == (std::vector{Index(5), Index(6), Index(8)}));
}

TEST_F(RepairTest, ALogThatCannotBeOpenedNeedsASnapshotOrTheGenesis) {
  found.damage = error_of(ErrorCode::corrupt);
  give_up_damaged(found, {}, notes);
  EXPECT_FALSE(found.new_base);
}

TEST_F(RepairTest, ADamagedLogDoesNotBeginAgainAtASnapshotOfATermThatItNeverStored) {
  found.damage = error_of(ErrorCode::corrupt);
  SnapshotInfo early = snapshot(9);
  early.base.position.term = found.recovered.hard_state.term + 1;
  give_up_damaged(found, {snapshot(4), early}, notes);
  EXPECT_TRUE(found.new_base->position.index == Index(4));
}

TEST_F(RepairTest, TooManyDamagedEntriesAreLeftToTheLeader) {
  found.recovered.untrusted = {{Index(2), Index(2 + EntryRepair::max_entries)}};
  EXPECT_TRUE(take_replaceable(found).empty());
  EXPECT_EQ(found.recovered.untrusted.size(), 1u);
}

TEST_F(RepairTest, AMajorityOfOneIsNotAloneWhileItsLogMayBeIncomplete) {
  const Genesis sole = make_genesis("test", {{.id = NodeId(1)}});
  Recovered recovered = found.recovered;
  recovered.configurations = {{Index(1), Term(1), EntryKind::genesis, encode(sole)}};
  const auto alone = [&] { return is_alone(Raft::make(options.raft, recovered, now()).value()); };
  EXPECT_TRUE(alone());
  recovered.doubt = {LogEnd::torn, Term(2)};
  EXPECT_FALSE(alone());
  recovered.doubt = {};
  recovered.acknowledged = {Term(2), Index(12)};
  EXPECT_FALSE(alone());
}

TEST_F(RepairTest, ANotedDoubtKeepsItsTerm) {
  notes.recovery_state.doubt = {LogEnd::torn, Term(2)};
  found.recovered.hard_state.term = Term(5);
  apply_recovery_state(found, notes, NodeId(1), {});
  EXPECT_TRUE(found.recovered.doubt == notes.recovery_state.doubt);
}

TEST_F(RepairTest, AMachineWithinTheLogShowsNoLossWhateverTheStoreCallsAcknowledged) {
  found.recovered.acknowledged = {};
  EXPECT_TRUE(doubt(LogEnd::torn, {}, 9) == LogEnd::torn);
}

TEST_F(RepairTest, MembersThatCannotBeDecodedDoNotShowThatTheNodeWasAlone) {
  found.recovered.configurations = {entry(1, EntryKind::genesis, 1)};
  EXPECT_TRUE(doubt(LogEnd::torn) == LogEnd::torn);
}

TEST_F(RepairTest, ALogIsCorrectedRatherThanGivenUp) {
  log.instead = failure(ErrorCode::corrupt);
  log.corrected = found.recovered;
  log.rest = Recovered{};
  const FoundLog opened = open_log(log).value();
  EXPECT_TRUE(opened.corrected && !opened.damage);
  EXPECT_EQ(opened.recovered.last.value(), 9u);
}

TEST_F(RepairTest, ALogIsNotGivenUpAfterAnErrorThatIsNoDamage) {
  log.rest = Recovered{};
  log.instead = failure(ErrorCode::wrong_version);
  EXPECT_FALSE(open_log(log));
  log.instead = failure(ErrorCode::corrupt);
  log.corrected = failure(ErrorCode::io);
  EXPECT_FALSE(open_log(log));
  log.corrected = failure(ErrorCode::corrupt);
  EXPECT_TRUE(open_log(log).value().damage);
}

}  // namespace
}  // namespace keel::test
