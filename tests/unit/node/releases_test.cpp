// A new release of the user's program does not change what callers were told.
#include "releases.hpp"

#include "node/node_internals.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

TEST_F(Releases, TheSameReleaseRestartsWithoutASnapshot) {
  run(2, Release::first);
  wait(1s);
  expect_everywhere("a");
  EXPECT_EQ(observer(2).count("OptionsWarning"), 0u);
  run_everywhere(Release::first);
  expect_everywhere("a");
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(status(id).snapshot, Index());
}

TEST_F(Releases, ABugFixRollsOutWithKillsAndThePastStays) {
  for (const std::uint64_t id : {1, 2, 3}) {
    run(id, Release::fixed);
    for (int look = 0; look < 800; ++look)
      ASSERT_NE(read(id), "ax");
    expect_everywhere("a");
  }
  EXPECT_EQ(order(2, "x2"), "stored");
  expect_everywhere("ax2");
}

TEST_F(Releases, TwoReplaysDoNotOutvoteTheMemberThatKeptRunning) {
  run(1, Release::forgetful);
  run(2, Release::forgetful);
  wait(10s);
  expect_everywhere("a");
}

TEST_F(Releases, ABadReleaseOnAllNodesServesAndSavesNothing) {
  run_everywhere(Release::typo);
  for (const std::uint64_t id : {1, 2, 3}) {
    node(id).take_snapshot({});
    wait(20s);
    EXPECT_EQ(status(id).readiness, Readiness::results_changed);
    EXPECT_THAT(status(id).not_ready.value_or(Error{}).message, HasSubstr("KEEL_ACCEPT_RESULTS="));
    EXPECT_EQ(read(id), "-");
    EXPECT_EQ(status(id).snapshot, Index());
  }
  run(2, Release::first);
  wait(10s);
  expect_everywhere("a");
}

TEST_F(Releases, AReplayMustArriveAtTheDigestOfTheLastCheck) {
  ASSERT_EQ(verify(1), "equal: agrees agrees agrees");
  run_everywhere(Release::forgetful);
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(status(id).readiness, Readiness::results_changed);
  run_everywhere(Release::first);
  expect_everywhere("a");
}

TEST_F(Releases, TheOperatorAcceptsNewResultsOnOneNodeAndOnce) {
  run_everywhere(Release::fixed);
  ASSERT_FALSE(is_ready(3));
  run(3, Release::fixed, status(3).raft.last);
  wait(10s);
  expect_everywhere("ax");
  run_everywhere(Release::fixed);
  expect_everywhere("ax");
}

TEST_F(Releases, ACanaryServesTheLeadersResultsAndReloadsSeldom) {
  for (const Release bad : {Release::typo, Release::forgetful}) {
    run(3, bad);
    wait(2s);
    for (int count = 0; count < 300; ++count) {
      ASSERT_EQ(order(3, "b"), "stored");
      ASSERT_TRUE(is_ready(3)) << count;
    }
    EXPECT_EQ(leader(), 1u);
    EXPECT_THAT(status(3).release_difference, HasSubstr("runs another release"));
    EXPECT_EQ(status(1).release_difference, "");
    EXPECT_LE(observer(3).count("SnapshotRestored"), 11u);
    EXPECT_EQ(observer(3).count("SnapshotSaved"), 0u);
    EXPECT_LE(node(3).snapshots().size(), 3u);
  }
}

TEST_F(Releases, ACanaryThatIsElectedAfterAPowerCutGivesWay) {
  run(3, Release::forgetful);
  wait(2s);
  ASSERT_EQ(order(1, "b"), "stored");
  crash(1);
  crash(2);
  run(3, Release::forgetful);
  wait(900ms);
  run(2, Release::first);
  wait(5s);
  EXPECT_GE(observer(3).count("TransferStarted"), 1u);
  EXPECT_EQ(leader(), 2u);
  run(1, Release::first);
  wait(2s);
  expect_everywhere("ab");
}

TEST_F(Releases, ACanaryIsRefusedAsTheTargetOfATransfer) {
  run(3, Release::fixed);
  wait(2s);
  const auto ended = std::make_shared<Ended<void>>();
  node(1).transfer_leadership(NodeId(3), record(ended));
  wait(1s);
  EXPECT_EQ(ended->code(), ErrorCode::invalid);
  EXPECT_EQ(leader(), 1u);
}

TEST_F(Releases, TheLeaderWarnsIfEachVoterHasAnotherName) {
  run(2, Release::new_format);
  wait(2s);
  EXPECT_EQ(observer(1).count("OptionsWarning"), 0u);
  run(3, Release::fixed);
  wait(2s);
  EXPECT_EQ(observer(1).count("OptionsWarning"), 1u);
}

TEST_F(Releases, ACanarysPriorityMovesNoLeadership) {
  run(3, Release::fixed);
  wait(2s);
  const Term term = status(1).raft.term;
  node(1).change_members({{.id = NodeId(3), .priority = 200}}, {}, {});
  wait(1min);
  EXPECT_EQ(status(1).raft.term, term);
  run(3, Release::first);
  wait(1min);
  EXPECT_EQ(leader(), 3u);
}

TEST_F(Releases, TheFixForAReleaseThatCannotSaveRollsOut) {
  for (const std::uint64_t id : {1, 2, 3}) {
    run(id, Release::unsaving);
    wait(3s);
  }
  ASSERT_EQ(order(1, "b"), "stored");
  for (const std::uint64_t id : {1, 2, 3}) {
    run(id, Release::first);
    wait(15s);
    ASSERT_TRUE(is_ready(id)) << id;
  }
  expect_everywhere("ab");
}

TEST_F(Releases, AProvisionalStateFetchesTheSnapshotThatItMayNotSave) {
  run(3, Release::fixed);
  wait(2s);
  const std::size_t restores = observer(3).count("SnapshotRestored");
  slow_down(1);
  ASSERT_EQ(order(1, "b"), "stored");
  const auto ended = std::make_shared<Ended<Index>>();
  node(3).take_snapshot(record(ended));
  wait(1s);
  EXPECT_TRUE(ended->ok()) << ended->text();
  EXPECT_EQ(observer(3).count("SnapshotSaved"), 0u);
  EXPECT_EQ(observer(3).count("SnapshotRestored"), restores);
}

TEST_F(Releases, WithinOneReleaseADifferingResultIsOnlyAnAlarm) {
  misname(Release::first);
  run(3, Release::fixed);
  wait(5s);
  EXPECT_EQ(order(3, "x"), "stored");
  EXPECT_THAT(status(3).release_difference, HasSubstr("not deterministic"));
  EXPECT_EQ(status(1).check.value().outcome, CheckOutcome::differ);
  EXPECT_EQ(observer(3).count("SnapshotRestored"), 0u);
  EXPECT_EQ(observer(3).count("OptionsWarning"), 1u);
}

TEST_F(Releases, TheAlarmAsksForNoCheckIfChecksAreOff) {
  auto book = std::make_unique<OrderBook>(Release::fixed);
  const auto adjust = [](NodeOptions& options) {
    options.release = 1u + std::to_underlying(Release::first);
    options.check_interval = {};
  };
  start(3, {.adjust = adjust, .instead = book.get()});
  wait(5s);
  EXPECT_NE(status(3).release_difference, "");
  EXPECT_FALSE(status(1).check);
  crash(3);
}

TEST_F(Releases, ARestartDoesNotSpreadTheLeadersDamage) {
  spoil(1);
  run(2, Release::first);
  wait(5s);
  EXPECT_EQ(verify(2), "differ: differs agrees agrees");
  EXPECT_EQ(read(2), "a");
}

// The name is before the snapshots, and no record follows the last command.
TEST_F(Releases, APowerCutWithinOneReleaseForcesNoEra) {
  for (const std::uint64_t id : {1, 2, 3})
    node(id).take_snapshot({});
  wait(1s);
  node(1).submit(bytes_of("b"), {}, {});
  for (int steps = 0; steps < 1000 && books_of(1) != "ab"; ++steps)
    wait(10us);
  for (const std::uint64_t id : {1, 2, 3})
    crash(id);
  run(2, Release::first);
  run(3, Release::first);
  wait(3s);
  EXPECT_EQ(order(2, "c"), "stored");
  EXPECT_EQ(observer(2).count("OptionsWarning") + observer(3).count("OptionsWarning"), 0u);
}

TEST_F(Releases, MatchingReplaysForceAnEraOnceTheOldReleaseHasHadTimeToStart) {
  crash(1);
  run(2, Release::new_format);
  run(3, Release::new_format);
  wait(8s);
  EXPECT_FALSE(is_ready(2) || is_ready(3));
  wait(4s);
  EXPECT_EQ(order(2, "b"), "stored");
  EXPECT_EQ(observer(leader()).count("OptionsWarning"), 1u);
}

// The first start of the new release saves nothing, and its replies vary with the start.
TEST_F(Releases, APowerCutBeforeAnErasFirstSnapshotNeedsNoOperator) {
  misname(Release::reworded);
  run_everywhere(Release::unsaving);
  wait(5s);
  ASSERT_EQ(order(leader(), "b"), "stored");
  wait(1s);
  run_everywhere(Release::reworded);
  wait(10s);
  expect_everywhere("ab");
}

// Node 1 may be back at any moment, and a rolling update would then stop the last node with the old release.
TEST_F(Releases, ANewLeaderAwaitsASilentVoterThatMayCompleteAMajority) {
  lead(3);
  run(1, Release::forgetful);
  wait(3s);
  crash(1);
  lead(2);
  run(3, Release::forgetful);
  wait(5s);
  EXPECT_FALSE(is_ready(3));
  wait(10s);
  EXPECT_TRUE(is_ready(3));
}

TEST_F(Releases, ALeaderThatAwaitsTheOperatorStays) {
  crash(3);
  run(1, Release::typo);
  run(2, Release::typo);
  wait(15s);
  const Term term = status(1).raft.term;
  for (int look = 0; look < 30; ++look) {
    ASSERT_EQ(status(1).readiness, Readiness::results_changed);
    ASSERT_EQ(status(2).readiness, Readiness::results_changed);
    wait(1s);
  }
  EXPECT_EQ(status(1).raft.term, term);
}

// Node 1 is trusted when it starts, but the forced era has begun from another state.
TEST_F(Releases, AForcedEraReplacesTheStateOfAMemberThatReturns) {
  node(1).take_snapshot({});
  wait(1s);
  crash(1);
  run(2, Release::forgetful);
  run(3, Release::forgetful);
  wait(15s);
  run(1, Release::forgetful);
  wait(5s);
  expect_everywhere("");
}

TEST_F(Releases, AReleaseThatCrashesOnANewCommandIsHeldUntilItIsAccepted) {
  run(3, Release::crashing);
  wait(5s);
  ASSERT_TRUE(is_ready(3)) << "it has crashed only in the replay";
  ASSERT_EQ(order(1, "x"), "refused");
  run(2, Release::crashing);
  wait(5s);
  EXPECT_EQ(status(3).readiness, Readiness::results_changed);
  EXPECT_THAT(order(3, "b"), HasSubstr("changes past results"));
  EXPECT_EQ(leader(), 1u);
  EXPECT_TRUE(NodeInternals::accept_release(node(3)));
  wait(5s);
  EXPECT_NE(leader(), 1u);
  expect_everywhere("a");
}

TEST_F(Releases, TheOptionHoldsADifferingReleaseUntilOneAcceptance) {
  hold_differing_releases();
  run_everywhere(Release::first);
  lead(1);
  EXPECT_FALSE(NodeInternals::accept_release(node(1)));
  run(3, Release::fixed);
  wait(20s);
  EXPECT_THAT(status(3).not_ready.value_or(Error{}).message, HasSubstr("keelctl accept-release"));
  EXPECT_TRUE(NodeInternals::accept_release(node(1)));
  wait(2s);
  ASSERT_TRUE(is_ready(3));
  run(2, Release::fixed);
  wait(5s);
  EXPECT_EQ(order(1, "x2"), "stored");
  wait(1s);
  expect_everywhere("ax2");  // the old release differs now, and is not held
}

TEST_F(Releases, TheOptionIsRefusedForAMachineThatRecordsNothing) {
  const auto adjust = [](NodeOptions& options) { options.hold_differing_release = true; };
  EXPECT_EQ(try_start(3, {.adjust = adjust}).error().code, ErrorCode::invalid);
}

TEST_F(Releases, AFollowersReplyDoesNotWaitForTheNextRecord) {
  for (int count = 0; count < 3; ++count) {
    const auto ended = std::make_shared<Ended<Applied>>();
    node(2).submit(bytes_of("b"), {}, record(ended));
    wait(3ms);
    EXPECT_TRUE(ended->ok()) << count;
  }
}

TEST_F(Releases, AProvisionalStateKeepsComparingWhileThereAreCommands) {
  run(2, Release::forgetful);
  wait(5s);
  ASSERT_EQ(order(1, "b"), "stored");
  wait(5s);
  expect_everywhere("ab");
  const Index last = status(1).raft.last;
  wait(20s);
  EXPECT_EQ(status(1).raft.last, last);
}

TEST_F(Releases, TheDeadLeadersReleaseKeepsTheLead) {
  run(2, Release::forgetful);
  wait(5s);
  run(3, Release::first);
  for (int look = 0; look < 500 && !is_ready(3); ++look)
    wait(10ms);
  const auto ended = std::make_shared<Ended<Applied>>();
  node(1).submit(bytes_of(""), {}, {});  // uses up the comparison
  wait(50ms);
  node(1).submit(bytes_of("b"), {}, record(ended));
  wait(50ms);
  ASSERT_TRUE(ended->ok());
  ASSERT_EQ(read(2), "a");
  crash(1);
  wait(5s);
  run(1, Release::first);
  wait(5s);
  expect_everywhere("ab");
}

}  // namespace
}  // namespace keel::test
