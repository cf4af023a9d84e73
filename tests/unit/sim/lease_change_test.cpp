// While a leader has a lease, no other node leads: through changes of the lease and of the members, restarts and damage.
#include <gtest/gtest.h>

#include "keel/sim/world.hpp"
#include "sim/random/log_damage.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

class ChangingLease : public testing::Test {
 protected:
  explicit ChangingLease(WorldOptions options = {}) : world_(std::move(options)) { world_.elect(1); }

  void set_lease(Duration lease) {
    ASSERT_TRUE(world_.change_members({}, {.cluster = {.settings = ClusterSettings{.lease = lease}}}));
    world_.run_for(300ms);
  }
  // Node 1 keeps its role, because it is not running when the others move on.
  void expect_no_rival_during_lease() {
    world_.network().isolate(1);
    world_.pause(1);
    const Condition no_rival("no other node leads while node 1 has a lease", [](const World& world) {
      return world.leader() == NodeId(1) || !world.raft(1).lease_index(world.clock(1).now());
    });
    world_.run_while(no_rival, 30s);
    EXPECT_NE(world_.leader(), NodeId(1));
  }
  [[nodiscard]] bool has_lease() const { return world_.raft(1).lease_index(world_.clock(1).now()).has_value(); }

  World world_;
};

TEST_F(ChangingLease, IsNotShortenedByALateHeartbeat) {
  set_lease(100ms);
  world_.hold(Messages::of<Heartbeat>().first(2));
  world_.run_for(200ms);
  set_lease(10s);
  ASSERT_TRUE(has_lease());
  world_.pause(1);
  world_.release();
  world_.run_for(10ms);
  expect_no_rival_during_lease();
}

// Node 2 has promised ten seconds. Its log then says that there are no leases, and misses that they are back.
TEST_F(ChangingLease, OutlastsARestartOfAVoterThatLags) {
  world_.network().isolate(3);
  set_lease(10s);
  set_lease(0s);
  world_.crash(2);
  world_.restart(2);
  EXPECT_TRUE(world_.raft(2).has_promised_other_than(NodeId(3)));
  world_.run_for(11s);
  world_.crash(2);
  world_.restart(2);
  EXPECT_FALSE(world_.raft(2).has_promised_other_than(NodeId(3))) << "all promises have run out";
}

TEST_F(ChangingLease, OutlastsTheLossOfItsSetting) {
  set_lease(10s);
  ASSERT_TRUE(has_lease());
  world_.pause(1);
  world_.crash(2);
  ASSERT_TRUE(destroy_log_end(world_.disk(2), EndDamage::removed, 0));
  world_.checks().log_cut(NodeId(2));
  for (int start = 0; start < 2; ++start) {
    world_.restart(2);
    ASSERT_EQ(world_.raft(2).options().lease, Duration());
    world_.run_for(3s);
    EXPECT_TRUE(world_.raft(2).has_promised_other_than(NodeId(3)));
    world_.crash(2);
  }
}

TEST_F(ChangingLease, IsNotPromisedBeforeItIsOnRecord) {
  const auto longest = [&] { return world_.raft(2).promise_limit(); };
  EXPECT_EQ(longest(), Duration());
  world_.disk(2).slow_down(500ms);
  set_lease(10s);
  EXPECT_EQ(longest(), Duration());
  world_.run_for(6s);
  EXPECT_EQ(longest(), 10s);
}

class LeaseOfReplacedVoters : public ChangingLease {
 protected:
  LeaseOfReplacedVoters() : ChangingLease({.nodes = 5, .founders = 3, .lease = 10s}) {}
};

TEST_F(LeaseOfReplacedVoters, EndsWithThem) {
  const auto role = [](std::uint64_t id, MemberRole next) { return MemberChange{.id = NodeId(id), .role = next}; };
  ASSERT_TRUE(world_.change_members({role(4, MemberRole::learner), role(5, MemberRole::learner)}));
  world_.run_for(500ms);
  world_.drop(Messages::of<Heartbeat>().to(4) || Messages::of<Heartbeat>().to(5));
  world_.drop(Messages::of<VoteRequest>());
  for (int i = 0; i < 120; ++i) {  // their promises run out, while entries keep them up to date
    ASSERT_TRUE(world_.submit(1, "k=1").ok());
    world_.run_for(100ms);
  }
  ASSERT_TRUE(has_lease());
  world_.submit_async(1, "k=1");  // the new voters must answer something
  ASSERT_TRUE(world_.change_members(
      {role(2, MemberRole::none), role(3, MemberRole::none), role(4, MemberRole::voter), role(5, MemberRole::voter)}));
  world_.pause(1);
  world_.network().isolate(1);
  world_.network().clear_rules();
  expect_no_rival_during_lease();
}

}  // namespace
}  // namespace keel::sim
