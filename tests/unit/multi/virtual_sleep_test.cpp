// Sleeping groups, and who leads them.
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
  std::uint64_t leads(std::uint64_t id) { return host(id).list({.limit = 0}).led_here; }
  Term term_of(std::uint64_t group) { return replica(leader_of(group), group)->raft()->term(); }
};

TEST_F(GroupSleep, IdleGroupsCostNoWork) {
  found(3);
  const std::uint64_t without = steps_of(10s);
  create_many(100);
  run_for(3s);
  const std::uint64_t syncs = host(1).list({}).syncs;
  EXPECT_LT(steps_of(10s), without + 200);
  EXPECT_EQ(host(1).list({}).syncs, syncs);
}

TEST_F(GroupSleep, AWriteOrAReadOnAnyHostNeedsNoElection) {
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

TEST_F(GroupSleep, AHeartbeatThatIsDueDoesNotFollowTheSleep) {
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

TEST_F(GroupSleep, ATimerFiresInASleepingGroup) {
  found(3);
  create_many(1);
  EXPECT_EQ(add(1, 1, "a 5000"), "later");
  run_for(3s);
  EXPECT_TRUE(is_quiet());
  run_for(3s);
  EXPECT_EQ(dynamic_cast<const Counters&>(replica(2, 1)->machine().own()).get("a"), "1");
}

TEST_F(GroupSleep, LeadersReturnWhenAHostIsKilledAndTheGroupsSleepWithoutIt) {
  found(3);
  create_many(60);
  kill(1);
  EXPECT_TRUE(all_get_leaders(60, 1s));
  run_for(5s);
  EXPECT_TRUE(is_quiet());
  EXPECT_EQ(host(2).list({.only = GroupFilter::unhealthy}).groups.size(), 60u);
  EXPECT_EQ(add(2, 60, "a"), "1");
  run_for(1s);
  start(1);
  run_for(5s);
  EXPECT_EQ(dynamic_cast<const Counters&>(replica(1, 60)->machine().own()).get("a"), "1");
  EXPECT_TRUE(is_quiet());
  EXPECT_GE(leads(1), 17u);
}

TEST_F(GroupSleep, LeadersReturnWhenAHostIsCutOffAndTheOldOnesServeNothing) {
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

TEST_F(GroupSleep, LeadersReturnWhenAHostRestartsWithinTheTimeout) {
  found(3);
  create_many(30);
  set_isolated(1, true);  // so that no connection is seen to close
  cut_power(1);
  start(1);
  set_isolated(1, false);
  EXPECT_TRUE(all_get_leaders(30, 2s));
}

TEST_F(GroupSleep, ALeaderReturnsWhenItsReplicaFailsWhileItsHostLives) {
  found(3);
  create_many(1);
  const std::uint64_t old = leader_of(1);
  replica(old, 1)->node()->give_up_joining({ErrorCode::failed, "planned by the test"});
  EXPECT_TRUE(all_get_leaders(1, 4s, old));
}

TEST_F(GroupSleep, ASleepingFollowerWinsIfNoOtherCan) {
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

TEST_F(GroupSleep, AReturningHostCatchesUpInAGroupWhoseOtherMembersAreAllNew) {
  found(5);
  create_many(1);
  kill(3);
  ASSERT_TRUE(move(1, {1, 4}));
  ASSERT_TRUE(move(1, {2, 5}));
  ASSERT_TRUE(poll_until([&] { return is_quiet(); }));
  start(3);
  EXPECT_TRUE(poll_until([&] { return !replica(3, 1)->problem(); }, 5s));
}

TEST_F(GroupSleep, APartialPartitionDoesNotKeepTheOthersAwake) {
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

TEST_F(GroupSleep, AHostThatIsDrainedLeadsNothing) {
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

}  // namespace
}  // namespace keel::test
