#include "job_test.hpp"

namespace keel::test {
namespace {

class ReaderTest : public JobTest {
 protected:
  Reader& reader() { return jobs().reader; }
  void read(ReadLevel level, std::optional<Instant> deadline = {}) {
    reader().read({.level = level, .deadline = deadline}, caller.take());
    settle();
  }
  // The leader answers the newest question.
  void confirm(std::uint64_t index) {
    reader().ask_raft();
    std::uint64_t context = 0;
    for (const Message& message : sent<Message>()) {
      if (const auto* request = std::get_if<ReadIndexRequest>(&message.body)) context = request->context;
    }
    hear(ReadIndexReply{context, true, Index(index)});
    run(reader());
  }
  Numbers answers() {
    Numbers indexes;
    for (const Result<Index>& answer : caller.all)
      indexes.push_back(answer.value_or(Index()).value());
    return indexes;
  }

  Answers<Index> caller;
};

TEST_F(ReaderTest, AMachineThatIsAheadOfTheReplayAnswersWithItsOwnIndex) {
  start({.last = 9, .applied = 8});
  apply(3);
  read(ReadLevel::local);
  read(ReadLevel::linearizable);
  confirm(6);
  read(ReadLevel::bounded);
  EXPECT_EQ(answers(), (Numbers{8, 8, 8}));
}

TEST_F(ReaderTest, AConfirmationOfTheLeaderWaitsNeitherForTheMachineNorForOtherReads) {
  start({.last = 9, .applied = 4});
  apply(4);
  read(ReadLevel::linearizable);
  confirm(6);
  reader().confirm_leadership(Instant::max(), caller.take());
  settle();
  EXPECT_TRUE(caller.none());
  confirm(7);
  EXPECT_EQ(answers(), Numbers{7});
  EXPECT_EQ(reader().waiting(), 1u);
}

TEST_F(ReaderTest, NoReadSeesAStateThatIsBeingRestored) {
  start({.last = 9, .applied = 8, .snapshots = {9}});
  jobs().restorer.install(snapshot(9));
  jobs().restorer.restore_if_due();
  read(ReadLevel::local);
  run(reader());
  EXPECT_TRUE(caller.none());
  machine.restores.at(0).done({});
  run(reader());
  EXPECT_EQ(answers(), Numbers{9});
}

TEST_F(ReaderTest, AReadWithAKnownIndexWaitsForTheMachineAlsoAfterANewOne) {
  start({.last = 9, .applied = 4});
  apply(4);
  read(ReadLevel::linearizable);
  confirm(6);
  read(ReadLevel::linearizable);
  read(ReadLevel::bounded);
  EXPECT_TRUE(caller.none());
  apply(6);
  run(reader());
  EXPECT_EQ(answers(), (Numbers{6, 6}));
}

TEST_F(ReaderTest, OnlyLocalReadsAreServedWhileTheNodeDoesNotApply) {
  options.skip_entry = Index(5);
  start({.last = 9, .applied = 4});
  apply(9);
  read(ReadLevel::linearizable);
  EXPECT_TRUE(caller.failed(ErrorCode::failed));
  read(ReadLevel::local);
  EXPECT_EQ(answers(), (Numbers{0, 4}));
}

TEST_F(ReaderTest, AMachineThatHasFailedServesNotEvenLocalReads) {
  start();
  fail_machine();
  read(ReadLevel::local);
  EXPECT_TRUE(caller.failed(ErrorCode::failed));
}

TEST_F(ReaderTest, AReadEndsAtItsOwnDeadlineAndALateConfirmationIsIgnored) {
  start({.last = 9, .applied = 9});
  commit(9);
  read(ReadLevel::linearizable, now() + 300ms);
  reader().ask_raft();
  EXPECT_TRUE(works_after(reader(), 300ms, [&] { return !caller.none(); }));
  confirm(9);
  EXPECT_TRUE(caller.failed(ErrorCode::timed_out));
}

TEST_F(ReaderTest, AnOvertakenConfirmationDoesNotReplaceANewerOne) {
  Reads reads;
  reads.add(caller.take(), {});
  const ReadId older = reads.start_batch(Instant(1s));
  reads.add(caller.take(), {});
  const ReadId newer = reads.start_batch(Instant(2s));
  reads.confirmed(newer, Index(7));
  reads.confirmed(older, Index(5));
  EXPECT_TRUE(reads.known_since(Instant(2s)) == Index(7));
}

TEST_F(ReaderTest, ARefusalOfReadsThatHaveTimedOutIsIgnored) {
  Reads reads;
  CompletionQueue completions;
  reads.add(caller.take(), Instant(1s));
  const ReadId id = reads.start_batch({});
  reads.expire(Instant(1s), completions);
  reads.refused(id, error_of(ErrorCode::no_leader), completions);
  completions.run_all();
  EXPECT_TRUE(caller.failed(ErrorCode::timed_out));
}

TEST_F(ReaderTest, ABoundedReadUsesOnlyTheNewestConfirmationAndOnlyWhileItIsYoung) {
  Reads reads;
  EXPECT_FALSE(reads.known_since({}));
  for (const std::uint64_t second : {1, 2}) {
    reads.add(caller.take(), {});
    reads.confirmed(reads.start_batch(Instant(std::chrono::seconds(second))), Index(second));
  }
  EXPECT_TRUE(reads.known_since(Instant(2s)) == Index(2));
  EXPECT_FALSE(reads.known_since(Instant(3s)));
}

TEST_F(ReaderTest, AReadThatTimesOutBeforeRaftIsAskedLeavesTheOthers) {
  Reads reads;
  CompletionQueue completions;
  reads.add(caller.take(), Instant(1s));
  reads.add(caller.take(), {});
  reads.expire(Instant(1s), completions);
  EXPECT_TRUE(reads.has_new());
}

TEST_F(ReaderTest, DeadlinesOfAnsweredReadsDoNotPileUpAfterReadsWithoutOne) {
  Reads reads;
  CompletionQueue completions;
  for (int second = 0; second < 400; ++second) {
    const Instant deadline{std::chrono::seconds(second)};
    reads.add_confirmed(Index(1), caller.take(), second >= 100 ? std::optional(deadline) : std::nullopt);
    reads.applied(Index(1), completions);
  }
  EXPECT_TRUE(reads.next_deadline().value_or(Instant::max()) > Instant(300s));
}

TEST_F(ReaderTest, TheEndOfAStallEndsNoRead) {
  start();
  holds_writes = true;
  append();
  pass(5s);
  log.space.free_bytes = 0;
  Message dropped{GroupId(), NodeId(2), NodeId(1), Term(2), AppendRequest{{}, {}, {entry(3)}}};
  ASSERT_FALSE(jobs().space.admits(dropped));
  jobs().state.lose();
  read(ReadLevel::local);
  holds_writes = false;
  settle();
  EXPECT_FALSE(raft().is_stalled());
  EXPECT_TRUE(caller.none());
}

}  // namespace
}  // namespace keel::test
