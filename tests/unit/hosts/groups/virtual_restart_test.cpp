// Work takes no virtual time, so these tests show how long a restart waits for timers.
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class GroupRestart : public testing::Test, protected VirtualHosts {
 protected:
  void found_idle(std::uint64_t groups) {
    found(3);
    create_many(groups);
    ASSERT_TRUE(run_until([this] { return is_quiet(); }));
  }
  std::size_t serving_on(std::uint64_t id, std::uint64_t groups) {
    std::size_t count = 0;
    for (std::uint64_t group = 1; group <= groups; ++group)
      count += replica(id, group)->problem() ? 0u : 1u;
    return count;
  }
};

TEST_F(GroupRestart, ReplicasThatFindTheirLeadersMakeRoomForOthersAtOnce) {
  constexpr std::uint64_t groups = multi::Quiescence::max_settling + 100;
  found_idle(groups);
  kill(3);
  run_for(3s);
  start(3);
  const sim::SimTime started = now();
  ASSERT_TRUE(run_until([this] { return !replica(3, 1)->problem(); }));
  run_for(50ms);
  EXPECT_FALSE(replica(3, groups)->is_waiting());
  run_for(started + 700ms - now());  // each of the two batches waits 250 ms for a heartbeat
  EXPECT_EQ(serving_on(3, groups), groups);
}

TEST_F(GroupRestart, AfterAllHostsHaveRestartedNoGroupWaitsForAnElectionTimeout) {
  found_idle(30);
  kill_all();
  for (const std::uint64_t id : {1u, 2u, 3u})
    start(id);
  run_for(900ms);
  EXPECT_EQ(serving_on(1, 30), 30u);
}

}  // namespace
}  // namespace keel::test
