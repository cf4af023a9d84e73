#include "cluster.hpp"

namespace keel::test {
namespace {

constexpr MemberRole voter = MemberRole::voter;
constexpr MemberRole gone = MemberRole::none;

MemberChange member(std::uint64_t id, MemberRole role) {
  return {.id = NodeId(id), .role = role, .address = "10.0.0." + std::to_string(id) + ":7100"};
}

std::vector<std::uint64_t> voters(const TestCluster& cluster, std::uint64_t id) {
  std::vector<std::uint64_t> ids;
  for (const NodeId each : cluster.servers.at(id).node->raft().cluster().incoming())
    ids.push_back(each.value());
  return ids;
}
bool is_connected(TestCluster& cluster, std::uint64_t from, std::uint64_t to) {
  const auto& known = cluster.transport(from).known;
  return std::ranges::find(known, NodeId(to), &Member::id) != known.end();
}

// One call adds a voter: as a learner, and promoted when it has the log.
TEST(MembersChange, AddsVoterThatCatchesUp) {
  TestCluster cluster(1);
  cluster.elect(1);
  for (int i = 0; i < 20; ++i)
    cluster.submit(1, "x");
  cluster.join(2);
  EXPECT_FALSE(cluster.node(2).status().is_member);
  EXPECT_EQ(cluster.observer(2).count("RepairStarted"), 0u) << "it has lost nothing";
  const auto added = cluster.change(1, {member(2, voter)});
  cluster.executor.advance(2s);
  ASSERT_TRUE(added->ok()) << added->text();
  EXPECT_EQ(*added->result, cluster.node(1).status().members_index);
  EXPECT_EQ(voters(cluster, 2), (std::vector<std::uint64_t>{1, 2}));
  EXPECT_TRUE(cluster.node(2).status().is_member);
  EXPECT_EQ(cluster.machine(2).seen.size(), 20u);

  cluster.crash(2);
  cluster.start(2);
  cluster.run();
  EXPECT_FALSE(cluster.node(2).raft().lacks_entries());
  const auto handed = cluster.transfer(1, 2);
  cluster.executor.advance(1s);
  EXPECT_TRUE(handed->ok()) << handed->text();
}

// scenario: M-02
TEST(MembersChange, GivesUpOnVoterThatDoesNotCatchUp) {
  TestCluster cluster(1);
  cluster.elect(1);
  const auto added = cluster.change(1, {member(2, voter)}, {.timeout = 5s});
  cluster.executor.advance(4s);
  EXPECT_EQ(added->times, 0);
  EXPECT_NE(cluster.node(1).raft().configurations().current()->find(NodeId(2)), nullptr);
  EXPECT_EQ(cluster.change(1, {member(3, voter)})->code(), std::nullopt);
  cluster.executor.advance(2s);
  EXPECT_EQ(added->code(), ErrorCode::timed_out);
  EXPECT_EQ(cluster.node(1).raft().configurations().current()->members.size(), 1u) << "it leaves no trace";
  cluster.join(2);
  const auto again = cluster.change(1, {member(2, voter)});
  cluster.executor.advance(2s);
  EXPECT_TRUE(again->ok()) << again->text();
}

TEST(MembersChange, IsRefusedDuringAnother) {
  TestCluster cluster(3);
  cluster.elect(1);
  const auto elsewhere = cluster.change(2, {removal(3)});
  const auto first = cluster.change(1, {removal(3)});
  const auto second = cluster.change(1, {removal(2)});
  const auto unseen = cluster.change(1, {removal(2)}, {.expected = Index(9)});
  cluster.run();
  EXPECT_EQ(elsewhere->code(), ErrorCode::conflict);
  EXPECT_TRUE(first->ok()) << first->text();
  EXPECT_EQ(second->code(), ErrorCode::conflict);
  const auto stale = cluster.change(1, {removal(2)}, {.expected = Index(1)});
  cluster.run();
  EXPECT_EQ(stale->code(), ErrorCode::conflict);
}

// scenario: M-03 M-04
TEST(MembersChange, RemovedNodeIsToldAndThenDisconnected) {
  TestCluster cluster(4);
  cluster.elect(1);
  const auto removed = cluster.change(1, {removal(4)});
  cluster.run();
  ASSERT_TRUE(removed->ok()) << removed->text();
  EXPECT_EQ(cluster.observer(4).count("LeftCluster"), 1u);
  EXPECT_FALSE(cluster.node(4).status().is_member);
  EXPECT_TRUE(is_connected(cluster, 1, 4));
  cluster.executor.advance(10s);
  EXPECT_FALSE(is_connected(cluster, 1, 4));
  const auto refused = cluster.submit(4, "x");
  cluster.executor.advance(1s);
  EXPECT_EQ(refused->code(), ErrorCode::no_leader);
  EXPECT_NE(refused->text().find("removed"), std::string::npos) << refused->text();
}

// scenario: M-03  The caller of a leader that leaves is told the result, although another node has completed the change.
TEST(MembersChange, LeaderRemovesItself) {
  TestCluster cluster(4);
  cluster.elect(1);
  const auto removed = cluster.change(1, {removal(1)});
  cluster.executor.advance(500ms);
  EXPECT_TRUE(removed->ok()) << removed->text();
  EXPECT_NE(cluster.node(2).raft().leader(), nobody);
  EXPECT_NE(cluster.node(2).raft().leader(), NodeId(1));
  EXPECT_EQ(voters(cluster, 2), (std::vector<std::uint64_t>{2, 3, 4}));
}

// scenario: M-07
TEST(MembersChange, TellsWhenItWasUndone) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.isolate(NodeId(1));
  const auto removed = cluster.change(1, {removal(3)});
  cluster.executor.advance(3s);
  EXPECT_EQ(removed->times, 0);
  cluster.network.heal();
  cluster.executor.advance(3s);
  EXPECT_EQ(removed->code(), ErrorCode::discarded) << removed->text();
  EXPECT_EQ(voters(cluster, 1), (std::vector<std::uint64_t>{1, 2, 3}));
}

// scenario: M-05  hazard: H30
TEST(MembersChange, EmptyDiskReturnsUnderItsOldId) {
  TestCluster cluster(3);
  cluster.elect(1);
  ASSERT_TRUE(cluster.submit(1, "x"));
  cluster.crash(3);
  cluster.join(3, [](NodeOptions& options) { options.raft.seed = 78; });
  cluster.executor.advance(1s);
  EXPECT_EQ(cluster.observer(1).count("PeerRefused"), 1u) << "it may have forgotten votes and entries";
  EXPECT_EQ(cluster.node(3).status().state, NodeState::running) << "it waits";

  const auto removed = cluster.change(1, {removal(3)});
  cluster.executor.advance(1s);
  ASSERT_TRUE(removed->ok()) << removed->text();
  const auto added = cluster.change(1, {member(3, voter)});
  cluster.executor.advance(3s);
  ASSERT_TRUE(added->ok()) << added->text();
  EXPECT_EQ(cluster.machine(3).seen.size(), 1u);
  cluster.crash(2);
  const auto written = cluster.submit(1, "y");
  cluster.executor.advance(1s);
  EXPECT_TRUE(written->ok()) << written->text();
}

// The first members are gone, so the new node must be told whom to answer.
TEST(MembersChange, JoinerReachesAFounderThatHasMoved) {
  TestCluster cluster(1);
  cluster.elect(1);
  const Member moved{.id = NodeId(1), .address = "10.0.0.9:7100"};
  cluster.join(2, [&](NodeOptions& options) { options.contacts = {moved}; });
  const auto address = [&] { return std::ranges::find(cluster.transport(2).known, NodeId(1), &Member::id)->address; };
  EXPECT_EQ(address(), moved.address) << "not the one in the genesis";
  const auto added = cluster.change(1, {member(2, voter), {.id = NodeId(1), .address = "10.0.0.10:7100"}});
  cluster.executor.advance(2s);
  ASSERT_TRUE(added->ok()) << added->text();
  EXPECT_EQ(address(), "10.0.0.10:7100") << "the log knows best";
}

TEST(MembersChange, JoinerFindsMembersThatItsGenesisDoesNotName) {
  TestCluster cluster(1);
  cluster.elect(1);
  cluster.join(2);
  const auto added = cluster.change(1, {member(2, voter)});
  cluster.executor.advance(2s);
  ASSERT_TRUE(added->ok()) << added->text();
  const auto left = cluster.change(1, {removal(1)});
  cluster.executor.advance(2s);
  ASSERT_TRUE(left->ok()) << left->text();
  cluster.crash(1);
  cluster.join(3, [](NodeOptions& options) { options.contacts = {{.id = NodeId(2), .address = "10.0.0.2:7100"}}; });
  const auto next = cluster.change(2, {member(3, voter)});
  cluster.executor.advance(3s);
  EXPECT_TRUE(next->ok()) << next->text();
  EXPECT_EQ(voters(cluster, 3), (std::vector<std::uint64_t>{2, 3}));

  // The founder returns with an empty disk. Its genesis names nobody else.
  cluster.join(1);
  cluster.node(1).set_contacts({{.id = NodeId(2), .address = "10.0.0.2:7100"}});
  const auto back = cluster.change(2, {member(1, voter)});
  cluster.executor.advance(3s);
  EXPECT_TRUE(back->ok()) << back->text();
}

TEST(MembersChange, ANodeThatWasRemovedWhileItWasDownSaysSo) {
  TestCluster cluster(4);
  cluster.elect(1);
  cluster.crash(4);
  cluster.change(1, {removal(4)});
  cluster.executor.advance(20s);
  cluster.start(4);
  cluster.executor.advance(10s);
  EXPECT_EQ(cluster.observer(4).count("LeftCluster"), 1u);
}

TEST(MembersChange, ARemovedIdJoinsAgainWithoutWarnings) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.crash(3);
  cluster.change(1, {removal(3)});
  cluster.executor.advance(20s);
  cluster.join(3, [](NodeOptions& options) { options.raft.seed = 78; });
  cluster.executor.advance(1s);
  const auto added = cluster.change(1, {member(3, voter)});
  cluster.executor.advance(3s);
  EXPECT_TRUE(added->ok()) << added->text();
  EXPECT_EQ(cluster.observer(1).count("PeerRefused"), 0u);
  EXPECT_EQ(cluster.observer(3).count("RefusedByPeer"), 0u);
}

// At an election it would be too late to learn which directory the other has.
TEST(MembersChange, FollowersThatJoinedLaterMeetEachOther) {
  TestCluster cluster(1);
  cluster.elect(1);
  for (const std::uint64_t id : {2, 3}) {
    cluster.join(id);
    cluster.network.lose = [id](const PeerMessage& m) { return is<AppendRequest>(m) && m.to == NodeId(id); };
    const auto added = cluster.change(1, {member(id, voter)});
    cluster.executor.advance(3s);
    cluster.network.heal();
    cluster.executor.advance(3s);
    ASSERT_TRUE(added->ok()) << added->text();
  }
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(cluster.node(id).status().peers_met, 2u) << id;
}

TEST(SharedSettings, PreVoteWithoutCheckQuorumIsReported) {
  TestCluster cluster(1, [](NodeOptions& options) {
    options.raft.pre_vote = options.raft.check_quorum = options.raft.stickiness = false;
  });
  cluster.elect(1);
  EXPECT_EQ(cluster.observer(1).count("OptionsWarning"), 0u);
  cluster.change(1, {}, {.cluster = {.settings = ClusterSettings{.pre_vote = true}}});
  cluster.executor.advance(1s);
  EXPECT_EQ(cluster.observer(1).count("OptionsWarning"), 1u);
}

TEST(SharedSettings, DecideWhenAForwardedCommandIsRepeated) {
  TestCluster cluster(3, [](NodeOptions& options) { options.raft.election_timeout = 20s; });
  cluster.elect(1);
  cluster.change(1, {}, {.cluster = {.settings = ClusterSettings{.election_timeout = 1s}}});
  cluster.executor.advance(1s);
  cluster.network.lose = is_forward;
  const auto command = cluster.submit(2, "x");
  cluster.run();
  cluster.network.heal();
  cluster.executor.advance(2s);
  EXPECT_TRUE(command->ok()) << command->text();
}

TEST(ReturningId, InheritsNeitherFitnessNorFormats) {
  TestCluster cluster(3, [](NodeOptions& options) { options.internal.max_automatic_format = 2; });
  cluster.elect(1);
  const auto change = [&](std::vector<MemberChange> changes, const ChangeOptions& options = {}) {
    auto ended = cluster.change(1, std::move(changes), options);
    cluster.executor.advance(1s);
    return ended;
  };
  cluster.executor.advance(1s);
  ASSERT_TRUE(cluster.node(1).status().peer_fitness.contains(NodeId(3)));
  cluster.crash(3);
  ASSERT_TRUE(change({{NodeId(3), MemberRole::none}})->ok());
  ASSERT_TRUE(change({{NodeId(3), MemberRole::learner, "10.0.0.3:7100"}})->ok());
  EXPECT_FALSE(cluster.node(1).status().peer_fitness.contains(NodeId(3)));
  EXPECT_EQ(change({}, {.cluster = {.format_level = 3}})->code(), ErrorCode::wrong_version);
}

}  // namespace
}  // namespace keel::test
