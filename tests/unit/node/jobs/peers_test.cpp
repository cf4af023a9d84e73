#include "job_test.hpp"

namespace keel::test {
namespace {

class PeersTest : public JobTest {
 protected:
  void SetUp() override { start(); }
  Peers& peers() { return jobs().metadata.peers(); }
  void remember(std::uint64_t id, std::uint64_t added = 0) {
    PeerMessage message = from(id);
    message.sender.added = Index(added);
    peers().remember(message, *raft().configurations().current());
  }
  // The configuration in force says this about a member.
  void name(std::uint64_t id, std::uint64_t directory, std::uint64_t added = 0) {
    configure([&](Configuration& next) {
      next.format_level = format_with_directories;
      next.members[id - 1].directory = Incarnation(directory);
      next.members[id - 1].added = Index(added);
    });
  }
  bool knows(std::uint64_t id) { return peers().notes().peers.contains(NodeId(id)); }
  Numbers unrecorded() {
    Numbers ids;
    for (const Records::Directory& each : peers().unrecorded(NodeId(1)))
      ids.push_back(each.member.value());
    return ids;
  }
};

TEST_F(PeersTest, AFullTableForgetsOnlyNodesThatAreNoMembers) {
  remember(2);
  for (std::uint64_t id = 10; id < 9 + Peers::max_peers; ++id)
    remember(id);
  EXPECT_TRUE(knows(10));
  remember(3);
  EXPECT_TRUE(knows(2) && knows(3));
  EXPECT_FALSE(knows(10));
}

TEST_F(PeersTest, AFullHistoryForgetsTheOldestStart) {
  notes.incarnation = Incarnation(1);
  notes.starts = Notes::max_draws;
  for (std::uint32_t count = 1; count <= notes.starts; ++count)
    notes.draws.push_back(count);
  const Peers restarted(genesis->cluster_id(), notes, 5);
  PeerMessage message = from(2);
  message.sender.peer_run = {1, 1};
  EXPECT_TRUE(restarted.judge(message) == Peers::Verdict::cannot_tell);
  message.sender.peer_run = {2, 2};
  EXPECT_TRUE(restarted.judge(message) == Peers::Verdict::unknown);
  message.sender.peer_run = {Notes::max_draws + 2, 2};
  EXPECT_TRUE(restarted.judge(message) == Peers::Verdict::outdates_us);
}

TEST_F(PeersTest, RemembersTheLaterOfTwoAdditions) {
  name(2, 0, 2);
  remember(2, 0);
  EXPECT_FALSE(peers().forget_replaced(*raft().configurations().current()));
  remember(2, 7);
  PeerMessage again = from(2);
  again.sender.added = Index(7);
  EXPECT_FALSE(peers().forget_replaced(again));
}

TEST_F(PeersTest, OnlyALaterAdditionInThisClusterMakesItForgetAPeer) {
  peers().notes().founding = 5;
  remember(2);
  PeerMessage message = from(2);
  message.sender.added = Index(7);
  message.sender.founding = 6;
  EXPECT_FALSE(peers().forget_replaced(message));
  message.sender.founding = 5;
  message.sender.cluster = ClusterId(1);
  EXPECT_FALSE(peers().forget_replaced(message));
  message.sender.cluster = genesis->cluster_id();
  EXPECT_TRUE(peers().forget_replaced(message));
  remember(2);
  name(2, 20);
  EXPECT_FALSE(peers().forget_replaced(message));
}

TEST_F(PeersTest, ASuccessorCountsUntilTheConfigurationNamesItOrNobody) {
  name(2, 21);
  name(3, 31);
  peers().accept_successor(from(2));
  peers().accept_successor(from(3));
  name(2, 22);
  EXPECT_TRUE(peers().is_successor(from(2)));
  EXPECT_EQ(peers().sender_to(NodeId(2)).peer.value(), 20u);
  PeerMessage other = from(2);
  other.sender.incarnation = Incarnation(23);
  EXPECT_FALSE(peers().is_successor(other));
  name(2, 20);
  name(3, 0);
  EXPECT_FALSE(peers().is_successor(from(2)) || peers().is_successor(from(3)));
}

TEST_F(PeersTest, ALeaderKnowsNoSuccessors) {
  name(3, 31);
  peers().accept_successor(from(3));
  win_election();
  EXPECT_FALSE(peers().is_successor(from(3)));
}

TEST_F(PeersTest, TellsANewDirectoryNothingAboutTheOldOnesStarts) {
  remember(2);
  name(2, 21);
  EXPECT_TRUE(peers().sender_to(NodeId(2)).peer_run == keel::Run());
}

TEST_F(PeersTest, ClaimsItsAdditionUnlessAnotherDirectoryIsNamed) {
  name(1, 0, 2);
  EXPECT_EQ(peers().added().value(), 2u);
  name(1, 99, 2);
  EXPECT_EQ(peers().added().value(), 0u);
}

TEST_F(PeersTest, RecordsOnlyDirectoriesThatItHasMetSinceTheirAddition) {
  remember(2);
  remember(3);
  name(1, 99);
  name(3, 31);
  EXPECT_EQ(unrecorded(), Numbers{2});
  peers().follow(
      std::make_shared<const Configuration>(Configuration{.members = {{.id = NodeId(2), .added = Index(7)}}}),
      NodeId(1));
  EXPECT_TRUE(unrecorded().empty());
}

TEST_F(PeersTest, TheOperatorCanHaveOneDirectoryRecordedAnew) {
  name(1, 99);
  name(2, 21);
  name(3, 31);
  Peers forgetful(genesis->cluster_id(), notes, 5, {NodeId(2)});
  const auto& current = raft().configurations().current();
  forgetful.follow(current, NodeId(1));
  forgetful.remember(from(2), *current);
  forgetful.remember(from(3), *current);
  EXPECT_EQ(forgetful.unrecorded(NodeId(1)).size(), 1u);
  name(2, 20);
  forgetful.follow(raft().configurations().current(), NodeId(1));
  EXPECT_TRUE(forgetful.unrecorded(NodeId(1)).empty());
}

TEST_F(PeersTest, KnowingAnotherDirectoryOrStartIsNotKnowingThisNode) {
  const Sender own = peers().sender_to(NodeId(2));
  EXPECT_TRUE(peers().knows_us({{}, {}, {}, own.incarnation, own.run}));
  EXPECT_FALSE(peers().knows_us({{}, {}, {}, Incarnation(99), own.run}));
  EXPECT_FALSE(peers().knows_us({{}, {}, {}, own.incarnation, {}}));
}

TEST_F(PeersTest, NotesWithTooManyPeersOrDigestsAreDamaged) {
  notes.incarnation = Incarnation(1);
  notes.has_level_two = true;
  notes.snapshot_digests.resize(Notes::max_snapshot_digests + 1);
  EXPECT_FALSE(decode_notes(encode(notes)));
  notes.snapshot_digests.clear();
  for (std::uint64_t id = 1; id <= Peers::max_peers; ++id)
    notes.peers[NodeId(id)] = {};
  EXPECT_TRUE(decode_notes(encode(notes)));
  notes.peers[NodeId(9999)] = {};
  EXPECT_FALSE(decode_notes(encode(notes)));
}

TEST_F(PeersTest, TellsTheNamedDirectoryWhichStartItRemembers) {
  remember(2);
  name(2, 20);
  EXPECT_EQ(peers().sender_to(NodeId(2)).peer_run.count, 1u);
}

TEST_F(PeersTest, NotesWithExtraBytesOrWithoutADirectoryAreDamaged) {
  EXPECT_FALSE(decode_notes(encode(notes)));
  notes.incarnation = Incarnation(1);
  Bytes bytes = encode(notes);
  bytes.emplace_back();
  EXPECT_FALSE(decode_notes(bytes));
}

TEST_F(PeersTest, AFollowerKeepsItsSuccessors) {
  name(3, 31);
  peers().accept_successor(from(3));
  jobs().metadata.follow_directories();
  EXPECT_TRUE(peers().is_successor(from(3)));
}

TEST_F(PeersTest, NotesWhosePeersAreOutOfOrderAreDamaged) {
  notes.incarnation = Incarnation(1);
  notes.peers[NodeId(2)] = {};
  const std::size_t with_one = encode(notes).size();
  notes.peers[NodeId(3)] = {};
  Bytes bytes = encode(notes);
  const auto peer_size = static_cast<std::ptrdiff_t>(bytes.size() - with_one);
  std::rotate(bytes.end() - 2 * peer_size, bytes.end() - peer_size, bytes.end());
  EXPECT_FALSE(decode_notes(bytes));
}

}  // namespace
}  // namespace keel::test
