// Changes of the members and the leadership that are asked of a node which does not lead.
#include "cluster.hpp"
#include "node/members/change_forwarder.hpp"

namespace keel::test {
namespace {

bool is_request(const PeerMessage& message) { return std::holds_alternative<ChangeRequest>(message.body); }
bool is_reply(const PeerMessage& message) { return std::holds_alternative<ChangeReply>(message.body); }
std::size_t members(TestCluster& cluster, std::uint64_t id) {
  return cluster.node(id).status().members->members.size();
}

TEST(ChangeRequest, FollowerChangesMembersThroughTheLeader) {
  TestCluster cluster(4);
  cluster.elect(1);
  const auto removed = cluster.change(2, {removal(4)});
  cluster.run();
  ASSERT_TRUE(removed->ok()) << removed->text();
  EXPECT_EQ(*removed->result, cluster.node(1).status().members_index);
  EXPECT_EQ(members(cluster, 1), 3u);

  const auto unknown = cluster.change(3, {removal(9)});
  const auto stale = cluster.change(3, {removal(2)}, {.expected = Index(1)});
  const auto nothing = cluster.change(3, {});
  cluster.run();
  EXPECT_EQ(unknown->code(), ErrorCode::invalid);
  EXPECT_NE(unknown->text().find("member 9 does not exist"), std::string::npos) << unknown->text();
  EXPECT_EQ(stale->code(), ErrorCode::conflict);
  EXPECT_EQ(nothing->code(), ErrorCode::invalid);
}

TEST(ChangeRequest, SurvivesLostMessagesAndIsMadeOnce) {
  for (const auto kind : {is_request, is_reply}) {
    TestCluster cluster(4);
    cluster.elect(1);
    int lost = 0;
    cluster.network.lose = [&](const PeerMessage& message) { return kind(message) && lost++ < 2; };
    cluster.network.twice = is_request;
    const auto removed = cluster.change(2, {removal(4)});
    cluster.executor.advance(10s);
    ASSERT_TRUE(removed->ok()) << removed->text();
    EXPECT_GE(lost, 3);
    EXPECT_EQ(*removed->result, cluster.node(1).status().members_index) << "a second one would have been refused";
  }
}

TEST(ChangeRequest, IsRefusedAtOnceWithoutALeader) {
  TestCluster cluster(3);
  const auto changed = cluster.change(2, {removal(3)});
  const auto moved = cluster.transfer(2, 3);
  cluster.run();
  EXPECT_EQ(changed->code(), ErrorCode::no_leader) << changed->text();
  EXPECT_EQ(moved->code(), ErrorCode::no_leader) << moved->text();
}

TEST(ChangeRequest, SaysThatTheOutcomeIsUnknownIfTheLeaderDies) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.lose = is_reply;
  const auto removed = cluster.change(2, {removal(3)});
  cluster.run();
  EXPECT_EQ(members(cluster, 1), 2u) << "it was made";
  cluster.network.lose = [](const PeerMessage& message) {
    return message.from == NodeId(1) || message.to == NodeId(1);
  };
  cluster.executor.advance(62s);
  EXPECT_EQ(removed->times, 0) << "the leader may take a minute";
  cluster.executor.advance(10s);
  EXPECT_EQ(removed->code(), ErrorCode::timed_out);
  EXPECT_NE(removed->text().find("may have been made"), std::string::npos) << removed->text();
}

TEST(ChangeRequest, EndsSoonAfterTheTermOfItsLeader) {
  TestCluster cluster(5);
  cluster.elect(1);
  cluster.network.isolate(NodeId(1));
  const auto removed = cluster.change(2, {removal(3)});
  cluster.elect(4);
  cluster.executor.advance(10s);
  EXPECT_EQ(removed->code(), ErrorCode::timed_out) << removed->text();
  EXPECT_EQ(members(cluster, 4), 5u);
}

// The sender may know the leader of a term that is over, or be late.
TEST(ChangeRequest, IsRefusedInAnotherTerm) {
  TestCluster cluster(3);
  cluster.elect(1);
  std::vector<PeerMessage> kept;
  cluster.network.lose = [&](const PeerMessage& message) {
    if (is_request(message)) kept.push_back(message);
    return is_request(message);
  };
  const auto removed = cluster.change(2, {removal(3)});
  cluster.run();
  ASSERT_EQ(kept.size(), 1u);
  cluster.transfer(1, 3);
  cluster.executor.advance(200ms);
  cluster.transfer(3, 1);
  cluster.executor.advance(200ms);
  ASSERT_TRUE(cluster.node(1).status().raft.ready);
  cluster.network.lose = {};
  cluster.receive(1, kept[0]);
  cluster.run();
  EXPECT_EQ(members(cluster, 1), 3u);
  EXPECT_NE(removed->code(), std::nullopt);
}

TEST(ChangeRequest, FollowerTransfersLeadership) {
  TestCluster cluster(3);
  cluster.elect(1);
  const auto named = cluster.transfer(2, 3);
  cluster.executor.advance(500ms);
  EXPECT_TRUE(named->ok()) << named->text();
  EXPECT_EQ(cluster.node(2).raft().leader(), NodeId(3));

  const auto any = cluster.transfer(1, 0);
  cluster.executor.advance(500ms);
  EXPECT_TRUE(any->ok()) << any->text();
  EXPECT_NE(cluster.node(1).raft().leader(), NodeId(3));

  const auto unknown = cluster.transfer(3, 9);
  cluster.run();
  EXPECT_EQ(unknown->code(), ErrorCode::invalid) << unknown->text();
}

TEST(ChangeRequest, CarriesSettingsAndPriorities) {
  TestCluster cluster(3);
  cluster.elect(1);
  const auto changed = cluster.change(2, {{.id = NodeId(3), .priority = 7}},
                                      {.cluster = {.settings = ClusterSettings{.election_timeout = 2s}}});
  cluster.run();
  ASSERT_TRUE(changed->ok()) << changed->text();
  const auto& now = *cluster.node(1).status().members;
  EXPECT_EQ(now.settings.election_timeout, 2s);
  EXPECT_EQ(now.find(NodeId(3))->priority, 7);
}

TEST(ChangeRequest, IsIgnoredFromNonMembers) {
  TestCluster cluster(3);
  cluster.elect(1);
  const auto removed = cluster.change(1, {removal(3)});
  cluster.run();
  ASSERT_TRUE(removed->ok()) << removed->text();
  const std::vector<MemberChange> back{{.id = NodeId(3), .role = MemberRole::learner}};
  cluster.receive(1, {GroupId(), NodeId(3), NodeId(1),
                      ChangeRequest{.tag = 1, .term = cluster.node(1).raft().term(), .changes = encode({back, {}})}});
  cluster.run();
  EXPECT_EQ(members(cluster, 1), 2u);
}

TEST(RequestedChange, TravelsWhole) {
  const std::vector<MemberChange> members{
      {.id = NodeId(1), .role = MemberRole::none, .hold = true},
      {.id = NodeId(2), .hold = false},
      {.id = NodeId(7), .role = MemberRole::witness, .address = "10.0.0.7:7101", .data = ""},
      {.id = NodeId(9), .address = "", .priority = 3}};
  const RequestedChange change{members, {.settings = ClusterSettings{.election_timeout = 2s}, .format_level = 7}};
  const Payload bytes = encode(change);
  EXPECT_EQ(decode_requested_change(bytes.bytes()), change);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    const auto cut = decode_requested_change(bytes.bytes().first(size));
    EXPECT_TRUE(!cut || cut->members.size() < members.size()) << size;
  }
  const std::vector<MemberChange> many(max_members + 2, {.id = NodeId(1), .role = MemberRole::none});
  EXPECT_FALSE(decode_requested_change(encode({many, {}}).bytes()));
}

}  // namespace
}  // namespace keel::test
