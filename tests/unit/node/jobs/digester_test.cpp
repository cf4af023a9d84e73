#include "job_test.hpp"

namespace keel::test {
namespace {

class DigesterTest : public JobTest {
 protected:
  void begin(std::uint64_t index = 5, bool may_snapshot = true) { digester.begin(Index(index), 2, may_snapshot); }
  void begin_hashing() {
    machine.has_digest = false;
    begin();
  }
  void give_piece(std::size_t number, Result<Bytes> piece) {
    machine.pieces.at(number)(std::move(piece));
    executor.run_ready();
  }
  [[nodiscard]] bool has_no_digest() const { return results == std::vector<DigestAt>{{.index = Index(5)}}; }

  std::vector<DigestAt> results;
  MachineDigester digester{machine, nullptr, executor, [this](const DigestAt& digest) { results.push_back(digest); }};
};

TEST_F(DigesterTest, ASecondCompletionDoesNotEndTheNextDigest) {
  begin();
  machine.digests[0](StateDigest{1, 11});
  machine.digests[0](StateDigest{1, 11});
  begin(6);
  machine.digests[0](StateDigest{1, 11});
  EXPECT_EQ(results.size(), 1u);
  machine.digests[1](StateDigest{1, 12});
  EXPECT_TRUE(results.back() == (DigestAt{Index(6), 1, 12}));
}

TEST_F(DigesterTest, ASecondCompletionInsideTheCallIsIgnored) {
  machine.in("compute_digest", [&] {
    machine.digests[0](StateDigest{1, 11});
    machine.digests[0](StateDigest{1, 12});
  });
  begin();
  EXPECT_TRUE(results == (std::vector<DigestAt>{{Index(5), 1, 11}}));
}

TEST_F(DigesterTest, AnExceptionAfterTheResultChangesNothing) {
  machine.in("compute_digest", [&] {
    machine.digests[0](StateDigest{1, 11});
    throw std::runtime_error("late");
  });
  begin();
  EXPECT_TRUE(results == (std::vector<DigestAt>{{Index(5), 1, 11}}));
}

TEST_F(DigesterTest, AnExceptionGivesNoDigest) {
  machine.throw_in("compute_digest");
  begin();
  EXPECT_TRUE(has_no_digest());
}

TEST_F(DigesterTest, AnErrorInsideTheCallIsNoReasonToHashTheSnapshot) {
  machine.in("compute_digest", [&] { machine.digests[0](failure(ErrorCode::io)); });
  begin();
  EXPECT_TRUE(has_no_digest());
  EXPECT_TRUE(machine.pieces.empty());
}

TEST_F(DigesterTest, UnsupportedAfterTheCallGivesNoDigest) {
  begin();
  machine.digests[0](failure(ErrorCode::unsupported));
  EXPECT_TRUE(has_no_digest());
}

TEST_F(DigesterTest, TheResultForAStateThatWasReplacedIsNotUsed) {
  begin();
  digester.abandon();
  EXPECT_TRUE(digester.is_busy());
  machine.digests[0](StateDigest{1, 11});
  EXPECT_TRUE(has_no_digest());
}

TEST_F(DigesterTest, AMachineCannotClaimTheHashOfASnapshot) {
  begin();
  machine.digests[0](StateDigest{MachineReport::hash_of_snapshot, 11});
  EXPECT_TRUE(has_no_digest());
}

TEST_F(DigesterTest, NoResultFollowsAStop) {
  begin();
  digester.stop();
  machine.digests[0](StateDigest{1, 11});
  EXPECT_TRUE(results.empty());
}

TEST_F(DigesterTest, TakesNoSnapshotWhileAnotherExists) {
  machine.has_digest = false;
  begin(5, false);
  EXPECT_TRUE(has_no_digest());
}

TEST_F(DigesterTest, AMachineWithoutSnapshotsGivesNoDigest) {
  machine.snapshot_error = ErrorCode::unsupported;
  begin_hashing();
  EXPECT_TRUE(has_no_digest());
}

TEST_F(DigesterTest, AStopFromInsideTheMachineEndsTheDigest) {
  for (const char* function : {"compute_digest", "snapshot"}) {
    machine.in(function, [&] { digester.stop(); });
    begin_hashing();
  }
  EXPECT_TRUE(results.empty());
  EXPECT_TRUE(machine.pieces.empty());
}

TEST_F(DigesterTest, ASnapshotThatCannotBeReadGivesNoDigest) {
  begin_hashing();
  give_piece(0, failure(ErrorCode::io));
  EXPECT_TRUE(has_no_digest());
}

TEST_F(DigesterTest, ASourceThatThrowsGivesNoDigest) {
  machine.throw_in("read");
  begin_hashing();
  EXPECT_TRUE(has_no_digest());
}

TEST_F(DigesterTest, AbandoningReleasesTheSnapshotAtOnce) {
  begin_hashing();
  machine.pieces[0](Bytes(3));
  digester.abandon();
  EXPECT_FALSE(digester.holds_snapshot());
  executor.run_ready();
  EXPECT_TRUE(has_no_digest());
  EXPECT_EQ(machine.pieces.size(), 1u);
}

TEST_F(DigesterTest, APieceThatComesAfterTheStopPostsNothing) {
  begin_hashing();
  digester.stop();
  machine.pieces[0](Bytes(3));
  EXPECT_FALSE(executor.run_one());
}

TEST_F(DigesterTest, APieceThatIsDeliveredTwiceIsHashedOnce) {
  begin_hashing();
  give_piece(0, Bytes(3));
  give_piece(1, Bytes());
  begin_hashing();
  give_piece(2, Bytes(3));
  give_piece(2, Bytes(3));
  give_piece(3, Bytes());
  ASSERT_EQ(results.size(), 2u);
  EXPECT_TRUE(results[0] == results[1]);
}

TEST_F(DigesterTest, AStopFromInsideTheMachineGivesNoResultWithoutASnapshotEither) {
  machine.has_digest = false;
  machine.in("compute_digest", [&] { digester.stop(); });
  begin(5, false);
  EXPECT_TRUE(results.empty());
}

}  // namespace
}  // namespace keel::test
