#include "job_test.hpp"

namespace keel::test {
namespace {

class SnapshotDigestsTest : public JobTest {
 protected:
  void SetUp() override {
    notes.has_level_two = true;
    start({.last = 20});
  }
  SnapshotDigests& digests() { return jobs().digests; }
  void save(std::uint64_t index, std::uint64_t value = 7) {
    machine.quick = StateDigest{1, value};
    digests().note_own(Index(index));
    if (!jobs().snapshot_set.has(Index(index))) jobs().snapshot_set.add(snapshot(index));
  }
  Numbers noted() {
    Numbers indexes;
    for (const DigestAt& digest : jobs().metadata.notes().snapshot_digests)
      indexes.push_back(digest.index.value());
    return indexes;
  }
};

TEST_F(SnapshotDigestsTest, AFullTableForgetsTheOldestDigest) {
  for (std::uint64_t index = 2; index <= 2 + Notes::max_snapshot_digests; ++index)
    save(index);
  EXPECT_EQ(noted(), (Numbers{3, 4, 5, 6, 7, 8, 9, 10}));
}

TEST_F(SnapshotDigestsTest, ForgetsDigestsOfSnapshotsThatAreGoneOrSavedAgain) {
  save(3);
  save(4);
  jobs().snapshot_set.drop(Index(3));
  save(4, 8);
  EXPECT_EQ(noted(), Numbers{4});
  EXPECT_EQ(digests().newest().value, 8u);
}

TEST_F(SnapshotDigestsTest, WritesNothingForAKnownDigestOrForNone) {
  save(3);
  save(3);
  machine.quick.reset();
  digests().note_own(Index(4));
  EXPECT_EQ(log.writes.size(), 1u);
}

TEST_F(SnapshotDigestsTest, TakesTheSendersDigestOnlyForTheSameSnapshotAndAtLevelTwo) {
  digests().note_received(NodeId(2), Index(5));
  report(2, {.snapshot = {Index(6), 1, 7}});
  digests().note_received(NodeId(2), Index(5));
  jobs().metadata.edit().has_level_two = false;
  digests().note_received(NodeId(2), Index(6));
  EXPECT_TRUE(noted().empty());
  jobs().metadata.edit().has_level_two = true;
  digests().note_received(NodeId(2), Index(6));
  EXPECT_EQ(noted(), Numbers{6});
}

TEST_F(SnapshotDigestsTest, ComparesOnlyDigestsOfTheSameMethod) {
  save(3);
  machine.quick = StateDigest{1, 8};
  EXPECT_FALSE(digests().check_restored(Index(3)));
  EXPECT_TRUE(digests().check_restored(Index(4)));
  machine.quick = StateDigest{2, 8};
  EXPECT_TRUE(digests().check_restored(Index(3)));
}

}  // namespace
}  // namespace keel::test
