// A new replica gets no vote while it may drop commands that come before its promotion.
#include "virtual_backup.hpp"

namespace keel::test {
namespace {

// Group 1 has its only replica on host 1, and host 4 has space for a few small commands.
class GroupPromotion : public BackupTest {
 protected:
  void SetUp() override {
    found(4, [](HostOptions& options) {
      options.log_bytes = 64u << 20;
      options.segment_bytes = 256u << 10;
    });
    create_many(1, {1});
    ASSERT_EQ(add(1, 1, "a"), "1");
    run_for(3s);
    sim::SimMedia& disk = server(4).computer.media;
    disk.set_capacity(disk.used_bytes() + (1u << 20));
    start(4);
    run_for(5s);
  }
  void send_too_much(std::uint64_t group) {
    begin_add(1, group, std::string(900'000, 'x'), 3s, [](const Result<std::string>&) {});
  }
  bool await_learner(std::uint64_t group) {
    return run_until([&] {
      const auto learner = replica(4, group);
      return learner != nullptr && learner->raft() != nullptr && learner->raft()->is_member();
    });
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, GroupPromotion, testing::Values(std::size_t{1}));

TEST_P(GroupPromotion, AnImportGoesOnBesideAVoterThatFillsUp) {
  ASSERT_TRUE(back_up(1, 1));
  kill(3);
  run_for(3s);
  host(1).parts().imports.add({9, {1, 3, 4}}, file_, {}, 1min, [](const Result<void>&) {});
  ASSERT_TRUE(await_learner(9));
  send_too_much(9);
  run_for(10s);
  start(3);
  run_for(10s);
  EXPECT_EQ(add(1, 9, "a"), "2");
  EXPECT_TRUE(move(9, {4, 2}));
}

TEST_P(GroupPromotion, ComesBeforeTheRemovalOfALostReplicaThatTheMinimumOfVotersNeeds) {
  server(4).computer.media.heal();
  ASSERT_TRUE(create({2, {1, 2, 3, 4}}));
  ASSERT_EQ(add(1, 2, "a"), "1");
  const auto voters = [&] { return replica(1, 2)->raft()->cluster().incoming().size(); };
  const auto replace_disk = [&](std::uint64_t id) {
    kill(id);
    run_for(3s);
    join(id);
  };
  // The new replica on host 4 cannot start, and so gets no vote, until the disk of host 3 is replaced too.
  server(4).options.make_machine = [](const GroupInfo&) -> std::unique_ptr<StateMachine> { return nullptr; };
  replace_disk(4);
  ASSERT_TRUE(run_until([&] { return voters() == 3; }));
  run_for(5s);
  replace_disk(3);
  run_for(10s);
  ASSERT_EQ(voters(), 3u);
  server(4).options.make_machine = server(1).options.make_machine;
  start(4);
  run_for(20s);
  EXPECT_EQ(voters(), 4u);
  EXPECT_EQ(get(3, 2, "a"), "1");
  EXPECT_EQ(get(4, 2, "a"), "1");
}

TEST_P(GroupPromotion, AReplicaThatReturnsToAFoundersHostIsLoadingWhileItJoins) {
  server(4).computer.media.heal();
  ASSERT_TRUE(create({2, {1, 2, 4}}));
  for (int count = 0; count < 12; ++count)
    ASSERT_THAT(add(1, 2, "0" + std::string(500'000, ' ')), testing::MatchesRegex("[0-9]+"));
  ASSERT_TRUE(move(2, {4, 3}));
  run_for(3s);
  server(4).computer.media.slow_down(200ms);
  on(1).move(GroupId(2), {3, 4}, 1min, [](const Result<void>&) {});
  const auto reports = [&] {
    const std::uint64_t leader = leader_of(2);
    return leader == 0 ? std::map<NodeId, Fitness>() : replica(leader, 2)->node()->status().peer_fitness;
  };
  ASSERT_TRUE(run_until([&] { return reports().contains(NodeId(4)); }));
  ASSERT_TRUE(replica(4, 2)->node()->status().is_joining);
  EXPECT_EQ(reports().at(NodeId(4)), Fitness::loading);
}

TEST_P(GroupPromotion, AHostWhoseDiskWasFullWhenItJoinedGetsItsVoteOnceThereIsSpace) {
  kill(3);
  run_for(3s);
  join(3);
  const Node& joiner = host(3).core().group().node();
  ASSERT_TRUE(run_until([&] { return joiner.raft().log().stable() == Index(1); }));
  sim::SimMedia& disk = server(3).computer.media;
  disk.set_capacity(disk.used_bytes() + 16'000);
  run_for(3s);
  ASSERT_EQ(joiner.raft().log().last().index, Index(1));
  disk.heal();
  run_for(20s);
  EXPECT_FALSE(joiner.status().is_joining);
  EXPECT_TRUE(host(1).core().group().node().raft().cluster().is_voter(NodeId(3)));
}

TEST_P(GroupPromotion, WaitsForACommandThatArrivesAfterItWasRequested) {
  on(1).move(GroupId(1), {1, 4}, 1s, [](const Result<void>&) {});
  ASSERT_TRUE(await_learner(1));
  Node& leader = *replica(1, 1)->node();
  ASSERT_TRUE(run_until([&] { return leader.status().peer_fitness[NodeId(4)] == Fitness::full; }));
  send_too_much(1);
  run_for(1us);
  leader.change_members({{.id = NodeId(4), .role = MemberRole::voter}}, {}, {});
  run_for(20s);
  EXPECT_EQ(add(1, 1, "a"), "2");
  EXPECT_TRUE(move(1, {4, 1}));
}

TEST_P(GroupPromotion, ARebuiltReplicaOnASlowAndNearlyFullDiskNeedsNoPauseInTheLoad) {
  ASSERT_TRUE(create({2, {1, 2, 4}}));
  sim::SimMedia& disk = server(4).computer.media;
  disk.set_capacity(disk.used_bytes() + (1280u << 10));
  disk.slow_down(30ms);
  kill(4);
  run_for(3s);
  join(4);
  for (int count = 0; count < 750; ++count) {
    begin_add(1, 2, "a", 3s, [](const Result<std::string>&) {});
    run_for(20ms);
  }
  ASSERT_EQ(replica(leader_of(2), 2)->node()->status().peer_fitness[NodeId(4)], Fitness::full);
  EXPECT_FALSE(host(1).parts().catalogue.find(GroupId(2))->is_changing());
}

TEST_P(GroupPromotion, AMoveUnderLoadDoesNotWaitForASlowReplicaThatIsBeingRebuilt) {
  server(4).computer.media.heal();
  ASSERT_TRUE(create({2, {1, 2, 3}}));
  const auto load = [&](const auto& has_ended) {
    for (int count = 0; count < 1200 && !has_ended(); ++count) {
      begin_add(2, 2, "a", 3s, [](const Result<std::string>&) {});
      run_for(50ms);
    }
    return has_ended();
  };
  const auto is_learner = [&] {
    const Member* const member = replica(2, 2)->raft()->configurations().current()->find(NodeId(3));
    return member != nullptr && member->role == MemberRole::learner;
  };
  kill(3);
  run_for(3s);
  join(3);
  ASSERT_TRUE(run_until(is_learner));
  server(3).computer.media.slow_down(700ms);
  ASSERT_TRUE(load([&] {
    const auto learner = replica(3, 2);
    return learner != nullptr && learner->raft() != nullptr && learner->raft()->log().stable() > Index(40);
  }));
  // The target starts only when the slow learner knows of it, so that both could be promoted in one step.
  server(4).options.make_machine = [](const GroupInfo&) -> std::unique_ptr<StateMachine> { return nullptr; };
  start(4);
  std::optional<Result<void>> moved;
  on(2).move(GroupId(2), {1, 4}, 30s, [&](Result<void> result) { moved = std::move(result); });
  ASSERT_TRUE(load([&, until = now() + 10s] { return now() >= until; }));
  server(4).options.make_machine = server(1).options.make_machine;
  start(4);
  ASSERT_TRUE(load([&] { return moved.has_value(); }));
  EXPECT_TRUE(*moved) << moved->error().message;
  EXPECT_TRUE(is_learner());
}

TEST_P(GroupPromotion, AMoveKeepsItsSourceWhileItsTargetDropsCommands) {
  ASSERT_TRUE(create({2, {1, 2, 3}}));
  on(1).move(GroupId(2), {3, 4}, 1s, [](const Result<void>&) {});
  ASSERT_TRUE(await_learner(2));
  send_too_much(2);
  run_for(10s);
  EXPECT_NE(replica(3, 2), nullptr);
}

}  // namespace
}  // namespace keel::test
