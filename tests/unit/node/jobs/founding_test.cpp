#include "job_test.hpp"
#include "node/identity/founding_number.hpp"

namespace keel::test {
namespace {

class FoundingTest : public JobTest {
 protected:
  Founding& founding() { return jobs().founding; }
  bool recalls(std::uint64_t snapshot = 0) {
    founding().recall(Index(snapshot));
    return !log.reads.empty();
  }
  void answer(std::uint64_t number) {
    log.reads.back().done(std::vector{
        framed({founding_index, Term(2), EntryKind::term_start, Payload::with_size(0)}, {.origin_tag = number})});
  }
  std::uint64_t known() { return jobs().metadata.notes().founding; }
};

TEST_F(FoundingTest, LearnsOnlyTheFirstNumber) {
  start();
  founding().learn(0);
  EXPECT_TRUE(log.writes.empty());
  founding().learn(5);
  founding().learn(6);
  EXPECT_EQ(known(), 5u);
}

TEST_F(FoundingTest, ReadsTheNumberIfTheMachineIsPastItsEntry) {
  start({.last = 9, .applied = 2});
  ASSERT_TRUE(recalls());
  answer(5);
  EXPECT_EQ(known(), 5u);
}

TEST_F(FoundingTest, ReadsTheNumberOnlyIfTheMachineOrASnapshotShowsThatItIsCommitted) {
  start({.last = 9, .applied = 1});
  EXPECT_FALSE(recalls());
  EXPECT_TRUE(recalls(2));
}

TEST_F(FoundingTest, DoesNotReadANumberThatItKnows) {
  notes.founding = 5;
  start({.last = 9, .applied = 9});
  EXPECT_FALSE(recalls());
}

TEST_F(FoundingTest, DoesNotReadAnEntryThatWasCompacted) {
  start({.last = 9, .applied = 9, .base = 2});
  EXPECT_FALSE(recalls());
}

TEST_F(FoundingTest, DoesNotReadAnEntryThatTheLogHasLost) {
  start({.last = 1, .applied = 9});
  EXPECT_FALSE(recalls());
}

TEST_F(FoundingTest, AFailedReadChangesNothing) {
  start({.last = 9, .applied = 9});
  ASSERT_TRUE(recalls());
  log.reads.back().done(failure(ErrorCode::io));
  ASSERT_TRUE(recalls());
  log.reads.back().done(std::vector<Entry>());
  EXPECT_EQ(known(), 0u);
  EXPECT_TRUE(node->runs());
}

TEST_F(FoundingTest, AMachineThatIsPastTheEntryWaitsForTheFoundingOnlyWhileItIsRead) {
  options.start = Start::new_cluster;
  start({.last = 9, .applied = 9});
  ASSERT_TRUE(recalls());
  EXPECT_TRUE(founding().is_in_progress()) << "the entry may name a level";
  log.reads.back().done(std::vector<Entry>());
  EXPECT_FALSE(founding().is_in_progress());
}

TEST_F(FoundingTest, RecordsTheLevelOnlyIfItIsNewAndAllMembersReadIt) {
  options.start = Start::new_cluster;
  notes.founding = make_founding(1, 2);
  start();
  EXPECT_EQ(founding().level_to_record(), 2u);
  EXPECT_TRUE(founding().is_in_progress());
  jobs().formats.heard(NodeId(2), 1);
  jobs().formats.heard(NodeId(3), 2);
  EXPECT_FALSE(founding().is_in_progress());
  jobs().formats.heard(NodeId(2), 2);
  raise_level();
  EXPECT_EQ(founding().level_to_record(), 0u);
}

TEST_F(FoundingTest, ALogWithTheLevelNeedsNoFounding) {
  options.start = Start::new_cluster;
  start();
  EXPECT_TRUE(founding().is_in_progress());
  raise_level();
  EXPECT_FALSE(founding().is_in_progress());
}

}  // namespace
}  // namespace keel::test
