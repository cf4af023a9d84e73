#include "job_test.hpp"

namespace keel::test {
namespace {

class IdentityTest : public JobTest {
 protected:
  Identity& identity() { return jobs().identity; }
  bool admits(const PeerMessage& message) {
    const bool is_admitted = identity().admits(message, nullptr);
    settle();
    return is_admitted;
  }
  void know(std::uint64_t id, std::uint32_t starts = 1) {
    notes.peers[NodeId(id)] = {Incarnation(10 * id), {starts, 1}, {}};
  }
  // As if the sender had met this start.
  PeerMessage knowing(PeerMessage message) {
    const Sender own = jobs().metadata.peers().sender_to(message.from);
    message.sender.peer = own.incarnation;
    message.sender.peer_run = own.run;
    return message;
  }
  // The log names another directory as node 3 than the one that sends.
  void begin_with_other_three(const AtStart& at = {.last = 4}) {
    notes.founding = 5;
    start(at);
    configure([](Configuration& next) {
      next.format_level = format_with_directories;
      next.members[2].directory = Incarnation(31);
    });
  }
  PeerMessage from_three(MessageBody body, std::uint64_t founding = 5, std::uint64_t added = 0) {
    PeerMessage message = protocol(3, std::move(body));
    message.sender.founding = founding;
    message.sender.added = Index(added);
    return message;
  }
};

TEST_F(IdentityTest, RepeatsItsIntroductionAtItsOwnDeadlinesUntilAllMembersKnowIt) {
  know(2);
  know(3);
  start();
  identity().begin_introductions();
  run(identity());
  EXPECT_TRUE(admits(knowing(from(2))));
  EXPECT_TRUE(admits(from(3)));
  std::size_t count = 2;
  for (const Duration pause : {100ms, 200ms, 400ms, 800ms, 1000ms}) {
    ++count;
    EXPECT_TRUE(works_after(identity(), pause, [&] { return sent<Introduction>().size() == count; }));
  }
  EXPECT_TRUE(admits(knowing(from(3))));
  pass(1s);
  run(identity());
  EXPECT_FALSE(identity().next_deadline());
}

TEST_F(IdentityTest, IntroducesNothingBeforeThisStartIsDurable) {
  start();
  holds_writes = true;
  identity().introduce();
  run(identity());
  identity().begin_introductions();
  EXPECT_TRUE(identity().next_deadline() > now());
}

TEST_F(IdentityTest, StaysSilentIfItWasRefusedBeforeThisStartWasDurable) {
  start();
  holds_writes = true;
  identity().introduce();
  PeerMessage refusal = from(2);
  refusal.sender.peer_run = {7, 7};
  EXPECT_FALSE(admits(refusal));
  EXPECT_FALSE(admits(from(9)));
  log.writes.at(0).done({});
  EXPECT_TRUE(jobs().outbox.is_paused());
}

TEST_F(IdentityTest, ANewPeerCountsOnlyWhenItsDirectoryIsDurableHere) {
  start();
  holds_writes = true;
  EXPECT_FALSE(admits(from(2)));
  EXPECT_FALSE(admits(protocol(2, VoteReply{})));
  EXPECT_EQ(identity().peers_met(), 0u);
  log.writes.at(0).done({});
  log.writes.at(0).done({});
  EXPECT_TRUE(admits(protocol(2, VoteReply{})));
  EXPECT_EQ(sent<Introduction>().size(), 1u);
}

TEST_F(IdentityTest, ARestartedPeerCountsAsSoonAsItHasAnswered) {
  know(2);
  start();
  holds_writes = true;
  PeerMessage answer = from(2, Introduction{.confirmed = {1, 1}});
  answer.sender.run = {2, 2};
  EXPECT_FALSE(admits(answer));
  EXPECT_TRUE(admits(answer));
}

TEST_F(IdentityTest, AsksEachStartOfAPeerOncePerHeartbeatInterval) {
  start();
  PeerMessage message = protocol(2, Heartbeat{});
  EXPECT_FALSE(admits(message) || admits(message));
  EXPECT_EQ(sent<Introduction>().size(), 1u);
  message.sender.run = {2, 2};
  EXPECT_FALSE(admits(message));
  pass(100ms);
  EXPECT_FALSE(admits(message));
  EXPECT_EQ(sent<Introduction>().size(), 3u);
}

TEST_F(IdentityTest, AnswersOnlyThoseWhoAsk) {
  know(2);
  start();
  EXPECT_TRUE(admits(from(2)) && admits(from(9)));
  EXPECT_TRUE(sent<Introduction>().empty());
  EXPECT_TRUE(admits(from(2, Introduction{.wants_answer = true})) &&
              admits(from(9, Introduction{.wants_answer = true})));
  EXPECT_EQ(receivers_of<Introduction>(), (Numbers{2, 9}));
}

TEST_F(IdentityTest, AFormerMemberDoesNotHoldBackTheFormatLevel) {
  know(9);
  start();
  EXPECT_TRUE(admits(from(9)));
  EXPECT_EQ(jobs().formats.common(), newest_format);
}

TEST_F(IdentityTest, RejectsAnImpossibleAddition) {
  start();
  PeerMessage message = from(9);
  message.sender.added = Index(std::uint64_t{1} << 63);
  EXPECT_FALSE(admits(message));
}

TEST_F(IdentityTest, InDoubtItTakesHeartbeatsOnlyFromThoseWhoKnowThisStart) {
  know(2);
  begin_with_other_three({.last = 4, .end = LogEnd::torn});
  for (const PeerMessage& heartbeat : {protocol(2, Heartbeat{}), from_three(Heartbeat{}), protocol(9, Heartbeat{})}) {
    EXPECT_FALSE(admits(heartbeat));
    EXPECT_TRUE(admits(knowing(heartbeat)));
  }
  EXPECT_TRUE(admits(protocol(2, VoteRequest{})));
  EXPECT_TRUE(admits(from(2)));
}

TEST_F(IdentityTest, ASuccessorMayLeadButItsRepliesCountForNothing) {
  begin_with_other_three();
  EXPECT_TRUE(admits(from_three(TimeoutNow{}, 5, 9)));
  EXPECT_FALSE(admits(from_three(VoteReply{}, 5, 9)));
  EXPECT_FALSE(admits(from_three(AppendReply{}, 5, 9)));
  EXPECT_FALSE(admits(from_three(HeartbeatReply{}, 5, 9)));
  EXPECT_TRUE(sent<Introduction>().empty());
  PeerMessage question = from(3, Introduction{.wants_answer = true});
  question.sender.added = Index(9);
  EXPECT_TRUE(admits(question));
  EXPECT_EQ(sent<Introduction>().size(), 1u);
}

TEST_F(IdentityTest, AnotherDirectoryIsHeardAsCandidateOnlyWithALongerLogOfThisCluster) {
  begin_with_other_three();
  const VoteRequest longer{.last = {Term(2), Index(9)}};
  EXPECT_FALSE(admits(from_three(VoteRequest{.last = raft().log().last()})));
  EXPECT_FALSE(admits(from_three(longer, 0)));
  EXPECT_TRUE(admits(from_three(longer)));
  jobs().metadata.edit().founding = 0;
  EXPECT_FALSE(admits(from_three(longer, 0)));
  EXPECT_FALSE(admits(from_three(longer, 6)));
  EXPECT_FALSE(admits(from_three(Heartbeat{}, 0)));
  EXPECT_FALSE(admits(from_three(Heartbeat{}, 6)));
}

TEST_F(IdentityTest, AnotherDirectoryIsHeardAsLeaderOnlyInThePresentTerm) {
  begin_with_other_three();
  const PeerMessage old = from_three(Heartbeat{});
  follow(2, 3);
  EXPECT_FALSE(admits(old));
  EXPECT_TRUE(admits(from_three(Heartbeat{})));
}

TEST_F(IdentityTest, OtherMessagesOfAnotherDirectoryAreHeardOnlyIfItIsTheLeader) {
  begin_with_other_three();
  follow(3, 3);
  EXPECT_FALSE(admits(from_three(TimeoutNow{})));
  EXPECT_TRUE(admits(from_three(Heartbeat{})));
  EXPECT_TRUE(admits(from_three(TimeoutNow{})));
  follow(2, 4);
  EXPECT_FALSE(admits(from_three(TimeoutNow{})));
}

TEST_F(IdentityTest, MessagesFromBeforeAPeersRestartRaiseNoAlarmForAWhile) {
  know(2);
  start();
  pass(1min);
  PeerMessage answer = from(2, Introduction{.confirmed = {1, 1}});
  answer.sender.run = {2, 2};
  EXPECT_FALSE(admits(answer));
  EXPECT_FALSE(admits(from(2)));
  EXPECT_EQ(told<PeerRefused>(), 0);
  pass(10s);
  EXPECT_FALSE(admits(from(2)));
  EXPECT_EQ(told<PeerRefused>(), 1);
}

TEST_F(IdentityTest, ANonMemberWithANewDirectoryRaisesNoAlarm) {
  know(9);
  start();
  PeerMessage message = from(9);
  message.sender.incarnation = Incarnation(91);
  EXPECT_FALSE(admits(message));
  EXPECT_EQ(told<PeerRefused>(), 0);
  EXPECT_TRUE(sent<Introduction>().empty());
}

TEST_F(IdentityTest, ReportsABoundedNumberOfRefusedNodesAndEachOnlyNowAndThen) {
  start();
  const auto refuse = [&](std::uint64_t id) {
    PeerMessage message = from(id);
    message.sender.cluster = ClusterId(1);
    EXPECT_FALSE(admits(message));
  };
  for (std::uint64_t id = 10; id <= 10 + Peers::max_peers; ++id)
    refuse(id);
  refuse(10);
  EXPECT_EQ(told<PeerRefused>(), static_cast<int>(Peers::max_peers));
  pass(10s);
  refuse(10);
  EXPECT_EQ(told<PeerRefused>(), static_cast<int>(Peers::max_peers) + 1);
}

TEST_F(IdentityTest, ARefusedNodeThatAsksGetsAnAnswer) {
  start();
  PeerMessage question = from(2, Introduction{.wants_answer = true});
  question.sender.cluster = ClusterId(1);
  EXPECT_FALSE(admits(question));
  EXPECT_EQ(sent<Introduction>().size(), 1u);
}

TEST_F(IdentityTest, AQuestionConfirmsNoStart) {
  start();
  EXPECT_FALSE(admits(from(2, Introduction{.wants_answer = true})));
  EXPECT_EQ(identity().peers_met(), 0u);
}

TEST_F(IdentityTest, ALeaderWithAnotherDirectoryThanTheNamedOneErasesNoMemory) {
  know(3);
  begin_with_other_three();
  EXPECT_TRUE(admits(from_three(Heartbeat{})));
  EXPECT_TRUE(jobs().metadata.notes().peers.contains(NodeId(3)));
}

TEST_F(IdentityTest, AnElectedLeaderWithTheNamedDirectoryStillShowsThatThisIsAnOlderCopy) {
  begin_with_other_three();
  PeerMessage message = knowing(from_three(Heartbeat{}));
  message.sender.incarnation = Incarnation(31);
  ++message.sender.peer_run.count;
  EXPECT_FALSE(admits(message));
  EXPECT_TRUE(jobs().metadata.notes().outdated);
}

}  // namespace
}  // namespace keel::test
