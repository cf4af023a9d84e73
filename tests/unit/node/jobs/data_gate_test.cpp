#include "job_test.hpp"

namespace keel::test {
namespace {

class DataGateTest : public JobTest {
 protected:
  DataGate& gate() { return jobs().gate; }
  void begin(std::uint64_t last = 4, std::uint64_t applied = 4) {
    start({.last = last, .applied = applied, .has_gate = true});
  }
  // The leader sends these entries.
  void send(std::uint64_t first, std::uint64_t last, std::uint64_t term = 2) {
    AppendRequest request{{Term(2), Index(first - 1)}, {}, {}};
    for (std::uint64_t index = first; index <= last; ++index)
      request.entries.push_back(entry(index, EntryKind::command, term));
    jobs().inbox.receive_raft_message({GroupId(), NodeId(2), NodeId(1), Term(term), std::move(request)}, nullptr);
    run(gate());
  }
  void end_fetch(std::size_t number, Result<void> result) {
    user_gate.fetches.at(number).done(std::move(result));
    run(gate());
  }
  void check_log() {
    run(gate());
    log.answer(log.reads.back());
    run(gate());
  }
  void await(Answers<void>& caller, Duration timeout = 1min) {
    gate().await_data(entry(last() + 1), nobody, now() + timeout, caller.take());
  }
  Numbers fetched() {
    Numbers indexes;
    for (const auto& each : user_gate.fetches)
      indexes.push_back(each.index.value());
    return indexes;
  }
};

TEST_F(DataGateTest, OnlyCommandsAndTheApplicationsKindsHaveData) {
  begin();
  user_gate.lack(1, 9);
  EXPECT_TRUE(gate().may_apply(entry(5, EntryKind::session)));
  EXPECT_FALSE(gate().must_fetch_for(EntryKind::session, {}));
  EXPECT_FALSE(gate().may_apply(entry(5, EntryKind::application)));
}

TEST_F(DataGateTest, EntriesThatTheLogHasOrHasDroppedNeedNoData) {
  start({.last = 6, .applied = 6, .base = 4, .has_gate = true});
  user_gate.lack(1, 6);
  send(3, 7);
  EXPECT_EQ(last(), 7u);
  EXPECT_TRUE(fetched().empty());
}

TEST_F(DataGateTest, FetchesNothingForARequestThatRaftWillRefuse) {
  begin();
  user_gate.lack(5, 9);
  send(7, 8);
  follow(3, 3);
  send(5, 6);
  EXPECT_TRUE(fetched().empty());
}

TEST_F(DataGateTest, ARequestFromBeforeTheLogsBaseStillWaitsForItsData) {
  start({.last = 6, .applied = 6, .base = 4, .has_gate = true});
  user_gate.lack(8, 8);
  send(3, 8);
  EXPECT_EQ(last(), 7u);
  EXPECT_EQ(fetched(), Numbers{8});
}

TEST_F(DataGateTest, ADeposedLeaderGetsItsAnswerAlthoughRequestsAreHeld) {
  begin();
  user_gate.lack(5, 5);
  send(5, 5, 3);
  Message old{GroupId(), NodeId(3), NodeId(1), Term(2), AppendRequest{{Term(2), Index(6)}, {}, {}}};
  EXPECT_TRUE(gate().pass(old));
}

TEST_F(DataGateTest, LaterRequestsWaitAndFollowWhenTheDataHasArrived) {
  begin();
  user_gate.lack(6, 6);
  send(5, 7);
  send(8, 9);
  send(10, 9);
  EXPECT_EQ(last(), 5u);
  EXPECT_EQ(fetched(), Numbers{6});
  user_gate.have_all();
  end_fetch(0, {});
  EXPECT_EQ(last(), 9u);
}

TEST_F(DataGateTest, DataThatHasComeInAnotherWayReleasesTheRequest) {
  begin();
  user_gate.lack(5, 5);
  send(5, 6);
  user_gate.have_all();
  run(gate());
  EXPECT_EQ(last(), 6u);
}

TEST_F(DataGateTest, DataThatArrivesOutOfOrderReleasesNothingEarly) {
  begin();
  user_gate.lack(5, 6);
  send(5, 6);
  user_gate.lack(5, 5);
  end_fetch(1, {});
  EXPECT_EQ(last(), 4u);
  user_gate.have_all();
  end_fetch(0, {});
  EXPECT_EQ(last(), 6u);
}

TEST_F(DataGateTest, ARequestOfANewLeaderDoesNotWaitForThoseOfTheOldOne) {
  begin();
  user_gate.lack(5, 5);
  send(5, 5);
  Message next{GroupId(), NodeId(3), NodeId(1), Term(3), AppendRequest{{Term(2), Index(5)}, {}, {}}};
  EXPECT_TRUE(gate().pass(next));
}

TEST_F(DataGateTest, FetchesABoundedNumberOfEntriesAtATime) {
  begin();
  user_gate.lack(5, 40);
  send(5, 40);
  EXPECT_EQ(fetched().size(), 16u);
}

TEST_F(DataGateTest, LooksOnlyALittleAhead) {
  begin();
  user_gate.lack(5, 5);
  user_gate.also_lacks = Index(300);
  send(5, 300);
  EXPECT_EQ(fetched(), Numbers{5});
}

TEST_F(DataGateTest, AFetchIsRetriedAtItsOwnDeadlineAndReportedOnce) {
  begin();
  user_gate.lack(5, 5);
  send(5, 5);
  pass(100ms);
  end_fetch(0, failure(ErrorCode::io));
  pass(900ms);
  run(gate());
  ASSERT_TRUE(works_after(gate(), 100ms, [&] { return fetched().size() == 2; }));
  end_fetch(1, failure(ErrorCode::io));
  EXPECT_EQ(told<DataMissing>(), 1);
}

TEST_F(DataGateTest, AGateThatReportsDataTooEarlyIsNotAskedAgainAtOnce) {
  begin();
  user_gate.lack(5, 5);
  send(5, 5);
  end_fetch(0, {});
  EXPECT_EQ(fetched(), Numbers{5});
  EXPECT_EQ(told<DataMissing>(), 1);
}

TEST_F(DataGateTest, ASecondCompletionOfAFetchDoesNotEndTheNextOne) {
  begin();
  user_gate.lack(5, 5);
  send(5, 5);
  end_fetch(0, failure(ErrorCode::io));
  pass(1s);
  run(gate());
  end_fetch(0, failure(ErrorCode::io));
  pass(1s);
  run(gate());
  EXPECT_EQ(fetched().size(), 2u);
}

TEST_F(DataGateTest, AfterManyFailuresTheLeaderMustSendTheEntriesAgain) {
  begin();
  user_gate.lack(5, 5);
  send(5, 5);
  for (std::size_t number = 0; number < 8; ++number) {
    end_fetch(number, failure(ErrorCode::io));
    pass(1s);
    run(gate());
  }
  EXPECT_EQ(fetched().size(), 8u);
  user_gate.have_all();
  run(gate());
  EXPECT_EQ(last(), 4u);
}

TEST_F(DataGateTest, FailuresForAnEntryInTheLogKeepTheHeldRequests) {
  begin(4, 3);
  user_gate.lack(4, 5);
  check_log();
  send(5, 5);
  end_fetch(0, failure(ErrorCode::io));
  for (std::size_t number = 2; number < 9; ++number) {
    pass(1s);
    run(gate());
    end_fetch(number, failure(ErrorCode::io));
  }
  user_gate.have_all();
  run(gate());
  EXPECT_EQ(last(), 5u);
}

TEST_F(DataGateTest, DataOfAnEntryThatWasAppliedOrReplacedIsNotFetchedAgain) {
  begin(6, 4);
  user_gate.lack(5, 6);
  check_log();
  end_fetch(0, failure(ErrorCode::io));
  end_fetch(1, failure(ErrorCode::io));
  user_gate.have_all();
  apply(5);
  send(6, 6, 3);
  EXPECT_FALSE(gate().lacks_data(Index(5)));
  pass(1s);
  run(gate());
  EXPECT_EQ(fetched().size(), 2u);
}

TEST_F(DataGateTest, AnEntryThatComesAgainIsNotFetchedTwiceAtOnceNorBeforeItsRetry) {
  begin();
  user_gate.lack(5, 5);
  EXPECT_FALSE(gate().may_apply(entry(5)));
  send(5, 5);
  follow(3, 3);
  run(gate());
  EXPECT_FALSE(gate().may_apply(entry(5)));
  end_fetch(0, failure(ErrorCode::io));
  EXPECT_EQ(told<DataMissing>(), 1);
  hear(AppendRequest{{Term(2), Index(4)}, {}, {entry(5)}}, 3);
  EXPECT_FALSE(gate().may_apply(entry(5)));
  run(gate());
  EXPECT_EQ(fetched(), Numbers{5});
}

TEST_F(DataGateTest, ChecksOnlyEntriesAfterThoseThatTheMachineHas) {
  start({.last = 9, .applied = 6, .snapshots = {4}, .has_gate = true});
  append();
  run(gate());
  run(gate());
  ASSERT_EQ(log.reads.size(), 1u);
  EXPECT_TRUE(log.reads[0].range == (IndexRange{Index(7), Index(9)}));
}

TEST_F(DataGateTest, ChecksOnlyEntriesAfterTheNewestSnapshot) {
  start({.last = 9, .applied = 2, .snapshots = {4}, .has_gate = true});
  run(gate());
  EXPECT_EQ(log.reads.at(0).range.first.value(), 5u);
}

TEST_F(DataGateTest, ChecksOnlyEntriesThatTheLogStillHas) {
  start({.last = 9, .base = 4, .has_gate = true});
  hear(AppendRequest{{Term(2), Index(7)}, {}, {}});
  raft().lose_from(Index(8));
  run(gate());
  EXPECT_TRUE(log.reads.at(0).range == (IndexRange{Index(5), Index(7)}));
}

TEST_F(DataGateTest, AnEntryThatWasReplacedDuringTheCheckNeedsNoData) {
  begin(6, 4);
  run(gate());
  send(5, 5, 3);
  user_gate.lack(5, 6);
  log.reads.at(0).done(std::vector{entry(5), entry(6)});
  run(gate());
  EXPECT_TRUE(fetched().empty());
}

TEST_F(DataGateTest, TheCheckPausesWhileTooMuchIsMissingAndThenGoesOn) {
  begin(30, 4);
  user_gate.lack(5, 30);
  check_log();
  EXPECT_EQ(fetched().size(), 16u);
  EXPECT_EQ(log.reads.size(), 1u);
  EXPECT_TRUE(user_gate.starts.empty());
  user_gate.lack(6, 30);
  end_fetch(0, {});
  EXPECT_EQ(log.reads.at(1).range.first.value(), 21u);
}

TEST_F(DataGateTest, TheCheckEndsAtAnEntryThatCannotBeRead) {
  begin(9, 4);
  run(gate());
  log.reads.at(0).done(failure(ErrorCode::corrupt));
  run(gate());
  EXPECT_EQ(log.reads.size(), 1u);
  gate().entry_replaced(Index(6));
  gate().entry_replaced(Index(8));
  run(gate());
  EXPECT_EQ(log.reads.at(1).range.first.value(), 6u);
  log.reads[1].done(std::vector<Entry>());
  run(gate());
  EXPECT_EQ(log.reads.size(), 2u);
}

TEST_F(DataGateTest, TheGateLearnsOfTheLogsBeginningOnceAndAfterTheCheck) {
  begin(9, 4);
  run(gate());
  EXPECT_TRUE(user_gate.starts.empty());
  check_log();
  run(gate());
  EXPECT_EQ(user_gate.starts, Numbers{1});
}

TEST_F(DataGateTest, OnlyUncommittedEntriesWithoutDataBlockTheOthers) {
  begin(6, 4);
  user_gate.lack(5, 5);
  check_log();
  EXPECT_TRUE(gate().blocks_followers());
  commit(5);
  EXPECT_FALSE(gate().blocks_followers());
}

TEST_F(DataGateTest, ANodeThatIsAloneBlocksNobody) {
  start({.last = 6, .applied = 4, .members = 1, .has_gate = true});
  user_gate.lack(5, 5);
  check_log();
  EXPECT_FALSE(gate().blocks_followers());
}

TEST_F(DataGateTest, ACommandEndsAtItsOwnDeadlineAndLateDataChangesNothing) {
  begin();
  run(gate());
  Answers<void> caller;
  await(caller, 200ms);
  EXPECT_TRUE(works_after(gate(), 200ms, [&] { return !caller.none(); }));
  end_fetch(0, {});
  EXPECT_TRUE(caller.failed(ErrorCode::no_data));
}

TEST_F(DataGateTest, AFailedFetchEndsTheCommandEvenIfTheDataIsThere) {
  begin();
  Answers<void> caller;
  await(caller);
  end_fetch(0, failure(ErrorCode::io));
  EXPECT_TRUE(caller.failed(ErrorCode::no_data));
}

TEST_F(DataGateTest, ABoundedNumberOfCommandsWaitForData) {
  begin();
  Answers<void> caller;
  for (int i = 0; i <= 1024; ++i)
    await(caller);
  EXPECT_TRUE(caller.failed(ErrorCode::overloaded));
}

TEST_F(DataGateTest, AnnouncesItselfToTheOthersAtItsOwnDeadlineAndWhenAnElectionBegins) {
  begin();
  run(gate());
  EXPECT_EQ(receivers_of<DataPart>(), (Numbers{2, 3}));
  EXPECT_TRUE(works_after(gate(), 500ms, [&] { return sent<DataPart>().size() == 4; }));
  Message vote{GroupId(), NodeId(3), NodeId(1), Term(3), VoteRequest{}};
  EXPECT_TRUE(gate().pass(vote));
  run(gate());
  EXPECT_EQ(sent<DataPart>().size(), 6u);
}

TEST_F(DataGateTest, AnAnnouncementHoldsUntilThePeerRestarts) {
  start();
  gate().observe(from(2, DataPart{.tag = 9, .bytes = {}}));
  EXPECT_TRUE(gate().gated_voter() == nobody);
  gate().observe(from(9, GatedPeers::announcement()));
  gate().observe(from(2, GatedPeers::announcement()));
  PeerMessage later = from(2);
  gate().observe(later);
  EXPECT_TRUE(gate().check_command(EntryKind::command));
  EXPECT_FALSE(gate().check_command(EntryKind::session));
  ++later.sender.run.count;
  gate().observe(later);
  EXPECT_TRUE(gate().gated_voter() == nobody);
}

TEST_F(DataGateTest, AnEmptyRequestIsNotHeld) {
  begin();
  user_gate.lack(5, 5);
  send(5, 5);
  send(6, 5);
  user_gate.have_all();
  run(gate());
  EXPECT_TRUE(node->runs());
  EXPECT_EQ(last(), 5u);
}

TEST_F(DataGateTest, ANodeWithoutAGateTellsPeersThatItHasNoData) {
  start();
  jobs().exchange.handle_request(NodeId(2), {.max_bytes = 1, .name = {}});
  EXPECT_TRUE(sent<DataPart>().at(0).gone);
}

TEST_F(DataGateTest, TheGateLearnsNothingOfTheLogsBeginningWhileItsEntriesAreRead) {
  begin(9, 4);
  check_log();
  gate().entry_replaced(Index(6));
  run(gate());
  EXPECT_EQ(user_gate.starts, Numbers{1});
  EXPECT_EQ(log.reads.size(), 2u);
}

TEST_F(DataGateTest, AFetchInProgressIsRememberedWhileItsEntryIsNotNeeded) {
  begin();
  user_gate.lack(5, 5);
  send(5, 5);
  follow(3, 3);
  run(gate());
  hear(AppendRequest{{Term(2), Index(4)}, {}, {entry(5)}}, 3);
  EXPECT_FALSE(gate().may_apply(entry(5)));
  run(gate());
  EXPECT_EQ(fetched(), Numbers{5});
}

TEST_F(DataGateTest, OrdinaryMessagesCauseNoAnnouncement) {
  begin();
  run(gate());
  send(5, 5);
  EXPECT_EQ(sent<DataPart>().size(), 2u);
}

TEST_F(DataGateTest, ACommandIsToldWhyItsDataDidNotCome) {
  begin();
  user_gate.lack(5, 5);
  Answers<void> caller;
  await(caller);
  end_fetch(0, failure(ErrorCode::io));
  EXPECT_TRUE(caller.all.at(0).error().message.contains("planned by the test"));
}

TEST_F(DataGateTest, TheCheckSkipsEntriesThatWereCompacted) {
  begin(9, 4);
  apply(7);
  raft().compact(raft().base_at(Index(7)));
  run(gate());
  EXPECT_EQ(log.reads.back().range.first.value(), 8u);
}

TEST_F(DataGateTest, AnEmptyRequestInTheMiddleOfHeldEntriesHidesNoneOfThem) {
  begin();
  user_gate.lack(5, 8);
  send(5, 8);
  end_fetch(3, failure(ErrorCode::io));
  pass(1s);
  send(7, 6);
  EXPECT_EQ(fetched(), (Numbers{5, 6, 7, 8, 8}));
}

TEST_F(DataGateTest, NothingIsReleasedAfterTheGateHasEndedTheNode) {
  begin();
  user_gate.lack(5, 5);
  send(5, 6);
  user_gate.have_all();
  user_gate.in_has = [this] { fail_node(); };
  run(gate());
  EXPECT_EQ(last(), 4u);
}

TEST_F(DataGateTest, ATurnAsksOnlyForTheFirstOfTheHeldEntries) {
  begin();
  user_gate.lack(5, 5);
  send(5, 20);
  int questions = 0;
  user_gate.in_has = [&] { ++questions; };
  run(gate());
  EXPECT_EQ(questions, 1);
}

}  // namespace
}  // namespace keel::test
