#include "job_test.hpp"

namespace keel::test {
namespace {

class StartTest : public JobTest {
 protected:
  // Leaves a log, and no running jobs.
  void prepare(const AtStart& at, bool has_notes = true) {
    start(at);
    if (has_notes) jobs().notebook.write();
    node.reset();
  }
  Result<std::unique_ptr<Node>> open(bool has_store = true) {
    return Node::start(
        options, {.transport = transport, .log = log, .machine = machine, .snapshots = has_store ? &store : nullptr},
        executor);
  }
  std::string missing() {
    Recovered recovered = log.image.recovered();
    recovered.notes = encode(notes);
    return explain_missing(recovered, log.image.last_position());
  }
};

TEST_F(StartTest, ALogWithEntriesButWithoutNotesIsRefused) {
  prepare({.last = 4}, false);
  EXPECT_TRUE(open().error().code == ErrorCode::corrupt);
}

TEST_F(StartTest, ALogWithAVoteButWithoutNotesIsRefused) {
  prepare({}, false);
  WriteBatch vote;
  vote.hard_state = HardState{Term(2), NodeId(2)};
  log.image.apply(vote);
  EXPECT_TRUE(open().error().code == ErrorCode::corrupt);
}

TEST_F(StartTest, ALostStateNeedsAStoreForTheLeadersSnapshot) {
  prepare({.last = 9, .base = 4});
  EXPECT_TRUE(open(false).error().code == ErrorCode::compacted);
  EXPECT_TRUE(open());
}

TEST_F(StartTest, ALostStateNeedsAnotherMember) {
  prepare({.last = 9, .base = 4, .members = 1});
  EXPECT_TRUE(open().error().code == ErrorCode::compacted);
}

TEST_F(StartTest, EveryCallAfterTheStopIsAnsweredOnce) {
  prepare({.last = 4});
  const std::unique_ptr<Node> stopped = open().value();
  stopped->stop();
  int answers = 0;
  const auto count = [&](const auto& result) { answers += result.error().code == ErrorCode::stopping ? 1 : 100; };
  stopped->submit({}, {}, count);
  stopped->read({}, count);
  stopped->transfer_leadership(nobody, count);
  stopped->change_members({}, {}, count);
  stopped->verify(1s, count);
  stopped->take_snapshot(count);
  stopped->read_snapshot(Index(1), 0, 1, count);
  executor.run_ready();
  EXPECT_EQ(answers, 7);
}

TEST_F(StartTest, ADirectoryThatCannotBeTrustedSaysWhy) {
  prepare({.last = 4});
  notes.incarnation = Incarnation(1);
  notes.has_level_two = true;
  EXPECT_EQ(missing(), "");
  notes.acknowledged = {Term(2), Index(5)};
  EXPECT_TRUE(missing().contains("is lost"));
  notes.joining = true;
  EXPECT_TRUE(missing().contains("joined"));
  notes.differs_at = Index(3);
  EXPECT_TRUE(missing().contains("differ"));
  notes.outdated = true;
  EXPECT_TRUE(missing().contains("older copy"));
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
  notes.pledges.doubt = {LogEnd::torn, Term(2)};
  prepare({.last = 4});
  machine.applied_at_start = Index(7);
  EXPECT_TRUE(open());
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

}  // namespace
}  // namespace keel::test
