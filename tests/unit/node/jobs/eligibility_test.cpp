#include "job_test.hpp"

namespace keel::test {
namespace {

class EligibilityTest : public JobTest {
 protected:
  Eligibility& eligibility() { return jobs().eligibility; }
  void begin(const AtStart& at = {.last = 4}) {
    notes.incarnation = Incarnation(10);
    start(at);
    eligibility().start();
  }
  void refuse(std::uint64_t peer, Peers::Verdict verdict = Peers::Verdict::refuses_us) {
    eligibility().refused_by(verdict, from(peer));
    settle();
  }
  void refuse_as_leader(std::uint64_t peer, Peers::Verdict verdict = Peers::Verdict::refuses_us) {
    eligibility().refused_by(verdict, protocol(peer, Heartbeat{.commit = Index(99)}));
    settle();
  }
  void record_self(std::uint64_t directory, std::uint64_t added = 0) {
    configure([&](Configuration& next) {
      next.format_level = format_with_directories;
      next.members[0].directory = Incarnation(directory);
      next.members[0].added = Index(added);
    });
  }
  void meet_other_founding(std::uint64_t remembered) {
    PeerMessage message = protocol(2, Heartbeat{});
    message.sender.peer = Incarnation(remembered);
    eligibility().yield_to_earlier_cluster(message);
  }
  bool is_joining() { return jobs().metadata.notes().joining; }
};

TEST_F(EligibilityTest, ANodeWithDataDoesNotWaitToBeAdded) {
  options.start = Start::existing;
  begin();
  EXPECT_FALSE(is_joining());
}

TEST_F(EligibilityTest, ANodeThatHasLostItsEntriesIsAMemberStill) {
  options.start = Start::existing;
  begin({.acknowledged = {Term(2), Index(9)}});
  EXPECT_FALSE(is_joining());
}

TEST_F(EligibilityTest, ANodeInDoubtIsAMemberStill) {
  options.start = Start::existing;
  begin({.end = LogEnd::torn});
  EXPECT_FALSE(is_joining());
}

TEST_F(EligibilityTest, OnlyAnAutomaticStartListensFirstAndForASecondAtLeast) {
  options.raft.election_timeout = 30ms;
  options.raft.heartbeat_interval = 10ms;
  options.start = Start::join_or_found;
  begin({});
  EXPECT_TRUE(raft().next_deadline() >= now() + 1s);
}

TEST_F(EligibilityTest, ANodeThatTheLogNamesFailsOnlyAtTheWordOfALeader) {
  begin();
  record_self(10);
  refuse(2);
  refuse(3);
  EXPECT_TRUE(node->runs());
  refuse_as_leader(2);
  EXPECT_FALSE(node->runs());
}

TEST_F(EligibilityTest, ANodeThatHasJustJoinedIsNotReplacedByALeaderThatLags) {
  notes.joining = true;
  begin();
  run(eligibility());
  record_self(10);
  refuse_as_leader(2);
  EXPECT_TRUE(node->runs());
}

// The replica has caught up and restarted, and the voters still expect the one that it replaces.
TEST_F(EligibilityTest, AReplicaThatItsHostRebuildsOutlastsTheRefusalOfAllVoters) {
  options.internal.outlasts_refusals = true;
  options.internal.asks_to_join = true;
  begin();
  ASSERT_FALSE(is_joining());
  refuse(2);
  refuse(3);
  EXPECT_EQ(told<RefusedByPeer>(), 2);
  EXPECT_TRUE(node->runs());
}

TEST_F(EligibilityTest, BeingNamedInTheLogDoesNotExcuseAnOlderCopy) {
  begin();
  record_self(10);
  refuse(2, Peers::Verdict::outdates_us);
  EXPECT_FALSE(node->runs());
  EXPECT_TRUE(jobs().metadata.notes().outdated);
}

TEST_F(EligibilityTest, ANonMemberShowsAnOlderCopyOnlyIfItLeads) {
  begin();
  refuse(9, Peers::Verdict::outdates_us);
  refuse_as_leader(9);
  EXPECT_EQ(told<RefusedByPeer>(), 0);
  refuse_as_leader(9, Peers::Verdict::outdates_us);
  EXPECT_FALSE(node->runs());
}

TEST_F(EligibilityTest, AnybodyCanShowASoleVoterThatItIsAnOlderCopy) {
  begin({.last = 4, .members = 1});
  refuse_as_leader(9);
  EXPECT_TRUE(node->runs());
  refuse(9, Peers::Verdict::outdates_us);
  EXPECT_FALSE(node->runs());
}

TEST_F(EligibilityTest, ANewSoleVoterFoundsNothingIfALeaderKnowsItsId) {
  begin({.members = 1});
  refuse_as_leader(9, Peers::Verdict::cannot_tell);
  EXPECT_TRUE(node->runs());
  refuse_as_leader(9);
  EXPECT_FALSE(node->runs());
  EXPECT_TRUE(is_joining());
}

TEST_F(EligibilityTest, ANewNodeThatALeaderRefusesWaitsAndSaysSoOnce) {
  options.start = Start::new_cluster;
  begin({});
  refuse_as_leader(2);
  refuse_as_leader(2);
  EXPECT_TRUE(node->runs());
  EXPECT_EQ(log.writes.size(), 1u);
}

TEST_F(EligibilityTest, ANodeWithDataFailsWhenTheRestIsNoMajority) {
  options.start = Start::join_or_found;
  begin();
  refuse(2);
  eligibility().accepted_by(NodeId(2));
  refuse(3);
  EXPECT_TRUE(node->runs());
  EXPECT_FALSE(is_joining());
  refuse(2);
  EXPECT_FALSE(node->runs());
}

TEST_F(EligibilityTest, ANodeThatWasAddedWaitsUntilTheOthersHearOfIt) {
  begin();
  record_self(0, 5);
  refuse(2);
  refuse(3);
  EXPECT_TRUE(node->runs());
}

TEST_F(EligibilityTest, ANodeThatAsksToJoinOutlastsAllRefusals) {
  notes.joining = true;
  begin();
  refuse(2, Peers::Verdict::cannot_tell);
  refuse(3, Peers::Verdict::cannot_tell);
  EXPECT_TRUE(node->runs());
}

TEST_F(EligibilityTest, RemembersABoundedNumberOfNodesThatRefuseIt) {
  options.start = Start::join_or_found;
  begin({});
  for (std::uint64_t id = 10; id <= 10 + Peers::max_peers; ++id)
    refuse(id);
  EXPECT_EQ(told<RefusedByPeer>(), static_cast<int>(Peers::max_peers));
}

TEST_F(EligibilityTest, YieldsOnlyAsAFounderWhoseIdHadAnotherDirectory) {
  begin();
  meet_other_founding(10);
  record_self(0, 5);
  meet_other_founding(11);
  configure([](Configuration& next) { next.members.erase(next.members.begin()); });
  meet_other_founding(11);
  EXPECT_FALSE(eligibility().is_failing());
}

TEST_F(EligibilityTest, ALongerPromiseIsMadeOnlyWhenItsRecordIsDurable) {
  begin();
  raft().limit_promises({});
  configure([](Configuration& next) { next.settings.lease = 2s; });
  holds_writes = true;
  run(eligibility());
  EXPECT_TRUE(raft().promise_limit() == 0s);
  holds_writes = false;
  settle();
  EXPECT_TRUE(raft().promise_limit() == 2s);
}

TEST_F(EligibilityTest, AnEarlierWriteOfTheNotesDoesNotRaiseTheLimitOfPromisesAgain) {
  notes.recovery_state = {.doubt = {LogEnd::torn, Term(1)}, .longest_promise = 2s};
  begin();
  raft().limit_promises(2s);
  configure([](Configuration& next) { next.settings.lease = 2s; });
  holds_writes = true;
  run(eligibility());  // the doubt is over
  configure([](Configuration& next) { next.settings.lease = 0s; });
  run(eligibility());
  log.writes.at(writes_done).done({});
  EXPECT_TRUE(raft().promise_limit() == 0s);
}

TEST_F(EligibilityTest, ARestartDoesNotBeginAJoinAgain) {
  options.start = Start::existing;
  notes.joining = true;
  notes.acknowledged = {Term(1), Index(1)};
  begin({});
  EXPECT_TRUE(jobs().metadata.notes().acknowledged == notes.acknowledged);
}

TEST_F(EligibilityTest, AnAutomaticStartListensLongerThanAnElectionTakes) {
  options.start = Start::join_or_found;
  begin({});
  EXPECT_TRUE(raft().next_deadline() >= now() + 2500ms);
}

TEST_F(EligibilityTest, AStartAsNewDoesNotListenFirst) {
  options.start = Start::new_cluster;
  begin({});
  EXPECT_TRUE(raft().next_deadline() < now() + 2s);
}

TEST_F(EligibilityTest, ANodeThatBeginsToWaitAndAsksToJoinIsNotTakenForReplaced) {
  options.start = Start::join_or_found;
  options.internal.asks_to_join = true;
  begin({});
  refuse_as_leader(2);
  refuse_as_leader(2);
  EXPECT_TRUE(is_joining());
  EXPECT_TRUE(node->runs());
}

TEST_F(EligibilityTest, ANodeThatWaitsWithoutAskingToJoinFailsWhenAMajorityRefusesIt) {
  options.start = Start::existing;
  begin({});
  refuse(2);
  EXPECT_TRUE(node->runs());
  refuse(3);
  EXPECT_FALSE(node->runs());
}

}  // namespace
}  // namespace keel::test
