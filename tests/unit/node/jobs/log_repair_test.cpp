#include "job_test.hpp"

namespace keel::test {
namespace {

class LogRepairTest : public JobTest {
 protected:
  LogRepair& repair() { return jobs().repair; }
  void begin(const AtStart& at = {.last = 9, .applied = 4}) {
    start(at);
    for (const std::uint64_t peer : {2, 3})
      jobs().formats.heard(NodeId(peer), newest_format);
  }
  void find_damage(std::uint64_t index) {
    repair().entry_unreadable(Index(index), error_of(ErrorCode::corrupt));
    run(repair());
  }
  bool give(const Entry& copy) {
    return repair().handle_part(
        NodeId(3), {.tag = sent<DataRequest>().back().tag, .bytes = Payload::copy_of(copy.payload.frame())});
  }
  void lack(std::uint64_t peer, std::uint64_t size = 0) {
    EXPECT_TRUE(repair().handle_part(NodeId(peer),
                                     {.tag = sent<DataRequest>().back().tag, .size = size, .gone = true, .bytes = {}}));
    run(repair());
  }
  void end_replacement(Result<void> result) {
    log.replacements.back()(std::move(result));
    run(repair());
  }
  bool serve(std::uint64_t index) { return repair().handle_request(NodeId(2), {.offset = index, .name = {}}); }
};

TEST_F(LogRepairTest, AsksForACopyAgainAtItsOwnDeadline) {
  begin();
  find_damage(6);
  EXPECT_EQ(receivers_of<DataRequest>(), (Numbers{2, 3}));
  EXPECT_TRUE(works_after(repair(), 500ms, [&] { return sent<DataRequest>().size() == 4; }));
}

TEST_F(LogRepairTest, AsksOnlyMembers) {
  begin();
  jobs().formats.heard(NodeId(9), newest_format);
  commit(8);
  find_damage(6);
  EXPECT_EQ(receivers_of<DataRequest>(), (Numbers{2, 3}));
  EXPECT_EQ(last(), 9u);
}

TEST_F(LogRepairTest, RepairsTheLowestEntryFirstAndAtOnce) {
  begin();
  find_damage(6);
  find_damage(7);
  EXPECT_EQ(sent<DataRequest>().size(), 2u);
  find_damage(5);
  EXPECT_EQ(sent<DataRequest>().back().offset, 5u);
  EXPECT_EQ(told<RepairStarted>(), 1);
}

TEST_F(LogRepairTest, TakesOnlyACopyOfTheVeryEntry) {
  begin();
  find_damage(6);
  EXPECT_FALSE(repair().handle_part(NodeId(3), {.tag = 1, .bytes = {}}));
  EXPECT_TRUE(give(entry(7)));
  EXPECT_TRUE(give(entry(6, EntryKind::command, 1)));
  genesis = std::make_shared<const Genesis>(make_genesis("other", genesis->configuration.members));
  EXPECT_TRUE(give(entry(6)));
  EXPECT_TRUE(log.replacements.empty());
}

TEST_F(LogRepairTest, WritesOneCopyAtATimeAndWaitsForIt) {
  begin();
  commit(8);
  find_damage(6);
  give(entry(6));
  give(entry(6));
  EXPECT_EQ(log.replacements.size(), 1u);
  EXPECT_FALSE(repair().next_deadline());
  pass(5s);
  run(repair());
  EXPECT_EQ(sent<DataRequest>().size(), 2u);
  EXPECT_EQ(last(), 9u);
  EXPECT_EQ(told<RepairEnded>(), 0);
  end_replacement({});
  EXPECT_EQ(told<RepairEnded>(), 1);
}

TEST_F(LogRepairTest, ASecondCompletionOfAReplacementDoesNotEndTheNextOne) {
  begin();
  find_damage(6);
  find_damage(7);
  give(entry(6));
  end_replacement({});
  give(entry(7));
  log.replacements[0]({});
  give(entry(7));
  EXPECT_EQ(log.replacements.size(), 2u);
}

TEST_F(LogRepairTest, AReplacementMayEndAfterItsEntryHasLeftTheLog) {
  begin();
  find_damage(6);
  give(entry(6));
  raft().lose_from(Index(6));
  run(repair());
  end_replacement({});
  EXPECT_FALSE(repair().refuses_appends());
  EXPECT_TRUE(node->runs());
}

TEST_F(LogRepairTest, ACopyThatDidNotHelpIsNotSoughtAgain) {
  begin();
  commit(8);
  find_damage(6);
  give(entry(6));
  end_replacement({});
  repair().committed_entry_unreadable(Index(6), error_of(ErrorCode::corrupt));
  EXPECT_EQ(last(), 5u);
}

TEST_F(LogRepairTest, AFailedReplacementLeavesTheEntryToTheLeader) {
  begin();
  find_damage(6);
  give(entry(6));
  end_replacement(failure(ErrorCode::io));
  EXPECT_EQ(last(), 9u);
  EXPECT_TRUE(repair().unreadable_from() == Index(6));
  commit(4);
  run(repair());
  EXPECT_EQ(last(), 5u);
}

TEST_F(LogRepairTest, TheLastEntryBringsTheLogsTimeBack) {
  begin();
  for (const std::uint64_t index : {6, 9}) {
    find_damage(index);
    give(framed({Index(index), Term(2), EntryKind::command, Payload::with_size(0)}, {.wall_time = WallTime(9h)}));
    end_replacement({});
    EXPECT_EQ(jobs().clock.stamp(raft().cluster()) == WallTime(9h), index == 9);
  }
}

TEST_F(LogRepairTest, AcknowledgesAgainOnceAPeerShowsThatTheEntryIsCommitted) {
  begin();
  find_damage(6);
  lack(3);
  EXPECT_TRUE(repair().refuses_appends());
  lack(3, 1);
  lack(3);
  EXPECT_FALSE(repair().refuses_appends());
}

TEST_F(LogRepairTest, GivesUpAnEntryOnlyWhenTheLeaderLacksItToo) {
  begin();
  commit(4);
  find_damage(6);
  find_damage(8);
  lack(3);
  EXPECT_EQ(last(), 9u);
  lack(2);
  EXPECT_EQ(last(), 5u);
  EXPECT_FALSE(repair().refuses_appends());
}

TEST_F(LogRepairTest, GivesUpAnEntryAfterTwoTimeoutsWithALeader) {
  begin();
  find_damage(6);
  pass(1min);
  commit(4);
  run(repair());
  pass(1999ms);
  run(repair());
  EXPECT_EQ(last(), 9u);
  pass(1ms);
  run(repair());
  EXPECT_EQ(last(), 5u);
}

TEST_F(LogRepairTest, KeepsAnEntryThatWasAppliedAndLeavesItToASnapshot) {
  begin();
  apply(4);
  find_damage(4);
  find_damage(3);
  lack(2);
  EXPECT_EQ(last(), 9u);
  EXPECT_TRUE(repair().unreadable_from() == Index(4));
  run(repair());
  lack(2);
  repair().forget_unreadable(Index(3));
  run(repair());
  EXPECT_EQ(told<RepairEnded>(), 0);
  repair().forget_unreadable(Index(4));
  run(repair());
  EXPECT_EQ(told<RepairEnded>(), 1);
}

TEST_F(LogRepairTest, KeepsAnEntryThatTheMachineIsApplying) {
  begin();
  machine.is_slow = true;
  apply(7);
  find_damage(6);
  lack(2);
  machine.batches.at(0)(Replies(3));
  node->guard([&] { jobs().machine_feed.apply(); });
  run(repair());
  EXPECT_TRUE(node->runs());
  EXPECT_EQ(last(), 9u);
}

TEST_F(LogRepairTest, GivesUpAnEntryThatTheMachineHasButTheReplayHasNotReached) {
  begin({.last = 9, .applied = 8});
  apply(4);
  find_damage(6);
  lack(2);
  EXPECT_EQ(last(), 5u);
}

TEST_F(LogRepairTest, AnEntryThatWasCompactedNeedsNoRepair) {
  begin();
  apply(4);
  find_damage(3);
  raft().compact(snapshot(4).base);
  run(repair());
  EXPECT_FALSE(repair().next_deadline());
}

TEST_F(LogRepairTest, SeeksNoCopyOfTheGenesisNorAfterAnErrorThatIsNoDamage) {
  begin({.last = 9, .applied = 4, .has_store = false});
  find_damage(1);
  repair().entry_unreadable(Index(3), error_of(ErrorCode::io));
  log.replaces_entries = false;
  find_damage(4);
  EXPECT_TRUE(sent<DataRequest>().empty());
  EXPECT_EQ(told<RepairStarted>(), 0);
}

TEST_F(LogRepairTest, ANodeThatIsAloneSeeksNoCopyAndFailsAtACommittedEntry) {
  begin({.last = 9, .applied = 4, .members = 1});
  find_damage(3);
  EXPECT_FALSE(repair().next_deadline());
  repair().committed_entry_unreadable(Index(5), error_of(ErrorCode::corrupt));
  EXPECT_TRUE(node->failure() && node->failure()->code == ErrorCode::corrupt);
}

TEST_F(LogRepairTest, AnUnreadableGenesisFailsTheNode) {
  begin();
  repair().committed_entry_unreadable(Index(1), error_of(ErrorCode::corrupt));
  EXPECT_TRUE(node->failure() && node->failure()->code == ErrorCode::corrupt);
}

TEST_F(LogRepairTest, TheRepairLastsUntilALostStateIsBack) {
  begin();
  jobs().restorer.lose_state(error_of(ErrorCode::corrupt));
  run(repair());
  EXPECT_EQ(told<RepairEnded>(), 0);
}

TEST_F(LogRepairTest, AJoiningNodeHasLostNothingButCanBeDamaged) {
  notes.joining = true;
  begin({.last = 9, .acknowledged = {Term(2), Index(12)}});
  repair().begin({});
  EXPECT_EQ(told<RepairStarted>(), 0);
  find_damage(6);
  EXPECT_EQ(told<RepairStarted>(), 1);
}

TEST_F(LogRepairTest, ABoundedNumberOfEntriesAwaitCopies) {
  EntryRepair damaged;
  for (std::uint64_t index = 2; index < 2 + EntryRepair::max_entries; ++index)
    ASSERT_TRUE(damaged.add(Index(index), {}));
  EXPECT_FALSE(damaged.add(Index(2 + EntryRepair::max_entries), {}));
  EXPECT_TRUE(damaged.add(Index(7), {}));
}

TEST_F(LogRepairTest, LeavesRequestsForDataToTheGate) {
  begin();
  EXPECT_FALSE(repair().handle_request(NodeId(2), {.max_bytes = 1, .name = {}}));
  EXPECT_FALSE(repair().handle_request(NodeId(2), {.name = Payload::copy_of(Bytes(1))}));
}

TEST_F(LogRepairTest, SendsOnlyDurableEntriesAndSaysWhichWereCompacted) {
  begin({.last = 9, .applied = 4, .base = 4});
  holds_writes = true;
  append();
  serve(4);
  serve(10);
  EXPECT_TRUE(log.reads.empty());
  EXPECT_EQ(sent<DataPart>().at(0).size, 1u);
  EXPECT_EQ(sent<DataPart>().at(1).size, 0u);
}

TEST_F(LogRepairTest, DoesNotDenyAnEntryThatIsDamagedHereToo) {
  begin();
  for (int i = 0; i < 3; ++i)
    serve(5);
  log.reads[0].done(failure(ErrorCode::corrupt));
  EXPECT_TRUE(sent<DataPart>().empty());
  log.reads[1].done(failure(ErrorCode::io));
  log.reads[2].done(std::vector<Entry>());
  EXPECT_TRUE(sent<DataPart>().at(0).gone && sent<DataPart>().at(1).gone);
}

TEST_F(LogRepairTest, ServesABoundedNumberOfEntriesEvenIfTheStoreAnswersTwice) {
  begin();
  for (int i = 0; i < 10; ++i)
    serve(5);
  ASSERT_EQ(log.reads.size(), 8u);
  log.answer(log.reads[0]);
  log.answer(log.reads[0]);
  serve(5);
  serve(5);
  EXPECT_EQ(log.reads.size(), 9u);
  EXPECT_FALSE(sent<DataPart>().at(0).gone);
}

TEST_F(LogRepairTest, AnErrorThatIsNoDamageFailsTheNodeAtACommittedEntry) {
  begin();
  repair().committed_entry_unreadable(Index(5), error_of(ErrorCode::io));
  EXPECT_FALSE(node->runs());
  EXPECT_EQ(last(), 9u);
}

TEST_F(LogRepairTest, ARepairBeginsIfACopyOrASnapshotCanHelp) {
  begin({.last = 9, .applied = 4, .has_store = false});
  EXPECT_FALSE(repair().handle_part(NodeId(2), {.bytes = {}}));
  find_damage(3);
  EXPECT_EQ(told<RepairStarted>(), 1);
}

TEST_F(LogRepairTest, TheSnapshotMustContainTheLastUnreadableEntry) {
  begin();
  for (const std::uint64_t index : {3, 4, 2})
    repair().entry_unreadable(Index(index), error_of(ErrorCode::io));
  EXPECT_TRUE(repair().unreadable_from() == Index(4));
  EXPECT_EQ(told<RepairStarted>(), 1);
}

TEST_F(LogRepairTest, TheRepairLastsWhileAnEntryFromTheStartIsDamaged) {
  begin();
  repair().start({Index(6)}, error_of(ErrorCode::corrupt));
  run(repair());
  EXPECT_EQ(told<RepairEnded>(), 0);
}

TEST_F(LogRepairTest, ALeaderDoesNotGiveUpAnEntryAtOnce) {
  begin();
  win_election();
  find_damage(6);
  give(entry(6));
  end_replacement(failure(ErrorCode::io));
  EXPECT_EQ(last(), 10u);
}

TEST_F(LogRepairTest, ALeaderKeepsItsEntriesUntilAPeerHasAllThatAreCommitted) {
  begin();
  commit(9);
  win_election();
  find_damage(6);
  pass(1min);
  run(repair());
  ASSERT_EQ(last(), 10u);
  acknowledge(2);
  run(repair());
  EXPECT_EQ(last(), 5u);
}

TEST_F(LogRepairTest, ALeaderDeniesACompactedEntryOnlyWhenItHasReadItsOwnLog) {
  begin({.last = 9, .applied = 4, .base = 4});
  win_election();
  serve(4);
  EXPECT_TRUE(sent<DataPart>().empty());
  acknowledge(2);
  apply();
  serve(4);
  EXPECT_EQ(sent<DataPart>().size(), 1u);
}

TEST_F(LogRepairTest, TheApplierGoesOnWhenTheDamagedEntryHasLeftTheLog) {
  begin();
  commit(8);
  repair().committed_entry_unreadable(Index(9), error_of(ErrorCode::corrupt));
  run(repair());
  EXPECT_FALSE(jobs().applier.has_more());
  raft().lose_from(Index(9));
  run(repair());
  EXPECT_TRUE(jobs().applier.has_more());
}

TEST_F(LogRepairTest, ARepairBeginsWhenTheLeaderReliesOnEntriesThatAreGone) {
  begin();
  commit(20);
  EXPECT_EQ(told<RepairStarted>(), 1);
}

TEST_F(LogRepairTest, TheSnapshotMustContainTheLastEntryThatWasGivenUp) {
  begin();
  repair().start({Index(3), Index(4)}, error_of(ErrorCode::corrupt));
  apply(4);
  for (const std::uint64_t index : {3, 4}) {
    run(repair());
    lack(2);
    EXPECT_TRUE(repair().unreadable_from() == Index(index));
  }
}

}  // namespace
}  // namespace keel::test
