#include "job_test.hpp"

namespace keel::test {
namespace {

class CheckerTest : public JobTest {
 protected:
  Checker& checker() { return jobs().checker; }
  // All members have confirmed this node's facts, so no report is due.
  void quiet() {
    run(checker());
    const std::uint64_t number = sent<MachineReport>().back().number;
    for (const std::uint64_t peer : {2, 3})
      checker().handle_report(NodeId(peer), from(peer).sender, {.number = ++reports_sent, .confirmed = number});
    run(checker());
  }
  void begin_leading() {
    options.check_interval = 5s;
    start();
    raise_level();
    lead();
    quiet();
  }
  bool appends() {
    const std::uint64_t before = last();
    run(checker());
    return last() > before;
  }
  void ask_for_check(std::uint64_t after) { report(2, {.wants_check_after = Index(after)}); }

  Answers<StateCheck> caller;
};

TEST_F(CheckerTest, ALeaderAppendsARegularCheckAtItsOwnDeadline) {
  begin_leading();
  EXPECT_TRUE(works_after(checker(), 5s, [&] { return last() == 4; }));
}

TEST_F(CheckerTest, NoRegularCheckFollowsAnotherWithoutAnEntryBetween) {
  begin_leading();
  pass(5s);
  ASSERT_TRUE(appends());
  pass(1min);
  EXPECT_FALSE(appends());
}

TEST_F(CheckerTest, TheNextCheckWaitsForSlowMembersUntilItsOwnDeadline) {
  begin_leading();
  ask_for_check(3);
  ASSERT_TRUE(appends());
  ask_for_check(4);
  pass(6s);
  EXPECT_FALSE(appends());
  EXPECT_TRUE(works_after(checker(), 4s, [&] { return last() == 5; }));
}

TEST_F(CheckerTest, ACheckThatRaftRefusesIsRetriedAtItsOwnDeadline) {
  begin_leading();
  ask_for_check(3);
  ASSERT_TRUE(raft().transfer_leadership(NodeId(3)));
  EXPECT_FALSE(appends());
  raft().expire(Timer::transfer);
  EXPECT_TRUE(works_after(checker(), 100ms, [&] { return last() == 4; }));
}

TEST_F(CheckerTest, ARequestCountsOnlyIfTheLogHasReachedItAndNoLaterCheckExists) {
  begin_leading();
  ask_for_check(9);
  EXPECT_FALSE(appends());
  report(3, {.check = {Index(3), 1, 7}});
  ask_for_check(2);
  EXPECT_FALSE(appends());
  ask_for_check(3);
  EXPECT_TRUE(appends());
}

TEST_F(CheckerTest, NoCheckIsAppendedDuringADigestOrToAFullLog) {
  begin_leading();
  ask_for_check(3);
  jobs().digester.begin(Index(2), 2, true);
  EXPECT_FALSE(appends());
  machine.digests[0](StateDigest{});
  log.space.free_bytes = 0;
  settle();
  EXPECT_FALSE(appends());
}

TEST_F(CheckerTest, ACallerIsAnsweredAtItsOwnDeadline) {
  start();
  raise_level();
  checker().verify(300ms, caller.take());
  quiet();
  EXPECT_TRUE(works_after(checker(), 300ms, [&] { return caller.failed(ErrorCode::timed_out); }));
}

TEST_F(CheckerTest, TheCallerWithTheEarliestDeadlineCountsAlsoDuringTheFounding) {
  options.start = Start::new_cluster;
  start();
  checker().verify(Duration::max(), caller.take());
  checker().verify(300ms, caller.take());
  EXPECT_TRUE(works_after(checker(), 300ms, [&] { return caller.failed(ErrorCode::timed_out); }));
}

TEST_F(CheckerTest, AtItsDeadlineACallerGetsTheDigestsThatHaveArrived) {
  start();
  raise_level();
  checker().verify(300ms, caller.take());
  report(2, {.check = {Index(2), 1, 7}});
  run(checker());
  EXPECT_TRUE(caller.none());
  pass(300ms);
  run(checker());
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(CheckerTest, ABoundedNumberOfCallersWait) {
  start();
  raise_level();
  for (std::size_t i = 0; i <= VerifyCallers::max_callers; ++i)
    checker().verify(1s, caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::overloaded));
}

TEST_F(CheckerTest, ANodeThatHasFailedRefusesCallers) {
  start();
  raise_level();
  fail_node();
  checker().verify(1s, caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::failed));
}

TEST_F(CheckerTest, AReportIsRepeatedAtItsOwnDeadline) {
  start();
  raise_level();
  run(checker());
  EXPECT_TRUE(works_after(checker(), 500ms, [&] { return sent<MachineReport>().size() == 4; }));
}

TEST_F(CheckerTest, RejectsImpossibleReports) {
  start();
  report(2, {.held_at = Index(std::uint64_t{1} << 63)});
  EXPECT_EQ(rejected(RejectReason::malformed), 1u);
}

TEST_F(CheckerTest, TheReplayDigestsOnlyTheCheckThatTheOthersStillHave) {
  start({.last = 9});
  checker().check_state(Index(3), 2);
  report(2, {.check = {Index(7), 1, 7}});
  checker().check_state(Index(5), 2);
  EXPECT_TRUE(machine.digests.empty());
  EXPECT_EQ(jobs().state.restored_at().value(), 5u);
  checker().check_state(Index(7), 2);
  EXPECT_EQ(machine.digests.size(), 1u);
}

TEST_F(CheckerTest, AMemberThatLagsSkipsChecksBeforeTheNewest) {
  start();
  report(2, {.check = {Index(7), 1, 7}});
  checker().check_state(Index(5), 2);
  EXPECT_TRUE(machine.digests.empty());
}

TEST_F(CheckerTest, OnlyAJoiningNodeTakesTheDigestOfANonMember) {
  start();
  report(9, {.check = {Index(7), 1, 7}});
  checker().check_state(Index(5), 2);
  ASSERT_EQ(machine.digests.size(), 1u);
  machine.digests[0](StateDigest{});
  jobs().metadata.edit().joining = true;
  report(9, {.check = {Index(7), 1, 7}});
  checker().check_state(Index(6), 2);
  EXPECT_EQ(machine.digests.size(), 1u);
}

TEST_F(CheckerTest, AnOvertakenReportChangesNoDigest) {
  start();
  raise_level();
  report(2, {});
  checker().handle_report(NodeId(2), from(2).sender, {.number = 0, .facts = {.check = {Index(7), 1, 7}}});
  checker().check_state(Index(5), 2);
  EXPECT_EQ(machine.digests.size(), 1u);
}

TEST_F(CheckerTest, ADigestThatEndsAfterTheNextCheckDoesNotReplaceItInTheReport) {
  start();
  raise_level();
  checker().check_state(Index(5), 2);
  checker().check_state(Index(6), 2);
  ASSERT_EQ(machine.digests.size(), 1u);
  machine.digests[0](StateDigest{1, 7});
  run(checker());
  EXPECT_TRUE(jobs().reports.own().check == (DigestAt{.index = Index(6)}));
}

TEST_F(CheckerTest, AMemberThatDiffersLeavesElectionsToTheOthersWhileItHearsALeader) {
  start();
  commit(1);
  checker().heard_leader();
  run(checker());
  jobs().state.stop_as_different(Index(1));
  run(checker());
  EXPECT_TRUE(raft().next_deadline() < now() + 3s);
  checker().heard_leader();
  run(checker());
  EXPECT_TRUE(raft().next_deadline() >= now() + 3s);
}

TEST_F(CheckerTest, SendsAndAppendsNothingAtLevelOne) {
  options.check_interval = 5s;
  start();
  lead();
  jobs().reports.set_members(genesis->configuration, NodeId(1), false);
  EXPECT_FALSE(checker().next_deadline());
  pass(5s);
  EXPECT_FALSE(appends());
  EXPECT_TRUE(sent<MachineReport>().empty());
}

TEST_F(CheckerTest, AnIntervalOfZeroMeansNoRegularChecks) {
  options.check_interval = {};
  start();
  raise_level();
  lead();
  EXPECT_FALSE(appends());
}

TEST_F(CheckerTest, ANodeThatIsAloneAppendsNoRegularCheck) {
  start({.members = 1});
  raise_level();
  win_election();
  pass(10min);
  EXPECT_FALSE(appends());
}

TEST_F(CheckerTest, TheNextCheckNeedNotWaitOnceAllHaveReported) {
  begin_leading();
  ask_for_check(3);
  ASSERT_TRUE(appends());
  checker().digest_finished({Index(4), 1, 7});
  for (const std::uint64_t peer : {2, 3})
    report(peer, {.check = {Index(4), 1, 7}, .wants_check_after = Index(4)});
  EXPECT_TRUE(appends());
}

TEST_F(CheckerTest, StaysSuspectUntilACheckClearsIt) {
  start();
  raise_level();
  const auto check = [&](std::uint64_t index, const DigestAt& own) {
    checker().digest_finished(own);
    for (const std::uint64_t peer : {2, 3})
      report(peer, {.check = {Index(index), MachineReport::hash_of_snapshot, 7}});
    run(checker());
    return jobs().state.is_suspect();
  };
  EXPECT_TRUE(check(3, {Index(3), MachineReport::hash_of_snapshot, 8}));
  EXPECT_TRUE(check(4, {.index = Index(4)}));
  EXPECT_FALSE(check(5, {Index(5), MachineReport::hash_of_snapshot, 7}));
}

TEST_F(CheckerTest, AFollowerNeedsNoTurnForRegularChecks) {
  start();
  raise_level();
  quiet();
  EXPECT_FALSE(checker().next_deadline());
}

TEST_F(CheckerTest, ANodeThatIsNoMemberHasNoVerdictOfItsOwn) {
  start();
  configure([](Configuration& next) {
    next.format_level = format_with_directories;
    next.members.erase(next.members.begin());
  });
  run(checker());
  for (const std::uint64_t peer : {2, 3})
    report(peer, {.check = {Index(3), 1, 7}});
  run(checker());
  EXPECT_TRUE(checker().latest());
  EXPECT_FALSE(jobs().state.is_suspect());
}

TEST_F(CheckerTest, AnAppendedCheckPostponesTheRegularOneButNeverHastensIt) {
  CheckSchedule schedule(5s, {});
  schedule.appended({}, Instant(2s));
  EXPECT_TRUE(schedule.regular_at() == Instant(7s));
  schedule.finished(Instant(2s), 1s, {});
  schedule.appended({}, Instant(3s));
  EXPECT_TRUE(schedule.regular_at() == Instant(102s));
  EXPECT_FALSE(CheckSchedule(Duration::max(), Instant(1s)).is_due(Instant(1h)));
}

TEST_F(CheckerTest, AMemberThatDiffersDoesNotDelayACampaignThatHasBegun) {
  start();
  commit(1);
  jobs().state.stop_as_different(Index(1));
  checker().heard_leader();
  raft().expire(Timer::election);
  run(checker());
  EXPECT_TRUE(raft().next_deadline() < now() + 3s);
}

TEST_F(CheckerTest, NoCheckIsAppendedAfterTheSendOfAReportHasEndedTheNode) {
  begin_leading();
  ask_for_check(3);
  checker().digest_finished({Index(2), 1, 7});
  transport.in_send = [this] { fail_node(); };
  EXPECT_FALSE(appends());
  EXPECT_FALSE(node->runs());
}

TEST_F(CheckerTest, ARequestThatAFollowerHasHeardIsServedAsSoonAsItLeads) {
  start();
  raise_level();
  ask_for_check(2);
  EXPECT_FALSE(appends());
  lead();
  EXPECT_TRUE(appends());
}

TEST_F(CheckerTest, ALeaderWaitsForNoCheckOfAnEarlierTerm) {
  start();
  raise_level();
  const auto leads_again_and_appends = [&] {
    follow(2, raft().term().value() + 1);
    win_election();
    ask_for_check(last());
    return appends();
  };
  ASSERT_TRUE(leads_again_and_appends());
  EXPECT_TRUE(leads_again_and_appends());
  checker().digest_finished({Index(last()), 1, 7});
  EXPECT_TRUE(leads_again_and_appends());
}

TEST_F(CheckerTest, AnswersTheReportOfANodeThatItDoesNotKnowAsMemberYet) {
  start();
  raise_level();
  quiet();
  checker().handle_report(NodeId(9), from(9).sender, {.number = 1, .wants_answer = true});
  run(checker());
  EXPECT_EQ(receivers_of<MachineReport>().back(), 9u);
}

}  // namespace
}  // namespace keel::test
