#include "server/multi/snapshot_slots.hpp"

#include <gtest/gtest.h>

namespace keel::test {
namespace {

using namespace std::chrono_literals;

TEST(SnapshotSlots, GoToTheLongestWaitWhileThatReplicaKeepsAsking) {
  const HostOptions options;
  multi::SnapshotSlots slots(options);
  Instant now{};
  const auto admits = [&](std::uint64_t group) { return slots.admit(GroupId(group), false, now); };
  const auto free_all = [&] { slots.tick(now, [](GroupId) { return multi::SnapshotSlots::Use{.bytes = 0}; }); };
  ASSERT_TRUE(admits(1) && admits(2));
  EXPECT_FALSE(admits(3) || admits(4));
  now += 5s;
  EXPECT_FALSE(admits(3) || admits(4));
  free_all();
  EXPECT_FALSE(admits(1));
  EXPECT_TRUE(admits(4));
  EXPECT_FALSE(admits(1));
  now += options.election_timeout;
  free_all();
  EXPECT_TRUE(admits(1));
}

}  // namespace
}  // namespace keel::test
