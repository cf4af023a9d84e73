// Which peers a node accepts. A voter that lost its disk, or runs on an older copy of it, is refused with any
// transport.
#include <gtest/gtest.h>

#include "cluster.hpp"
#include "node/identity/peers.hpp"

namespace keel::test {
namespace {

// Node 2's directory is copied, and node 2 restarts. Nodes 1 and 2 acknowledge a command while node 3 is isolated. Then
// 1 and 2 crash, and node 3 is reconnected.
class AfterACommandOnOneAndTwo : public testing::Test {
 protected:
  void SetUp() override {
    cluster.elect(1);
    saved = cluster.log(2).copy();
    cluster.crash(2);
    cluster.start(2);
    cluster.run();
    cluster.network.isolate(NodeId(3));
    const auto command = cluster.submit(1, "x");
    cluster.run();
    ASSERT_TRUE(command->ok()) << command->text();
    cluster.crash(1);
    cluster.crash(2);
    cluster.network.heal();
  }
  // Whether node 2 or 3 can be elected without node 1.
  bool elects_without_one() {
    for (int round = 0; round < 20; ++round) {
      for (const std::uint64_t id : {2, 3}) {
        cluster.node(id).expire(Timer::election);
        cluster.run();
        if (cluster.node(id).status().raft.ready) return true;
      }
      cluster.executor.advance(500ms);
    }
    return false;
  }
  void expect_the_command_with_one() {
    cluster.start(1);
    cluster.run();
    cluster.executor.advance(2s);
    cluster.elect(1);
    EXPECT_EQ(cluster.machine(3).commands(), std::vector<std::string>{"x"});
  }

  TestCluster cluster{3};
  FakeLog::Contents saved;
};

TEST_F(AfterACommandOnOneAndTwo, ItsOwnDirectoryIsWelcome) {
  cluster.start(2);
  EXPECT_TRUE(elects_without_one());
}

TEST_F(AfterACommandOnOneAndTwo, AnEmptyDirectoryIsRefused) {
  cluster.log(2).bootstrap(cluster.genesis);
  cluster.start(2);
  EXPECT_FALSE(elects_without_one());
  EXPECT_GE(cluster.observer(3).count("PeerRefused 2 wrong_incarnation"), 1u);
  EXPECT_EQ(cluster.observer(2).count("RefusedByPeer 3"), 1u);
  EXPECT_EQ(cluster.node(2).status().state, NodeState::running) << "one peer's memory may be wrong";
  expect_the_command_with_one();
  EXPECT_EQ(cluster.node(2).status().state, NodeState::failed) << "both others refuse it";
}

TEST_F(AfterACommandOnOneAndTwo, AnOlderCopyIsRefused) {
  cluster.log(2).restore(saved);
  cluster.start(2);
  EXPECT_FALSE(elects_without_one());
  EXPECT_EQ(cluster.observer(2).count("RefusedByPeer 3"), 1u);
  EXPECT_EQ(cluster.node(2).status().state, NodeState::failed);
  for (int again = 0; again < 3; ++again) {  // the start count alone would soon exceed the one that the others remember
    cluster.crash(2);
    EXPECT_EQ(cluster.try_start(2).error().code, ErrorCode::wrong_incarnation);
  }
  expect_the_command_with_one();
}

// By then the copy has counted more starts than the original, but with other random numbers.
TEST_F(AfterACommandOnOneAndTwo, AnOlderCopyIsRefusedHoweverOftenItWasStarted) {
  cluster.log(2).restore(saved);
  cluster.network.isolate(NodeId(2));
  for (int alone = 0; alone < 5; ++alone) {
    cluster.start(2);
    cluster.run();
    cluster.crash(2);
  }
  cluster.network.heal();
  cluster.start(2);
  EXPECT_FALSE(elects_without_one());
  EXPECT_EQ(cluster.observer(2).count("RefusedByPeer 3"), 1u);
  EXPECT_EQ(cluster.node(2).status().state, NodeState::failed);
  expect_the_command_with_one();
}

TEST_F(AfterACommandOnOneAndTwo, AForgottenPeerMayComeWithAnEmptyDirectory) {
  cluster.log(2).bootstrap(cluster.genesis);
  cluster.crash(3);
  cluster.servers.at(3).options.forget = {NodeId(2)};
  cluster.start(3);
  cluster.start(2);
  EXPECT_TRUE(elects_without_one()) << "the operator has allowed it";
}

// Happens when an address is wrong or reused, or when nodes were started with different constants.
TEST(Identity, NodesOfAnotherClusterAreNotHeard) {
  TestCluster cluster(3);
  cluster.elect(1);
  const Term term = cluster.node(1).raft().term();
  PeerMessage foreign = cluster.network.as_sent(
      {GroupId(), NodeId(2), NodeId(1), Message{GroupId(), NodeId(2), NodeId(1), term.next(), HeartbeatReply{}}});
  foreign.sender.cluster = ClusterId(4711);
  for (int i = 0; i < 3; ++i)
    cluster.node(1).receive(foreign);
  cluster.run();
  EXPECT_EQ(cluster.node(1).raft().term(), term);
  EXPECT_EQ(cluster.observer(1).count("PeerRefused 2 wrong_cluster"), 1u) << "reported once";
  cluster.node(1).receive({GroupId(), NodeId(2), NodeId(1), foreign.body});
  cluster.run();
  EXPECT_EQ(cluster.node(1).raft().term(), term) << "messages without sender identity are ignored too";
}

std::uint64_t founding_of(TestCluster& cluster, std::uint64_t id) {
  return decode_notes(cluster.log(id).copy().notes)->founding;
}

// An address leads to the wrong cluster, which has the same members at the same addresses. None of these nodes has met
// the others.
TEST(Identity, ClustersWithEqualGenesisRefuseEachOther) {
  TestCluster other(3, [](NodeOptions& options) { options.raft.seed = 78; });
  other.elect(1);
  other.run();
  FakeLog::Contents contents = other.log(3).copy();
  Notes notes = decode_notes(contents.notes).value();
  notes.peers.clear();
  contents.notes = encode(notes);

  TestCluster cluster(3);
  cluster.elect(1);
  for (const std::uint64_t id : {1, 2, 3}) {
    cluster.crash(id);
    if (id != 3) cluster.servers.at(id).options.forget = {NodeId(3)};
  }
  cluster.log(3).restore(contents);
  for (const std::uint64_t id : {1, 2, 3})
    cluster.start(id);
  cluster.elect(1);
  const auto command = cluster.submit(1, "x");
  cluster.executor.advance(3s);
  EXPECT_TRUE(command->ok()) << command->text();
  EXPECT_EQ(cluster.machine(3).commands(), std::vector<std::string>{});
  EXPECT_EQ(cluster.observer(1).count("PeerRefused 3 wrong_cluster"), 1u) << "reported once";
  EXPECT_EQ(cluster.observer(3).count("PeerRefused 1 wrong_cluster"), 1u);
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(cluster.node(id).status().state, NodeState::running) << id;
}

// The first leader's entry is replaced by that of the next one. Only the committed one counts.
TEST(Identity, FoundingIsThatOfTheCommittedEntry) {
  TestCluster cluster(3);
  cluster.network.lose = [](const PeerMessage& m) { return is<AppendRequest>(m); };
  cluster.node(1).expire(Timer::election);
  cluster.run();
  ASSERT_EQ(cluster.node(1).raft().log().last().index, Index(2));
  cluster.crash(1);
  EXPECT_EQ(founding_of(cluster, 1), 0u);
  cluster.network.heal();
  cluster.elect(2);
  cluster.start(1);
  cluster.executor.advance(3s);
  EXPECT_NE(founding_of(cluster, 1), 0u);
  EXPECT_EQ(founding_of(cluster, 1), founding_of(cluster, 2));
  EXPECT_EQ(founding_of(cluster, 1), founding_of(cluster, 3));
}

// As in a directory that was made before there were foundings.
TEST(Identity, ANodeWithoutFoundingIsAccepted) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.crash(3);
  FakeLog::Contents contents = cluster.log(3).copy();
  Notes notes = decode_notes(contents.notes).value();
  notes.founding = 0;
  contents.notes = encode(notes);
  cluster.log(3).restore(contents);
  cluster.start(3);
  cluster.executor.advance(1s);
  cluster.crash(1);
  cluster.elect(3);
  EXPECT_EQ(founding_of(cluster, 3), founding_of(cluster, 2)) << "learned from the log";
}

// Messages that were sent before a restart may arrive after it. They are dropped, but are no sign of an older copy.
TEST(Identity, MessagesOfAnEarlierStartAreLost) {
  TestCluster cluster(3);
  cluster.elect(1);
  PeerMessage late;
  cluster.network.hold = [&](const PeerMessage& m) {
    if (!is<HeartbeatReply>(m) || m.from != NodeId(2)) return false;
    late = m;
    return false;
  };
  cluster.node(1).expire(Timer::heartbeat);
  cluster.run();
  cluster.network.hold = nullptr;
  cluster.crash(2);
  cluster.start(2);
  cluster.run();
  const auto rejected = [&] { return cluster.node(1).status().rejected[std::size_t(RejectReason::stale)]; };
  const std::uint64_t before = rejected();
  cluster.node(1).receive(late);
  cluster.run();
  EXPECT_EQ(rejected(), before + 1);
  EXPECT_EQ(cluster.observer(1).count("PeerRefused"), 0u) << "late messages are normal";
}

// Otherwise a node that crashed immediately would use the same number for its next start.
TEST(Identity, NothingIsSentBeforeTheStartIsOnDisk) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.crash(2);
  cluster.log(2).mode = FakeLog::Mode::manual;
  cluster.start(2);
  cluster.network.log = true;
  const auto sent_by_two = [&] { return std::ranges::count(cluster.network.sent, NodeId(2), &PeerMessage::from); };
  cluster.node(1).expire(Timer::heartbeat);
  cluster.run();
  EXPECT_EQ(sent_by_two(), 0);
  cluster.log(2).finish_all();
  cluster.run();
  EXPECT_GT(sent_by_two(), 0);
}

// A peer's votes and acknowledgements count only when its identity is on disk here.
TEST(Identity, ANewPeerIsHeardOnceItIsOnDisk) {
  TestCluster cluster(3);
  cluster.crash(1);
  cluster.servers.at(1).options.forget = {NodeId(2)};
  cluster.log(1).mode = FakeLog::Mode::manual;
  cluster.start(1);
  const Term term = cluster.node(1).raft().term();
  const auto tell_a_higher_term = [&] {
    cluster.receive(
        1, {GroupId(), NodeId(2), NodeId(1), Message{GroupId(), NodeId(2), NodeId(1), term.next(), HeartbeatReply{}}});
    cluster.run();
  };
  tell_a_higher_term();
  tell_a_higher_term();
  EXPECT_EQ(cluster.node(1).raft().term(), term);
  cluster.log(1).finish_all();  // its own start is on disk: now it asks the peer for its identity
  cluster.run();
  tell_a_higher_term();
  EXPECT_EQ(cluster.node(1).raft().term(), term);
  cluster.log(1).finish_all();
  cluster.run();
  tell_a_higher_term();
  EXPECT_EQ(cluster.node(1).raft().term(), term.next());
}

// A copy of node 2's directory runs elsewhere. Node 3 has just started, and receives messages from the copy first.
// Messages to node 2 reach the original.
TEST(Identity, ACopyThatRunsElsewhereDoesNotShutTheOriginalOut) {
  TestCluster cluster(3);
  cluster.elect(1);
  const Term term = cluster.node(1).raft().term();
  PeerMessage from_copy =
      cluster.network.as_sent({GroupId(), NodeId(2), NodeId(3), Introduction{.wants_answer = true}});
  ++from_copy.sender.run.count;
  ++from_copy.sender.run.drawn;
  cluster.crash(3);
  cluster.start(3);
  for (int i = 0; i < 10; ++i) {
    cluster.node(3).receive(from_copy);
    from_copy.body = Message{GroupId(), NodeId(2), NodeId(3), term.next(), HeartbeatReply{}};
    cluster.executor.advance(100ms);
  }
  EXPECT_EQ(cluster.node(3).raft().term(), term) << "messages from the copy are ignored";
  EXPECT_EQ(cluster.observer(2).count("RefusedByPeer"), 0u);
  cluster.network.isolate(NodeId(1));
  cluster.executor.advance(5s);
  EXPECT_TRUE(cluster.node(2).status().raft.ready || cluster.node(3).status().raft.ready) << "2 and 3 are a majority";
}

TEST(Identity, APeerThatMissedManyStartsIsMetAgain) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.crash(3);
  for (int i = 0; i < 100; ++i) {
    cluster.crash(2);
    cluster.start(2);
    cluster.run();
  }
  cluster.start(3);
  cluster.executor.advance(1s);
  cluster.crash(1);
  cluster.elect(2);
  EXPECT_EQ(cluster.observer(2).count("RefusedByPeer"), 0u);
}

TEST(Identity, ALeaderCountsARestartedFollowerAsSoonAsItHasMetIt) {
  TestCluster cluster(2);
  cluster.elect(1);
  cluster.crash(2);
  const RaftOptions options = cluster.node(1).raft().options();
  cluster.executor.advance(options.election_timeout - (options.heartbeat_interval / 2));
  cluster.start(2);
  cluster.run();
  cluster.executor.advance(options.heartbeat_interval);
  EXPECT_EQ(cluster.observer(1).count("SteppedDown"), 0u);
}

// The notes do not go back to the start that the others remember. This does not prove an older copy, so the directory
// stays usable, and the operator decides.
TEST(Identity, ANodeThatStartedTooOftenUnheardIsLetInByForget) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.crash(2);
  FakeLog::Contents contents = cluster.log(2).copy();
  Notes notes = decode_notes(contents.notes).value();
  notes.starts += Notes::max_draws;
  notes.draws.assign(Notes::max_draws, 7);
  contents.notes = encode(notes);
  cluster.log(2).restore(contents);
  cluster.start(2);
  cluster.executor.advance(2s);
  EXPECT_EQ(cluster.node(2).status().state, NodeState::failed) << "both others refuse it";
  cluster.crash(2);
  for (const std::uint64_t id : {1, 3}) {
    cluster.crash(id);
    cluster.servers.at(id).options.forget = {NodeId(2)};
    cluster.start(id);
  }
  cluster.start(2);
  cluster.executor.advance(2s);
  cluster.elect(2);
}

// Node 2 was asked before its last start, and the answer arrives after it. In the meantime its directory may have been
// replaced by a copy that contains the earlier start, but not the last one.
TEST(Identity, AnAnswerThatConfirmsAnEarlierStartIsNotEnough) {
  TestCluster cluster(3);
  cluster.elect(1);
  const auto known_to_one = [&] { return decode_notes(cluster.log(1).copy().notes)->peers.at(NodeId(2)).run; };
  const keel::Run earlier = known_to_one();
  cluster.crash(2);
  cluster.start(2);
  cluster.run();
  const keel::Run last = known_to_one();
  ASSERT_NE(last, earlier);
  PeerMessage answer = cluster.network.as_sent({GroupId(), NodeId(2), NodeId(1), Introduction{.confirmed = earlier}});
  answer.sender.run = {last.count + 3, 99};
  cluster.node(1).receive(answer);
  cluster.run();
  EXPECT_EQ(known_to_one(), last);
}

// No node can have started that often. A damaged message must not exclude a node permanently.
TEST(Identity, AnImpossibleCountOfStartsIsNotBelieved) {
  TestCluster cluster(3);
  cluster.elect(1);
  const PeerMessage good = cluster.network.as_sent({GroupId(), NodeId(2), NodeId(3), Introduction{}});
  PeerMessage of_sender = good;
  of_sender.sender.run.count = 4'000'000'000;
  PeerMessage of_receiver = good;
  of_receiver.sender.peer_run.count = 4'000'000'000;
  for (const PeerMessage& message : {of_sender, of_receiver})
    cluster.node(3).receive(message);
  cluster.executor.advance(1s);
  EXPECT_EQ(cluster.node(3).status().rejected[std::size_t(RejectReason::malformed)], 2u);
  for (const std::uint64_t id : {2, 3}) {
    EXPECT_EQ(cluster.node(id).status().state, NodeState::running) << id;
    EXPECT_EQ(cluster.observer(id).count("RefusedByPeer"), 0u) << id;
  }
}

// Followers send each other nothing but introductions, so these are repeated.
TEST(Identity, FollowersMeetThoughTheirFirstWordsAreLost) {
  TestCluster cluster(3);
  for (const std::uint64_t id : {1, 2, 3}) {
    cluster.crash(id);
    cluster.log(id).bootstrap(cluster.genesis);
  }
  cluster.network.lose = [](const PeerMessage&) { return true; };
  for (const std::uint64_t id : {1, 2, 3})
    cluster.start(id);
  cluster.run();
  cluster.network.heal();
  cluster.executor.advance(500ms);
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(cluster.node(id).status().peers_met, 2u) << id << " must have met all before the first election";
  cluster.elect(1);
  cluster.network.log = true;
  cluster.executor.advance(10s);
  EXPECT_TRUE(std::ranges::none_of(cluster.network.sent, [](const PeerMessage& m) {
    return std::holds_alternative<Introduction>(m.body);
  })) << "no introductions after all have met";
}

TEST(Identity, ALogWithoutTheNodesNotesIsRefused) {
  TestCluster cluster(1);
  cluster.elect(1);
  cluster.crash(1);
  FakeLog::Contents contents = cluster.log(1).copy();
  contents.notes.clear();
  cluster.log(1).restore(contents);
  const auto started = cluster.try_start(1);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, ErrorCode::corrupt);
}

TEST(Identity, NotesWithoutALogAreALostLog) {
  TestCluster cluster(1);
  cluster.elect(1);
  cluster.crash(1);
  cluster.log(1).restore({{}, {}, cluster.log(1).copy().notes});
  const auto started = cluster.try_start(1);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, ErrorCode::corrupt);
}

// After a restart the node still knows that it lost entries, and does not campaign until it has them again.
TEST(Identity, LostEntriesOutlastARestart) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.submit(1, "x");
  cluster.run();
  cluster.crash(2);
  FakeLog::Contents contents = cluster.log(2).copy();
  contents.entries.pop_back();
  cluster.log(2).restore(contents);
  cluster.network.lose = [](const PeerMessage& m) { return is<AppendRequest>(m) || is<AppendReply>(m); };
  cluster.start(2);
  cluster.run();
  cluster.node(1).expire(Timer::heartbeat);
  cluster.run();
  EXPECT_EQ(cluster.observer(2).count("EntriesLost"), 1u);
  cluster.crash(2);
  cluster.crash(1);
  cluster.start(2);
  cluster.run();
  cluster.executor.advance(3s);
  cluster.node(2).expire(Timer::election);
  cluster.run();
  EXPECT_EQ(cluster.node(2).raft().role(), RoleName::follower);
}

// A member that was removed and added again may have another directory.
TEST(Peers, ForgetsMemberThatWasReplaced) {
  Peers peers(ClusterId(1), {}, 1);
  PeerMessage message{GroupId(), NodeId(2), NodeId(1), Introduction{}, {ClusterId(1), Incarnation(8), {5, 50}, {}, {}}};
  Configuration members{.members = {{.id = NodeId(2), .added = Index(7)}}};
  peers.remember(message, members);
  EXPECT_FALSE(peers.forget_replaced(members));
  message.sender.incarnation = Incarnation(9);
  EXPECT_EQ(peers.judge(message), Peers::Verdict::lost_disk);
  members.members.front().added = Index(12);
  EXPECT_TRUE(peers.forget_replaced(members));
  EXPECT_EQ(peers.judge(message), Peers::Verdict::unknown);
}

// The member's own log may show that before this node's does.
TEST(Peers, ForgetsSenderThatWasReplaced) {
  Peers peers(ClusterId(1), {}, 1);
  PeerMessage message{GroupId(), NodeId(2), NodeId(1), Introduction{}, {ClusterId(1), Incarnation(8), {5, 50}, {}, {}}};
  peers.remember(message, {});
  message.sender.incarnation = Incarnation(9);
  EXPECT_FALSE(peers.forget_replaced(message));
  EXPECT_EQ(peers.judge(message), Peers::Verdict::lost_disk);
  message.sender.added = Index(12);
  message.sender.cluster = ClusterId(2);
  EXPECT_FALSE(peers.forget_replaced(message));
  message.sender.cluster = ClusterId(1);
  EXPECT_TRUE(peers.forget_replaced(message));
  EXPECT_EQ(peers.judge(message), Peers::Verdict::unknown);
  EXPECT_EQ(peers.sender_to(NodeId(2)).peer, Incarnation());
}

TEST(Peers, ForgetThoseThatLeftOnlyAtTheLimit) {
  Peers peers(ClusterId(1), {}, 1);
  PeerMessage message{GroupId(), {}, NodeId(1), Introduction{}, {ClusterId(1), Incarnation(8), {5, 50}, {}, {}}};
  const Configuration members{.members = {{.id = NodeId(3)}, {.id = NodeId(9999)}}};
  for (std::uint64_t id = 2; id < 2 + Peers::max_peers; ++id) {
    message.from = NodeId(id);
    peers.remember(message, members);
  }
  EXPECT_EQ(peers.notes().peers.size(), Peers::max_peers);
  message.from = NodeId(9999);
  peers.remember(message, members);
  EXPECT_EQ(peers.notes().peers.size(), 2u);
  EXPECT_TRUE(decode_notes(encode(peers.notes())));
}

// Two starts may have the same count, since an older copy repeats it.
TEST(Peers, OnlyAHigherCountIsANewStart) {
  Peers peers(ClusterId(1), {}, 1);
  PeerMessage message{GroupId(), NodeId(2), NodeId(1), Introduction{}, {ClusterId(1), Incarnation(8), {5, 50}, {}, {}}};
  EXPECT_EQ(peers.judge(message), Peers::Verdict::unknown);
  peers.remember(message, {});
  const auto verdict_on = [&](keel::Run run) {
    message.sender.run = run;
    return peers.judge(message);
  };
  EXPECT_EQ(verdict_on({5, 50}), Peers::Verdict::known);
  EXPECT_EQ(verdict_on({5, 51}), Peers::Verdict::old_copy);
  EXPECT_EQ(verdict_on({4, 40}), Peers::Verdict::old_copy);
  EXPECT_EQ(verdict_on({6, 60}), Peers::Verdict::new_run);
}

TEST(Notes, KeepTheNumbersOfTheLastStarts) {
  Notes notes;
  for (std::uint64_t start = 1; start <= Notes::max_draws + 2; ++start)
    notes = Peers(ClusterId(1), std::move(notes), start << 32).notes();
  ASSERT_EQ(notes.draws.size(), Notes::max_draws);
  EXPECT_EQ(notes.draws.front(), 3u);
  EXPECT_EQ(notes.draws.back(), notes.starts);
  EXPECT_EQ(decode_notes(encode(notes)).value(), notes);
}

TEST(Notes, AreReadAsTheyWereWritten) {
  Notes notes{Incarnation(7), 12, true, {Term(3), Index(99)}, true, 11, "genesis", {}, {}};
  notes.peers[NodeId(2)] = {Incarnation(8), {4, 5}, Index(0)};
  notes.peers[NodeId(3)] = {Incarnation(9), {6, 7}, Index(70)};
  notes.draws = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12};
  const std::vector<std::byte> bytes = encode(notes);
  EXPECT_EQ(decode_notes(bytes).value(), notes);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_EQ(decode_notes(ByteView(bytes).first(size)).error().code, ErrorCode::corrupt) << size;
  std::vector<std::byte> other = bytes;
  other[0] = std::byte{9};
  EXPECT_EQ(decode_notes(other).error().code, ErrorCode::wrong_version);
}

// Raft follows a leader that is not in its configuration, and such a node need not introduce itself.
TEST(Identity, ANonMemberOfAnotherFoundingIsRefused) {
  TestCluster cluster(3);
  cluster.elect(1);
  const Message heartbeat{{}, NodeId(9), NodeId(2), Term(7), Heartbeat{}};
  PeerMessage message = cluster.network.as_sent({{}, heartbeat.from, heartbeat.to, heartbeat});
  message.sender.founding = founding_of(cluster, 1) + 1;
  cluster.node(2).receive(message, {});
  EXPECT_EQ(cluster.node(2).raft().leader(), NodeId(1));
  message.sender.founding = founding_of(cluster, 1);
  cluster.node(2).receive(message, {});
  EXPECT_EQ(cluster.node(2).raft().leader(), NodeId(9));
}

TEST(Identity, ARefusedMessageDoesNotReplaceAPeer) {
  TestCluster cluster(3);
  cluster.elect(1);
  PeerMessage message = cluster.network.as_sent({{}, NodeId(3), NodeId(2), Introduction{}});
  message.sender.incarnation = Incarnation(5);
  message.sender.added = Index(~std::uint64_t{0});
  cluster.node(2).receive(message, {});
  EXPECT_EQ(cluster.node(2).status().peers_met, 2u) << "an impossible index";
  message.sender.added = Index(5);
  message.sender.founding = founding_of(cluster, 1) + 1;
  cluster.node(2).receive(message, {});
  EXPECT_EQ(cluster.node(2).status().peers_met, 2u) << "another cluster";
}

}  // namespace
}  // namespace keel::test
