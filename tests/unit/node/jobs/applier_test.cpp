#include "job_test.hpp"

namespace keel::test {
namespace {

// Records what the applier passes on.
struct RecordingSink final : ApplySink {
  Context context_of(const Entry& /*entry*/, const Envelope& /*envelope*/) override {
    if (in_context) in_context();
    return nullptr;
  }
  bool is_ready(const Entry& entry) override { return entry.index != not_ready; }
  void applied(const Entry& entry, const Envelope* /*envelope*/, Reply* reply) override {
    done.push_back(entry.index.value());
    if (reply != nullptr) replied.push_back(entry.index.value());
  }
  [[nodiscard]] bool skips(Index /*index*/) const override { return false; }
  void skipped(const Entry& /*entry*/) override {}
  void check_state(Index index, std::uint32_t format_level) override {
    checks.emplace_back(index.value(), format_level);
  }
  void machine_failed(Index /*first*/, Error error) override { failures.push_back(std::move(error.message)); }
  void log_unreadable(Index first, Error /*error*/) override { unreadable.push_back(first.value()); }
  void wake() override { ++wakes; }

  Index not_ready;
  std::function<void()> in_context;
  Numbers done;
  Numbers replied;
  Numbers unreadable;
  std::vector<std::pair<std::uint64_t, std::uint32_t>> checks;
  std::vector<std::string> failures;
  int wakes = 0;
};

class ApplierTest : public JobTest {
 protected:
  // The genesis is applied, and the entries up to `committed` are to be.
  void begin(std::uint64_t committed, const AtStart& at = {.last = 9, .applied = 1}) {
    start(at);
    applier().connect(sink);
    commit(committed);
    turn();
  }
  Applier& applier() { return jobs().applier; }
  void turn() {
    applier().run(raft(), owner);
    applier().end_turn();
  }
  void read_and_turn() {
    log.answer(log.reads.back());
    turn();
  }

  RecordingSink sink;
  std::shared_ptr<const void> owner = std::make_shared<int>();
};

TEST_F(ApplierTest, SkipsWhatTheMachineHadAtTheStart) {
  begin(7, {.last = 9, .applied = 5});
  read_and_turn();
  EXPECT_EQ(machine.seen, (Numbers{6, 7}));
}

TEST_F(ApplierTest, AMachineThatIsAheadOfTheCommitIndexDoesNotMoveThePosition) {
  begin(3, {.last = 9, .applied = 5});
  EXPECT_EQ(applier().position().value(), 3u);
  EXPECT_EQ(applier().applied().value(), 5u);
  EXPECT_TRUE(log.reads.empty());
  commit(6);
  turn();
  read_and_turn();
  EXPECT_EQ(machine.seen, Numbers{6});
  EXPECT_EQ(applier().applied().value(), 6u);
}

TEST_F(ApplierTest, RestoringASnapshotThatIsAheadOfTheCommitIndexSkipsItsEntriesLater) {
  begin(1);
  applier().hold();
  applier().restored(snapshot(5).base);
  EXPECT_EQ(applier().position().value(), 1u);
  EXPECT_EQ(applier().applied().value(), 5u);
  commit(6);
  turn();
  read_and_turn();
  EXPECT_EQ(machine.seen, Numbers{6});
}

TEST_F(ApplierTest, RestoringAnOlderSnapshotAppliesWhatTheMachineHadAgain) {
  begin(6, {.last = 9, .applied = 6});
  applier().hold();
  applier().restored(snapshot(4).base);
  EXPECT_EQ(applier().applied().value(), 4u);
  turn();
  read_and_turn();
  EXPECT_EQ(machine.seen, (Numbers{5, 6}));
}

TEST_F(ApplierTest, ARestoreEndsTheWaitForData) {
  sink.not_ready = Index(2);
  begin(5);
  read_and_turn();
  EXPECT_FALSE(applier().has_more());
  applier().hold();
  applier().restored(snapshot(3).base);
  EXPECT_TRUE(applier().has_more());
}

TEST_F(ApplierTest, ASecondCompletionOfABatchIsIgnored) {
  machine.is_slow = true;
  begin(2);
  read_and_turn();
  machine.batches[0](Replies(1));
  machine.batches[0](Replies(1));
  EXPECT_EQ(sink.done, Numbers{2});
  EXPECT_TRUE(sink.failures.empty());
}

TEST_F(ApplierTest, ASecondCompletionOfABatchDoesNotEndTheNextOne) {
  machine.is_slow = true;
  begin(2);
  read_and_turn();
  machine.batches[0](Replies(1));
  commit(3);
  turn();
  read_and_turn();
  machine.batches[0](Replies(1));
  EXPECT_EQ(sink.done, Numbers{2});
  EXPECT_TRUE(applier().is_applying());
}

TEST_F(ApplierTest, ABatchThatEndsAfterTheStopIsIgnored) {
  machine.is_slow = true;
  begin(2);
  read_and_turn();
  applier().stop();
  machine.batches[0](Replies(1));
  EXPECT_TRUE(sink.done.empty());
}

TEST_F(ApplierTest, ABatchThatEndsAfterTheNodeIsGoneIsIgnored) {
  machine.is_slow = true;
  begin(2);
  read_and_turn();
  owner.reset();
  machine.batches[0](Replies(1));
  EXPECT_TRUE(sink.done.empty());
}

TEST_F(ApplierTest, ABatchInProgressEndsAlthoughARestoreWaits) {
  machine.is_slow = true;
  begin(2);
  read_and_turn();
  applier().hold();
  machine.batches[0](Replies(1));
  EXPECT_EQ(sink.done, Numbers{2});
  EXPECT_FALSE(applier().is_applying());
  commit(3);
  EXPECT_FALSE(applier().has_more());
}

TEST_F(ApplierTest, OnlyACompletionThatComesLaterAsksForATurn) {
  begin(2);
  read_and_turn();
  EXPECT_EQ(sink.wakes, 1);
  machine.is_slow = true;
  append();
  commit(3);
  turn();
  read_and_turn();
  machine.batches[1](Replies(1));
  EXPECT_EQ(sink.wakes, 3);
}

TEST_F(ApplierTest, AReadFromBeforeARestoreIsNotUsed) {
  begin(6);
  applier().hold();
  applier().restored(snapshot(4).base);
  turn();
  ASSERT_EQ(log.reads.size(), 2u);
  log.answer(log.reads[0]);
  turn();
  EXPECT_TRUE(machine.seen.empty());
  read_and_turn();
  EXPECT_EQ(machine.seen, (Numbers{5, 6}));
}

TEST_F(ApplierTest, AReadThatEndsDuringARestoreIsNotUsed) {
  begin(6);
  applier().hold();
  log.answer(log.reads[0]);
  applier().restored(snapshot(4).base);
  turn();
  read_and_turn();
  EXPECT_EQ(machine.seen, (Numbers{5, 6}));
}

TEST_F(ApplierTest, EntriesThatWereReadBeforeARestoreAreNotUsed) {
  begin(6);
  log.answer(log.reads[0]);
  applier().hold();
  applier().restored(snapshot(4).base);
  turn();
  read_and_turn();
  EXPECT_EQ(machine.seen, (Numbers{5, 6}));
}

TEST_F(ApplierTest, ASecondCompletionOfAReadIsIgnored) {
  begin(3);
  log.answer(log.reads[0]);
  log.reads[0].done(failure(ErrorCode::io));
  turn();
  log.answer(log.reads[0]);
  commit(4);
  turn();
  read_and_turn();
  EXPECT_TRUE(sink.unreadable.empty());
  EXPECT_EQ(machine.seen, (Numbers{2, 3, 4}));
}

TEST_F(ApplierTest, AReadThatFailsAfterTheStopIsNotReported) {
  begin(3);
  applier().stop();
  log.reads[0].done(failure(ErrorCode::io));
  EXPECT_TRUE(sink.unreadable.empty());
}

TEST_F(ApplierTest, AReadThatFailsAfterTheNodeIsGoneIsNotReported) {
  begin(3);
  owner.reset();
  log.reads[0].done(failure(ErrorCode::io));
  EXPECT_TRUE(sink.unreadable.empty());
}

TEST_F(ApplierTest, EntriesThatWereNotAskedForCountAsUnreadable) {
  begin(3);
  const std::vector<std::vector<Entry>> wrong{
      {}, {entry(3)}, {entry(2), entry(3), entry(4)}, {entry(2, EntryKind::command, 1)}};
  for (const std::vector<Entry>& entries : wrong) {
    log.reads.back().done(entries);
    turn();
  }
  EXPECT_EQ(sink.unreadable, (Numbers{2, 2, 2, 2}));
  EXPECT_TRUE(machine.seen.empty());
}

TEST_F(ApplierTest, EntriesThatWereGivenUpAreNotAppliedFromAnEarlierRead) {
  begin(6);
  log.answer(log.reads[0]);
  applier().give_up_from(Index(4));
  turn();
  read_and_turn();
  EXPECT_EQ(machine.seen, (Numbers{2, 3}));
}

TEST_F(ApplierTest, GivingUpUncommittedEntriesCommitsNothing) {
  begin(1);
  applier().give_up_from(Index(5));
  EXPECT_FALSE(applier().has_more());
}

TEST_F(ApplierTest, GivingUpEntriesEndsTheWaitForThem) {
  begin(1);
  applier().wait_for_data();
  applier().give_up_from(Index(2));
  commit(2);
  EXPECT_TRUE(applier().has_more());
}

TEST_F(ApplierTest, AMachineThatFailsTwiceIsReportedOnce) {
  machine.is_slow = true;
  machine.in("apply", [&] {
    machine.batches[0](failure(ErrorCode::io));
    throw std::runtime_error("again");
  });
  begin(2);
  read_and_turn();
  EXPECT_EQ(sink.failures, std::vector<std::string>{"planned by the test"});
}

TEST_F(ApplierTest, AStopWhileTheBatchIsPreparedKeepsItFromTheMachine) {
  sink.in_context = [&] { applier().stop(); };
  begin(2);
  read_and_turn();
  EXPECT_TRUE(machine.seen.empty());
}

TEST_F(ApplierTest, ACheckSeesTheStateAfterAllEarlierEntries) {
  begin(1, {.last = 1, .applied = 1});
  raise_level();
  append();
  append(EntryKind::check);
  machine.is_slow = true;
  commit(4);
  turn();
  EXPECT_TRUE(sink.checks.empty());
  machine.batches[0](Replies(1));
  turn();
  EXPECT_TRUE(sink.checks == (decltype(sink.checks){{4, 2}}));
}

TEST_F(ApplierTest, AMachineThatIsAheadGetsTheRulesOfItsOwnPosition) {
  start({.last = 1, .applied = 3});
  applier().connect(sink);
  append();
  raise_level();
  append(EntryKind::check);
  commit(2);
  turn();
  commit(4);
  turn();
  EXPECT_TRUE(sink.checks == (decltype(sink.checks){{4, 2}}));
}

TEST_F(ApplierTest, ATurnEndsWhenItsBytesAreUsedUp) {
  options.max_apply_bytes = 1;
  begin(1, {.last = 1, .applied = 1});
  append();
  append();
  commit(3);
  turn();
  EXPECT_EQ(machine.seen, Numbers{2});
}

TEST_F(ApplierTest, BatchesShrinkWhileTheirRepliesAreLarge) {
  struct Talkative final : StateMachine {
    Index applied() override { return Index(1); }
    void apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) override {
      batches.push_back(commands.size());
      done(Replies(commands.size(), Reply(commands.front().index < Index(100) ? 1000 : 1, 'r')));
    }
    Numbers batches;
  } talkative;
  begin(1, {.last = 301, .applied = 1});
  Applier own(log, talkative, {.bytes = 20'000, .entries = 4096}, {Index(1), Index(1), Index(1)});
  own.connect(sink);
  own.extend({Index(2), Index(301)});
  own.run(raft(), owner);
  log.answer(log.reads.back());
  own.run(raft(), owner);
  EXPECT_EQ(talkative.batches, (Numbers{64, 20, 20, 20, 40, 80, 56}));
  EXPECT_EQ(log.reads.size(), 1u) << "one read fills several batches";
}

TEST_F(ApplierTest, TheLimitsCountForAllBatchesOfATurn) {
  options.max_apply_entries = 3;
  begin(1, {.last = 1, .applied = 1});
  for (const EntryKind kind :
       {EntryKind::command, EntryKind::check, EntryKind::command, EntryKind::command, EntryKind::command})
    append(kind);
  commit(6);
  turn();
  EXPECT_EQ(machine.seen, (Numbers{2, 4}));
}

TEST_F(ApplierTest, TheMachineGetsNoEmptyBatch) {
  begin(1, {.last = 1, .applied = 1});
  append(EntryKind::term_start);
  commit(2);
  turn();
  EXPECT_TRUE(machine.batches.empty());
}

TEST_F(ApplierTest, RaftsOwnEntriesTakeNoReplyOfTheCommandsAfterThem) {
  begin(1, {.last = 1, .applied = 1});
  append(EntryKind::term_start);
  append();
  commit(3);
  turn();
  EXPECT_EQ(sink.replied, Numbers{3});
}

TEST_F(ApplierTest, AnEntryThatIsLargerThanTheLimitEndsTheTurn) {
  options.max_apply_bytes = 2;
  begin(1, {.last = 1, .applied = 1});
  for (const std::uint64_t index : {2, 3}) {
    const Entry large = framed({Index(index), Term(2), EntryKind::command, Payload::copy_of(Bytes(3))});
    hear(AppendRequest{raft().log().last(), Index(index), {large}});
  }
  turn();
  EXPECT_EQ(machine.seen, Numbers{2});
}

TEST_F(ApplierTest, AReadWithMoreEntriesThanAreLeftEndsTheTurn) {
  options.max_apply_entries = 4;
  begin(9);
  log.reads.back().done(std::vector{entry(2), entry(3)});
  applier().run(raft(), owner);
  read_and_turn();
  EXPECT_EQ(machine.seen.back(), 7u);
  EXPECT_EQ(log.reads.back().range.first.value(), 4u);
}

}  // namespace
}  // namespace keel::test
