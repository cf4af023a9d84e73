// Members compare their states, and one that differs from the majority stops serving.
#include "programs.hpp"
#include "runtime/machine/session_machine.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class Checks : public Programs {
 protected:
  bool serves(std::uint64_t id) {
    const auto read = std::make_shared<Ended<Index>>();
    node(id).read({.level = ReadLevel::local}, record(read));
    const bool writes = submit(id, "w")->ok();
    EXPECT_EQ(read->ok(), writes);
    EXPECT_EQ(!status(id).not_ready, writes);
    return writes;
  }
};

TEST_F(Checks, EqualStatesAreFoundEqualThroughAnyMember) {
  for (const auto digest : {Program::Digest::quick, Program::Digest::none}) {
    start_all({.digest = digest});
    ASSERT_TRUE(submit(1, "a")->ok());
    for (const std::uint64_t id : {1, 2, 3})
      EXPECT_EQ(verify(id), "equal: agrees agrees agrees");
  }
}

TEST_F(Checks, AFollowerThatDiffersStopsServingAndKeepsItsVote) {
  start_all();
  machine(3).spoil();
  EXPECT_EQ(verify(2), "differ: agrees agrees differs");
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(observer(id).count("StatesDiffer"), 1u);
  EXPECT_FALSE(serves(3));
  EXPECT_FALSE(status(3).failure);
  EXPECT_EQ(status(1).redundancy.value_or(Redundancy{9, {}}).failures_tolerated, 0u);
  crash(1);
  wait(5s);
  EXPECT_EQ(leader(), 2u);
  EXPECT_TRUE(serves(2));
}

TEST_F(Checks, ALeaderThatDiffersIsOutvotedAndHandsOver) {
  start_all();
  machine(1).spoil();
  EXPECT_EQ(verify(1), "differ: differs agrees agrees");
  wait(1s);
  EXPECT_NE(leader(), 1u);
  EXPECT_FALSE(serves(1));
  EXPECT_TRUE(serves(2));
}

TEST_F(Checks, ADifferenceOutlivesARestartUntilTheMemberIsRebuilt) {
  start_all();
  machine(3).spoil();
  ASSERT_THAT(verify(1), StartsWith("differ"));
  start(3);
  wait(2s);
  EXPECT_FALSE(serves(3));
  EXPECT_EQ(verify(3), "differ: agrees agrees differs");
  join(3);
  EXPECT_TRUE(serves(3));
  EXPECT_EQ(verify(1), "equal: agrees agrees agrees");
}

TEST_F(Checks, AMemberThatDiffersGivesNobodyItsSnapshot) {
  start_all();
  join(4);
  join(5);
  crash(5);
  machine(1).spoil();
  compact(1);
  network().lose = [](const PeerMessage& message) { return is<TimeoutNow>(message); };  // so it goes on leading
  ASSERT_EQ(verify(1), "differ: differs agrees agrees agrees unknown");
  start(5);
  wait(5s);
  EXPECT_EQ(observer(5).count("SnapshotRestored"), 0u);
  const auto read = std::make_shared<Ended<std::vector<std::byte>>>();
  node(1).read_snapshot(status(1).snapshot, 0, 100, record(read));
  network().heal();
  wait(5s);
  EXPECT_EQ(read->code(), ErrorCode::failed);
  EXPECT_EQ(machine(5).text(), "st");
}

TEST_F(Checks, WithoutAMajorityThereIsOnlyAnAlarm) {
  start_all();
  machine(1).spoil("1");
  machine(2).spoil("2");
  EXPECT_EQ(verify(3), "differ: unknown unknown unknown");
  for (const std::uint64_t id : {1, 2, 3}) {
    EXPECT_EQ(observer(id).count("StatesDiffer"), 1u);
    EXPECT_TRUE(serves(id));
  }
}

TEST_F(Checks, LearnersAreJudgedButOutvoteNobody) {
  start_all();
  for (const std::uint64_t id : {4, 5}) {
    join(id);
    node(1).change_members({{.id = NodeId(id), .role = MemberRole::learner}}, {}, {});
    wait(1s);
    machine(id).spoil();
  }
  machine(3).spoil();
  EXPECT_EQ(verify(1), "differ: agrees agrees differs differs differs");
}

TEST_F(Checks, HashesOfSnapshotsRaiseAnAlarmAndStopNobody) {
  start_all({.digest = Program::Digest::none});
  machine(2).spoil();
  EXPECT_EQ(verify(1), "differ: agrees differs agrees");
  EXPECT_EQ(observer(2).count("StatesDiffer"), 1u);
  EXPECT_TRUE(serves(2));
}

TEST_F(Checks, DigestsOfOtherMethodsAreNotCompared) {
  start_all();
  start(3, {.method = 2});
  wait(1s);
  machine(3).spoil();
  EXPECT_EQ(verify(1), "incomplete: agrees agrees unknown");
  EXPECT_TRUE(serves(3));
}

TEST_F(Checks, AMachineWithNeitherDigestNorSnapshotIsUnknown) {
  start_all({.digest = Program::Digest::none, .has_snapshots = false});
  EXPECT_EQ(verify(1), "incomplete: unknown unknown unknown");
}

TEST_F(Checks, DoNotWaitLongForAMemberThatIsDownAndJudgeItWhenItReturns) {
  start_all();
  network().isolate(NodeId(3));
  machine(3).spoil();
  const auto ended = begin_verify(2);
  wait(3s);
  EXPECT_EQ(summary_of(*ended), "incomplete: agrees agrees unknown");
  network().heal();
  wait(10s);
  EXPECT_NE(status(3).differs_at, Index());
}

TEST_F(Checks, ASlowDigestRunsBesideCommandsAndSnapshots) {
  start_all({.digest = Program::Digest::slow});
  const auto ended = begin_verify(1);
  compact(2);
  EXPECT_EQ(ended->times, 0);
  for (const std::uint64_t id : {1, 2, 3})
    machine(id).finish_digest();
  wait(1s);
  EXPECT_EQ(summary_of(*ended), "equal: agrees agrees agrees");
}

TEST_F(Checks, SeeTheStateAtTheirEntryHoweverBatchesAreCut) {
  start_all();
  network().isolate(NodeId(3));
  ASSERT_TRUE(submit(1, "before")->ok());
  const auto ended = begin_verify(1);
  ASSERT_TRUE(submit(1, "after")->ok());
  network().heal();
  wait(1s);
  EXPECT_EQ(summary_of(*ended), "equal: agrees agrees agrees");
}

TEST_F(Checks, ComeAtTheIntervalWhileTheLogGrowsAndThenEverythingIsQuiet) {
  start_all({.adjust = [](NodeOptions& options) { options.check_interval = 10s; }});
  wait(25s);
  EXPECT_EQ(machine(2).digests(), 1);
  network().log = true;
  wait(60s);
  EXPECT_EQ(machine(2).digests(), 1);
  EXPECT_TRUE(std::ranges::none_of(
      network().sent, [](const PeerMessage& sent) { return std::holds_alternative<MachineReport>(sent.body); }));
  machine(2).spoil();
  ASSERT_TRUE(submit(1, "a")->ok());
  wait(11s);
  EXPECT_NE(status(2).differs_at, Index());
  EXPECT_EQ(status(1).check.value_or(StateCheck{}).outcome, CheckOutcome::differ);
}

TEST_F(Checks, UseAtMostAHundredthOfTheTime) {
  start_all({.digest = Program::Digest::slow, .adjust = [](NodeOptions& options) { options.check_interval = 5s; }});
  while (machine(1).digests() == 0)
    wait(100ms);
  wait(1s);
  for (const std::uint64_t id : {1, 2, 3})
    machine(id).finish_digest();
  ASSERT_TRUE(submit(1, "a")->ok());
  wait(95s);
  EXPECT_EQ(machine(1).digests(), 1);
  wait(20s);
  EXPECT_EQ(machine(1).digests(), 2);
}

// Raft refuses entries during a transfer. Trying again at once would never let time pass.
TEST_F(Checks, WaitForATransferOfTheLeadership) {
  start_all();
  network().lose = [](const PeerMessage& message) { return is<TimeoutNow>(message); };
  node(1).transfer_leadership(NodeId(2), {});
  EXPECT_EQ(verify(1), "equal: agrees agrees agrees");
}

TEST_F(Checks, OldOnesAreNotRepeatedAfterARestart) {
  start_all();
  for (int i = 0; i < 5; ++i)
    ASSERT_THAT(verify(1), StartsWith("equal"));
  start(3);
  wait(2s);
  EXPECT_LE(machine(3).digests(), 1);
}

TEST_F(Checks, IncludeTheTableOfSessions) {
  const Program program{.sessions = SessionLimits{}};
  ProgrammedMachine own(program);
  SessionMachine sessions(own);
  start_all(program);
  start(3, {.instead = &sessions});
  wait(1s);
  std::vector<Command> opening{{Index(1), Term(1), EntryKind::session, {}, {}, nullptr}};
  sessions.apply(opening, Index(1), [](const Result<Replies>&) {});
  EXPECT_EQ(verify(1), "differ: agrees agrees differs");
  crash(3);
}

TEST_F(Checks, NeedFormatLevelTwo) {
  start_all({.adjust = read_only_level_one});
  network().log = true;
  start_all({.adjust = [](NodeOptions& options) {
    options.start.reset();  // so that nobody raises the level
    options.check_interval = 1s;
  }});
  const Index last = status(1).raft.last;
  EXPECT_THAT(verify(1), StartsWith("wrong_version"));
  wait(5s);
  EXPECT_EQ(status(1).raft.last, last);
  EXPECT_TRUE(std::ranges::none_of(
      network().sent, [](const PeerMessage& sent) { return std::holds_alternative<MachineReport>(sent.body); }));
}

TEST_F(Checks, EndWithoutALeaderAndWhenTheNodeStops) {
  start_all();
  crash(1);
  crash(2);
  EXPECT_THAT(verify(3), StartsWith("timed_out"));
  const auto ended = begin_verify(3);
  node(3).stop();
  EXPECT_EQ(ended->code(), ErrorCode::stopping);
}

TEST_F(Checks, ALoadThatLosesStateIsNoticedAndTheSnapshotKept) {
  start_all();
  compact(3);
  start(3, {.forgets_in_load = true});
  wait(2s);
  EXPECT_THAT(status(3).failure.value_or(Error{}).message, HasSubstr("does not save or load all of it"));
  start(3);
  wait(2s);
  EXPECT_TRUE(serves(3));
}

TEST_F(Checks, AReceivedSnapshotIsCheckedAgainstTheSendersDigest) {
  start_all();
  compact(1);
  join(4, {.forgets_in_load = true});
  EXPECT_THAT(status(4).failure.value_or(Error{}).message, HasSubstr("does not save or load all of it"));
}

TEST_F(Checks, AMemberThatDiffersCampaignsWhenOnlyItsLogCanWin) {
  start_all();
  machine(2).spoil();
  ASSERT_EQ(verify(1), "differ: agrees differs agrees");
  crash(3);
  ASSERT_TRUE(submit(1, "a")->ok());
  crash(1);
  start(3);
  wait(10s);
  EXPECT_EQ(leader(), 3u);
  EXPECT_EQ(machine(3).text(), "a");
}

TEST_F(Checks, ADifferenceIsNotReportedForChecksThatTheMemberPassed) {
  start_all();
  for (int i = 0; i < 3; ++i)
    ASSERT_THAT(verify(1), StartsWith("equal"));
  machine(2).spoil();
  ASSERT_THAT(verify(1), StartsWith("differ"));
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(observer(id).count("StatesDiffer"), 1u);
}

TEST_F(Checks, LeadershipIsNotTransferredToAMemberThatHasStopped) {
  start_all();
  machine(2).spoil();
  ASSERT_THAT(verify(1), StartsWith("differ"));
  const Term term = status(1).raft.term;
  const auto ended = std::make_shared<Ended<void>>();
  node(1).transfer_leadership(NodeId(2), record(ended));
  wait(100ms);
  EXPECT_EQ(ended->code(), ErrorCode::invalid);
  node(1).transfer_leadership(nobody, {});
  wait(100ms);
  EXPECT_EQ(leader(), 3u);
  EXPECT_EQ(status(3).raft.term, term.next());
}

TEST_F(Checks, ALeaderThatRaisesAnAlarmHandsOverBeforeItsStateSpreads) {
  const Program program{.digest = Program::Digest::none};
  start_all(program);
  machine(1).spoil();
  ASSERT_EQ(verify(1), "differ: differs agrees agrees");
  wait(1s);
  ASSERT_NE(leader(), 1u);
  EXPECT_TRUE(serves(1));
  compact(1);
  compact(leader());
  join(4, program);
  EXPECT_EQ(machine(4).text(), machine(2).text());
}

}  // namespace
}  // namespace keel::test
