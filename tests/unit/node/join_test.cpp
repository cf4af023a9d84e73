// A member is a directory that the log names, and a join is one change that any leader finishes.
#include "directories.hpp"

namespace keel::test {
namespace {

MemberChange to_role(std::uint64_t id, MemberRole role) { return {.id = NodeId(id), .role = role}; }

TEST(Directories, NewClusterRecordsThemWithoutChangingTheMembersIndex) {
  TestCluster cluster(3, start_automatically);
  cluster.elect(1);
  cluster.run();
  EXPECT_EQ(cluster.node(2).status().members->format_level, newest_format);
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(member_at(cluster, 2, id).directory, directory_of(cluster, id));
  const auto changed = cluster.change(2, {{.id = NodeId(3), .priority = 7}}, {.expected = Index(1)});
  cluster.run();
  EXPECT_TRUE(changed->ok()) << changed->text();
}

// Version 0.2 reads the notes first, and leaves the directory alone if it cannot.
TEST(Directories, NotesGetANewVersionBeforeTheFirstEntryOfLevelTwo) {
  TestCluster cluster(3, start_automatically);
  cluster.elect(1);
  cluster.run();
  for (const std::uint64_t id : {1, 2}) {
    std::byte version{};
    for (const WriteBatch& batch : cluster.log(id).batches) {
      if (std::ranges::count(batch.entries, EntryKind::configuration, &Entry::kind) > 0) break;
      if (batch.notes) version = batch.notes->front();
    }
    EXPECT_EQ(version, std::byte{5}) << id;
  }
}

TEST(Directories, ForgottenOneIsReplacedInTheLog) {
  TestCluster cluster(3, start_automatically);
  cluster.elect(1);
  const auto restart_others = [&](const std::vector<NodeId>& forget) {
    for (const std::uint64_t id : {1, 2}) {
      cluster.crash(id);
      cluster.servers.at(id).options.forget = forget;
      cluster.start(id);
    }
    cluster.elect(1);
  };
  cluster.crash(3);
  restart_others({NodeId(3)});
  cluster.log(3).bootstrap(cluster.genesis);
  cluster.start(3);
  cluster.executor.advance(2s);
  restart_others({});
  cluster.crash(2);
  EXPECT_TRUE(commits(cluster, 1, "x"));
}

TEST(Join, IsFinishedByTheNextLeader) {
  TestCluster cluster(3);
  cluster.elect(1);
  start_empty(cluster, 4);
  cluster.network.isolate(NodeId(4));
  const auto joined = cluster.change(2, {join_of(cluster, 4)});
  cluster.run();
  ASSERT_TRUE(joined->ok()) << joined->text();
  EXPECT_EQ(member_at(cluster, 3, 4).wanted_role, MemberRole::voter);
  cluster.crash(1);
  cluster.network.heal();
  cluster.executor.advance(6s);
  EXPECT_EQ(member_at(cluster, 4, 4).role, MemberRole::voter);
  EXPECT_EQ(member_at(cluster, 4, 4).wanted_role, MemberRole::none);
}

TEST(Join, IsCancelledByNamingARole) {
  for (const MemberRole role : {MemberRole::none, MemberRole::learner}) {
    TestCluster cluster(3);
    cluster.elect(1);
    start_empty(cluster, 4);
    cluster.network.isolate(NodeId(4));
    cluster.change(1, {join_of(cluster, 4)});
    cluster.run();
    const auto cancelled = cluster.change(1, {to_role(4, role)});
    cluster.run();
    ASSERT_TRUE(cancelled->ok()) << cancelled->text();
    cluster.network.heal();
    cluster.executor.advance(5s);
    EXPECT_EQ(member_at(cluster, 1, 4).role, role);
  }
}

TEST(Join, CanBeRepeated) {
  TestCluster cluster(3);
  cluster.elect(1);
  ASSERT_TRUE(join_through(cluster, 1, 4));
  const Index last = cluster.node(1).raft().log().last().index;
  const auto again = cluster.change(3, {join_of(cluster, 4)});
  cluster.run();
  EXPECT_TRUE(again->ok()) << again->text();
  EXPECT_EQ(cluster.node(1).raft().log().last().index, last);
}

TEST(Join, SeveralWaitForTheirTurn) {
  TestCluster cluster(1);
  cluster.elect(1);
  for (const std::uint64_t id : {2, 3, 4})
    start_empty(cluster, id);
  for (const std::uint64_t id : {2, 3, 4})
    cluster.change(1, {join_of(cluster, id)});
  cluster.executor.advance(3s);
  EXPECT_EQ(cluster.node(4).raft().cluster().incoming().size(), 4u);
}

TEST(Join, ReplacementKeepsRolePriorityAndData) {
  for (const MemberRole role : {MemberRole::learner, MemberRole::witness, MemberRole::voter}) {
    TestCluster cluster(4);
    cluster.elect(1);
    cluster.change(1, {{.id = NodeId(4), .role = role, .priority = 7}});
    cluster.run();
    ASSERT_TRUE(join_through(cluster, 1, 4));
    const Member member = member_at(cluster, 4, 4);
    EXPECT_EQ(member.role, role);
    EXPECT_EQ(member.priority, 7);
    EXPECT_EQ(member.data, "client:4");
    EXPECT_EQ(member.directory, directory_of(cluster, 4));
    EXPECT_EQ(cluster.observer(4).count("LeftCluster"), 0u);
  }
}

TEST(Join, DoesNotThrowOutARunningMember) {
  TestCluster cluster(3);
  cluster.elect(1);
  start_empty(cluster, 4);
  const auto first = cluster.change(1, {join_of(cluster, 4)});
  const auto twin = cluster.change(1, {{.id = NodeId(4), .address = "10.0.2.4:7100", .directory = Incarnation(9)}});
  const auto leader = cluster.change(1, {{.id = NodeId(1), .directory = Incarnation(9)}});
  cluster.executor.advance(1s);
  EXPECT_TRUE(first->ok()) << first->text();
  EXPECT_EQ(twin->code(), ErrorCode::exists);
  EXPECT_EQ(leader->code(), ErrorCode::exists);
  EXPECT_EQ(member_at(cluster, 1, 4).directory, directory_of(cluster, 4));
}

TEST(Join, ANewLeaderDoesNotTakeASilentMemberForARunningOne) {
  TestCluster cluster(3, start_automatically);
  cluster.elect(1);
  start_empty(cluster, 3);
  cluster.executor.advance(2100ms);
  cluster.node(1).transfer_leadership(NodeId(2), {});
  cluster.executor.advance(200ms);
  ASSERT_EQ(cluster.node(2).raft().role(), RoleName::leader);
  const auto replaced = cluster.change(2, {join_of(cluster, 3)});
  cluster.executor.advance(4s);
  EXPECT_TRUE(replaced->ok()) << replaced->text();
}

TEST(Join, IsRefusedAtTheAddressOfAnotherMember) {
  TestCluster cluster(3);
  cluster.elect(1);
  const std::string taken = member_at(cluster, 1, 3).address;
  const auto joined = cluster.change(1, {{.id = NodeId(4), .address = taken, .directory = Incarnation(9)}});
  const auto moved = cluster.change(1, {{.id = NodeId(2), .address = taken}});
  const auto instead = cluster.change(1, {removal(3), {.id = NodeId(2), .address = taken}});
  cluster.executor.advance(1s);
  EXPECT_EQ(joined->code(), ErrorCode::invalid);
  EXPECT_EQ(moved->code(), ErrorCode::invalid);
  EXPECT_TRUE(instead->ok()) << instead->text();
}

// Otherwise node 2 and the old node 3 could elect a leader that knows nothing of it.
TEST(Join, NewDirectoryDoesNotAcknowledgeForTheOldOne) {
  TestCluster cluster(3, start_automatically);
  cluster.elect(1);
  start_empty(cluster, 3);
  cluster.executor.advance(2100ms);
  cluster.network.lose = [](const PeerMessage& m) { return is<AppendRequest>(m) && m.to == NodeId(2); };
  const auto replaced = cluster.change(1, {join_of(cluster, 3)});
  cluster.executor.advance(500ms);
  const Raft& leader = cluster.node(1).raft();
  EXPECT_EQ(cluster.node(3).raft().log().last().index, Index(1)) << "a log would tell it that it was accepted";
  EXPECT_TRUE(leader.cluster().joint());
  EXPECT_FALSE(leader.cluster().is_quorum([](NodeId id) { return id == NodeId(1) || id == NodeId(3); }));
  EXPECT_FALSE(leader.cluster().is_voter(NodeId(3)));
}

// Node 3 is in the log's first entry, so only its notes can say that it is no founder.
TEST(Join, AJoinerStaysOneWhereverAPowerCutEndsItsFirstWrites) {
  for (int writes = 0; writes < 4; ++writes) {
    SCOPED_TRACE(writes);
    TestCluster cluster{3};
    cluster.crash(3);
    cluster.log(3).lose_all_but({});
    cluster.log(3).mode = FakeLog::Mode::manual;
    ASSERT_TRUE(cluster.try_start(3, true));
    for (int write = 0; write < writes && cluster.log(3).waiting() > 0; ++write)
      cluster.log(3).finish_one();
    cluster.crash(3);
    Result<void> started = cluster.try_start(3);
    if (!started && started.error().code == ErrorCode::not_found) started = cluster.try_start(3, true);
    ASSERT_TRUE(started) << started.error().message;
    EXPECT_TRUE(cluster.node(3).status().is_joining);
  }
}

TEST(Join, AJoinerThatHasHeardALeaderDoesNotStartWithoutItsLog) {
  TestCluster cluster{3};
  cluster.elect(1);
  cluster.join(4);
  cluster.change(1, {{.id = NodeId(4), .role = MemberRole::learner, .address = "10.0.0.4:7100"}});
  cluster.executor.advance(1s);
  cluster.crash(4);
  FakeLog::Contents contents = cluster.log(4).copy();
  ASSERT_GT(contents.entries.size(), 1u);
  contents.entries.clear();
  contents.hard_state = {};
  cluster.log(4).restore(contents);
  EXPECT_EQ(cluster.try_start(4).error().code, ErrorCode::corrupt);
}

TEST(Join, NodeIsNotToldOfTheRemovalOfItsEarlierLife) {
  TestCluster cluster(4, [](NodeOptions& options) { options.raft.max_append_entries = 1; });
  cluster.elect(1);
  cluster.crash(4);
  cluster.change(1, {removal(4)});
  cluster.executor.advance(5s);
  ASSERT_TRUE(join_through(cluster, 1, 4));
  EXPECT_EQ(cluster.observer(4).count("LeftCluster"), 0u);
  EXPECT_TRUE(cluster.node(4).status().is_member);
}

// Nodes 3 and 5 lose power, and 3 is replaced.
class ReplacedMachine : public testing::Test {
 protected:
  void SetUp() override {
    cluster.elect(1);
    cluster.run();
    cluster.crash(3);
    cluster.crash(5);
    old_machine = cluster.log(3).copy();
    ASSERT_TRUE(join_through(cluster, 1, 3));
    ASSERT_EQ(member_at(cluster, 1, 3).role, MemberRole::voter);
  }
  TestCluster cluster{5, start_automatically};
  FakeLog::Contents old_machine;
};

// It meets node 5 before and after that has heard of the replacement.
TEST_F(ReplacedMachine, DoesNotHelpToElectALeader) {
  cluster.network.lose = [](const PeerMessage& m) { return m.to == NodeId(3) && m.from != NodeId(5); };
  const FakeLog::Contents successor = swap_directory(cluster, 3, old_machine);
  cluster.start(5);
  cluster.executor.advance(2s);
  const FakeLog::Contents old_again = swap_directory(cluster, 3, successor);
  cluster.network.lose = [](const PeerMessage& m) { return m.to.value() > 3 || m.from.value() > 3; };
  ASSERT_TRUE(commits(cluster, 1, "only on 1, 2 and the new 3"));
  cluster.crash(1);
  cluster.crash(2);
  cluster.network.lose = nullptr;
  swap_directory(cluster, 3, old_again);
  const Term term = cluster.node(4).raft().term();
  cluster.executor.advance(20s);
  for (const std::uint64_t id : {3, 4, 5})
    EXPECT_EQ(cluster.node(id).raft().term(), term) << id;
}

TEST_F(ReplacedMachine, StopsWhenItHearsTheLeaderAndLocksNobodyOut) {
  const FakeLog::Contents successor = swap_directory(cluster, 3, old_machine);
  cluster.executor.advance(2s);
  ASSERT_TRUE(has_failed(cluster, 3));
  EXPECT_EQ(cluster.node(3).status().failure->code, ErrorCode::wrong_incarnation);
  swap_directory(cluster, 3, successor);
  cluster.crash(4);
  EXPECT_TRUE(commits(cluster, 1, "x")) << "with nodes 2 and 3";
}

TEST_F(ReplacedMachine, SuccessorLeadsAMemberThatMissedTheReplacement) {
  const auto handed = cluster.transfer(1, 3);
  cluster.executor.advance(500ms);
  ASSERT_TRUE(handed->ok()) << handed->text();
  cluster.crash(1);
  cluster.crash(2);
  cluster.start(5);
  cluster.executor.advance(10s);
  EXPECT_TRUE(commits(cluster, 5, "x"));
  EXPECT_FALSE(has_failed(cluster, 3));
}

// The repeated request reaches the directory that has replaced the leader's.
TEST(Join, SuccessorOfTheLeaderCannotRefuseACommandForIt) {
  TestCluster cluster(5, start_automatically);
  cluster.elect(1);
  cluster.run();
  cluster.network.lose = [](const PeerMessage& m) { return m.to == NodeId(5); };
  const auto command = cluster.submit(5, "x", {.timeout = 60s});
  cluster.run();
  ASSERT_EQ(cluster.machine(2).commands(), std::vector<std::string>{"x"});
  cluster.network.lose = [](const PeerMessage& m) { return m.to == NodeId(5) || m.from == NodeId(5); };
  cluster.crash(1);
  cluster.executor.advance(1s);
  cluster.elect(2);
  ASSERT_TRUE(join_through(cluster, 2, 1));
  // Node 5 hears of nothing but the new node 1.
  cluster.network.lose = [](const PeerMessage& m) { return m.to == NodeId(5) && m.from != NodeId(1); };
  cluster.executor.advance(20s);
  EXPECT_EQ(command->times, 0) << command->text();
  cluster.network.heal();
  cluster.executor.advance(3s);
  EXPECT_TRUE(command->ok()) << command->text();
}

class DeadLearner : public testing::Test {
 protected:
  void SetUp() override {
    cluster.elect(1);
    cluster.change(1, {to_role(4, MemberRole::learner)});
    cluster.executor.advance(1s);
    cluster.crash(4);
  }
  TestCluster cluster{4};
};

TEST_F(DeadLearner, IsNotPromotedHoweverLateItDied) {
  for (const Duration dead_for : {Duration(10ms), Duration(5s)}) {
    cluster.executor.advance(dead_for);
    const auto promoted = cluster.change(1, {to_role(4, MemberRole::voter)}, {.timeout = 3s});
    cluster.executor.advance(4s);
    EXPECT_EQ(promoted->code(), ErrorCode::timed_out);
    EXPECT_EQ(member_at(cluster, 1, 4).role, MemberRole::learner);
  }
}

TEST_F(DeadLearner, HoldsUpNoOtherChange) {
  cluster.executor.advance(2s);
  const auto promoted = cluster.change(1, {to_role(4, MemberRole::voter)});
  cluster.executor.advance(1s);
  const auto other = cluster.change(2, {{.id = NodeId(3), .priority = 7}});
  cluster.run();
  EXPECT_TRUE(other->ok()) << other->text();
  EXPECT_EQ(promoted->times, 0);
  const auto removed = cluster.change(1, {removal(4)});
  cluster.run();
  EXPECT_TRUE(removed->ok()) << removed->text();
  EXPECT_EQ(promoted->code(), ErrorCode::conflict);
  EXPECT_EQ(member_at(cluster, 1, 4).id, nobody);
}

}  // namespace
}  // namespace keel::test
