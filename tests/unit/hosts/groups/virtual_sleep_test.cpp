// Sleeping groups, and who leads them.
#include "seeds.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class GroupSleep : public HostsTest {
 protected:
  std::uint64_t steps_of(Duration time) {
    const std::uint64_t before = steps();
    run_for(time);
    return steps() - before;
  }
  // Without any call of a user.
  bool all_get_leaders(std::uint64_t groups, Duration within, std::uint64_t but_not = 0) {
    return poll_until(
        [&] {
          for (std::uint64_t group = 1; group <= groups; ++group) {
            if (const std::uint64_t leader = leader_of(group); leader == 0 || leader == but_not) return false;
          }
          return true;
        },
        within);
  }
  std::uint64_t leads(std::uint64_t id) { return list(id, {.limit = 0}).led_here; }
  Term term_of(std::uint64_t group) { return replica(leader_of(group), group)->raft()->term(); }
};

TEST_P(GroupSleep, IdleGroupsCostNoWork) {
  found(3);
  const std::uint64_t without = steps_of(10s);
  create_many(100);
  run_for(3s);
  const std::uint64_t syncs = list(1).syncs;
  EXPECT_LT(steps_of(10s), without + 200);
  EXPECT_LE(list(1).syncs, syncs + 4);  // two probes, and perhaps a new file
}

TEST_P(GroupSleep, AWriteOrAReadOnAnyHostNeedsNoElection) {
  found(3);
  create_many(1);
  const Term term = term_of(1);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    for (const bool writes : {true, false}) {
      run_for(5s);
      ASSERT_TRUE(is_quiet());
      const sim::SimTime began = now();
      EXPECT_EQ(writes ? add(id, 1, "a") : get(id, 1, "a"), std::to_string(id));
      EXPECT_LT(now() - began, 5ms);
    }
  }
  EXPECT_EQ(term_of(1), term);
}

TEST_P(GroupSleep, AHeartbeatThatIsDueDoesNotFollowTheSleep) {
  if (GetParam() > 1) GTEST_SKIP() << "the test calls a node between two exact steps";
  found(3);
  create_many(1);
  const auto leader = replica(leader_of(1), 1);
  leader->node()->wake();
  run_for(1ms);
  leader->node()->expire(Timer::heartbeat);
  ASSERT_TRUE(leader->node()->sleep([] {}));
  const auto follower = replica(leader_of(1) % 3 + 1, 1);
  EXPECT_FALSE(run_until([&] { return !follower->raft()->is_asleep(); }, 50ms));
}

TEST_P(GroupSleep, ATimerFiresInASleepingGroup) {
  found(3);
  create_many(1);
  EXPECT_EQ(add(1, 1, "a 5000"), "later");
  run_for(3s);
  EXPECT_TRUE(is_quiet());
  run_for(3s);
  EXPECT_EQ(dynamic_cast<const Counters&>(replica(2, 1)->machine().own()).get("a"), "1");
}

TEST_P(GroupSleep, LeadersReturnWhenAHostIsKilledAndTheGroupsSleepWithoutIt) {
  found(3);
  create_many(60);
  kill(1);
  EXPECT_TRUE(all_get_leaders(60, 1s));
  run_for(5s);
  EXPECT_TRUE(is_quiet());
  EXPECT_EQ(list(2, {.only = GroupFilter::unhealthy}).groups.size(), 60u);
  EXPECT_EQ(add(2, 60, "a"), "1");
  run_for(1s);
  start(1);
  run_for(5s);
  EXPECT_EQ(dynamic_cast<const Counters&>(replica(1, 60)->machine().own()).get("a"), "1");
  EXPECT_TRUE(is_quiet());
  EXPECT_GE(leads(1), 17u);
}

TEST_P(GroupSleep, LeadersReturnWhenAHostIsCutOffAndTheOldOnesServeNothing) {
  found(3);
  create_many(30);
  const std::uint64_t old = leader_of(1);
  set_isolated(old, true);
  EXPECT_TRUE(all_get_leaders(30, 2s, old));
  EXPECT_EQ(add(old % 3 + 1, 1, "a"), "1");
  EXPECT_NE(get(old, 1, "a", 1s), "0");
  run_for(2s);
  EXPECT_EQ(leads(old), 0u);
  set_isolated(old, false);
  EXPECT_EQ(get(old, 1, "a"), "1");
  EXPECT_TRUE(poll_until([&] { return is_quiet(); }, 10s));
}

TEST_P(GroupSleep, LeadersReturnWhenAHostRestartsWithinTheTimeout) {
  found(3);
  create_many(30);
  set_isolated(1, true);  // so that no connection is seen to close
  cut_power(1);
  start(1);
  set_isolated(1, false);
  EXPECT_TRUE(all_get_leaders(30, 2s));
}

TEST_P(GroupSleep, ALeaderReturnsWhenItsReplicaFailsWhileItsHostLives) {
  found(3);
  create_many(1);
  const std::uint64_t old = leader_of(1);
  replica(old, 1)->node()->give_up_joining({ErrorCode::failed, "planned by the test"});
  EXPECT_TRUE(all_get_leaders(1, 4s, old));
}

TEST_P(GroupSleep, ASleepingFollowerWinsIfNoOtherCan) {
  found(3);
  create_many(1);
  const std::uint64_t leader = leader_of(1);
  const std::uint64_t lagging = leader % 3 + 1;
  set_isolated(lagging, true);
  EXPECT_EQ(add(leader, 1, "a"), "1");
  run_for(3s);
  ASSERT_TRUE(replica(lagging % 3 + 1, 1)->raft()->is_asleep());
  kill(leader);
  set_isolated(lagging, false);
  EXPECT_TRUE(all_get_leaders(1, 3s));
  EXPECT_EQ(get(lagging, 1, "a"), "1");
}

TEST_P(GroupSleep, AReturningHostCatchesUpInAGroupWhoseOtherMembersAreAllNew) {
  found(5);
  create_many(1);
  kill(3);
  ASSERT_TRUE(move(1, {1, 4}));
  ASSERT_TRUE(move(1, {2, 5}));
  ASSERT_TRUE(poll_until([&] { return is_quiet(); }));
  start(3);
  EXPECT_TRUE(poll_until([&] { return !replica(3, 1)->problem(); }, 5s));
}

TEST_P(GroupSleep, APartialPartitionDoesNotKeepTheOthersAwake) {
  found(3);
  create_many(1);
  const std::uint64_t leader = leader_of(1);
  const Term term = term_of(1);
  set_cut(leader, leader % 3 + 1, true);
  set_cut(leader % 3 + 1, leader, true);
  run_for(3s);
  const auto other = replica((leader + 1) % 3 + 1, 1);
  EXPECT_FALSE(run_until([&] { return !other->raft()->is_asleep() || !replica(leader, 1)->raft()->is_asleep(); }, 10s));
  EXPECT_EQ(term_of(1), term);
}

TEST_P(GroupSleep, AHostThatIsDrainedLeadsNothing) {
  found(3);
  create_many(30);
  ASSERT_TRUE(create({31, {1}}));
  EXPECT_EQ(add(1, 31, "a"), "1");
  EXPECT_TRUE(wait<void>([&](Completion<void> done) { on(1).drain(2s, std::move(done)); }));
  run_for(5s);
  EXPECT_EQ(leads(1), 1u);
  EXPECT_NEAR(static_cast<double>(leads(2)), 15, 2);
  EXPECT_TRUE(is_quiet());
}

TEST_P(GroupSleep, AHostWhoseIdleDiskHangsHandsOverUntilItAnswersAgain) {
  found(3);
  create_many(30);
  server(1).computer.media.hang(true);
  EXPECT_TRUE(all_get_leaders(30, 12s, 1));
  EXPECT_THAT(ask(1, "/ready"), testing::HasSubstr("disk is not responding"));
  server(1).computer.media.hang(false);
  run_for(5s);
  EXPECT_GE(leads(1), 8u);
  EXPECT_THAT(ask(1, "/ready"), testing::StartsWith("200"));
}

TEST_P(GroupSleep, ManyGroupsElectABatchAtATimeAndEachOnce) {
  constexpr std::uint64_t groups = 600;
  if (!all_seeds) GTEST_SKIP() << "too slow with sanitizers";
  found(3);
  create_many(3 * groups);
  ASSERT_GT(leads(1), groups - 40);
  std::vector<Term> terms;
  for (std::uint64_t group = 1; group <= 3 * groups; ++group)
    terms.push_back(term_of(group));
  kill(1);
  std::uint64_t most_awake = 0;
  for (int look = 0; look < 60; ++look) {
    run_for(10ms);
    most_awake = std::max(most_awake, list(2, {.limit = 0}).awake);
  }
  EXPECT_LE(most_awake, GetParam() * multi::Quiescence::max_settling + 2 * multi::Balancer::transfers_per_tick);
  ASSERT_TRUE(all_get_leaders(3 * groups, 1s));
  for (std::uint64_t group = 1; group <= 3 * groups; ++group)
    ASSERT_LE(term_of(group), terms[group - 1] + 2) << group;  // one more if the leadership was balanced
}

TEST_P(GroupSleep, TheHostWithTheHighestPriorityLeadsAndEqualOnesShare) {
  found(3);
  create_many(60);
  ASSERT_THAT(ask(1, "/members", R"({"changes": "2 priority=200"})"), testing::StartsWith("200"));
  EXPECT_TRUE(poll_until([&] { return leads(2) == 60 && is_quiet(); }));
  kill(2);
  EXPECT_TRUE(poll_until([&] { return leads(1) >= 28 && leads(3) >= 28; }));
  start(2);
  EXPECT_TRUE(poll_until([&] { return leads(2) == 60; }));
  EXPECT_TRUE(wait<void>([&](Completion<void> done) { on(2).drain(10s, std::move(done)); }));
  run_for(5s);
  EXPECT_EQ(leads(2), 0u);
  EXPECT_TRUE(is_quiet());
}

// Whether the votes split depends on when the survivors notice the loss, so each host is lost once.
TEST(GroupElections, ASplitVoteIsRepeatedWithoutWaitingForTheTimeout) {
  int split_votes = 0;
  for (std::uint64_t leader = 1; leader <= 3; ++leader) {
    VirtualHosts hosts(1, 1, {.delay = 30ms});  // longer than the followers' turns are apart
    hosts.found(3);
    hosts.create_many(6);
    std::uint64_t group = 1;
    while (hosts.leader_of(group) != leader)
      ASSERT_LE(++group, 6u);
    const auto survivor = hosts.replica(leader % 3 + 1, group);
    const Term term = survivor->raft()->term();
    hosts.kill(leader);
    EXPECT_TRUE(hosts.poll_until([&] { return hosts.leader_of(group) != 0; }, 800ms));
    EXPECT_LE(survivor->raft()->term(), term + 2);
    split_votes += survivor->raft()->term() == term + 2 ? 1 : 0;
  }
  EXPECT_GT(split_votes, 0);
}

TEST(GroupThreads, LeadersReturnWhenOneThreadHangsWhileItsHostLives) {
  VirtualHosts hosts(1, 2);
  hosts.found(3);
  hosts.create_many(30);
  hosts.server(1).process->loops[0].timers().pause();
  hosts.run_for(4s);
  for (std::uint64_t group = 1; group <= 30; ++group)
    EXPECT_EQ(hosts.add(2, group, "a", 100ms), "1") << group;
  EXPECT_THAT(hosts.ask(1, "/groups"), testing::HasSubstr("a thread of this host does not respond"));
  EXPECT_THAT(hosts.ask(1, "/ready"), testing::StartsWith("503"));
  hosts.server(1).process->loops[0].timers().resume();
  for (std::uint64_t group = 1; group <= 30; ++group)
    EXPECT_EQ(hosts.get(1, group, "a"), "1");
  EXPECT_TRUE(hosts.poll_until([&] { return hosts.is_quiet(); }));
}

TEST(GroupThreads, ARemovalWaitsForASlowThreadButNotForAStalledOne) {
  VirtualHosts hosts(1, 2);
  hosts.found(3);
  hosts.create_many(3);
  const auto for_loops = [&](void (sim::SimExecutor::*call)()) {
    for (sim::LaggingLoop& loop : hosts.server(1).process->loops)
      (loop.timers().*call)();
  };
  for (const std::uint64_t through : {1u, 2u}) {
    const auto held = hosts.replica(1, through);
    for_loops(&sim::SimExecutor::pause);
    hosts.later(400ms, [&] { for_loops(&sim::SimExecutor::resume); });
    ASSERT_TRUE(hosts.remove(through, through));
    ASSERT_FALSE(held->calls());
    EXPECT_EQ(held->calls().error().code, ErrorCode::not_found);
    hosts.run_for(1s);
  }
  for_loops(&sim::SimExecutor::pause);
  EXPECT_TRUE(hosts.remove(3));
  for_loops(&sim::SimExecutor::resume);
}

TEST(GroupThreads, TheirNumberMayChangeWithEachRestart) {
  VirtualHosts hosts;
  hosts.found(1);
  hosts.create_many(8, {1});
  int count = 0;
  for (const std::size_t threads : {4u, 2u, 1u}) {
    hosts.server(1).options.threads = threads;
    hosts.start(1);
    ++count;
    for (std::uint64_t group = 1; group <= 8; ++group)
      EXPECT_EQ(hosts.add(1, group, "a" + std::string(20'000, ' ')), std::to_string(count));
  }
}

INSTANTIATE_TEST_SUITE_P(Threads, GroupSleep, one_thread_and_three);

}  // namespace
}  // namespace keel::test
