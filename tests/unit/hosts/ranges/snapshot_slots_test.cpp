#include "hosts/space/snapshot_slots.hpp"

#include <gtest/gtest.h>

namespace keel::test {
namespace {

using namespace std::chrono_literals;

TEST(SnapshotSlots, GoToTheLongestWaitWhileThatReplicaKeepsAsking) {
  const HostOptions options;
  multi::SnapshotSlots slots(options);
  Instant now{};
  const auto admits = [&](std::uint64_t group) { return slots.admit(GroupId(group), {}, now); };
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

TEST(SnapshotSlots, LeaveOneForEachHostWhileAnotherReadsNone) {
  const HostOptions options;
  multi::SnapshotSlots slots(options);
  const auto admits = [&](std::uint64_t group, std::uint64_t host, Duration time) {
    return slots.admit(GroupId(group), {NodeId(host)}, Instant() + time);
  };
  ASSERT_TRUE(admits(1, 3, 0s));
  slots.tick(Instant(), [&](GroupId) { return multi::SnapshotSlots::Use{options.log_bytes, 0, {NodeId(3)}}; });
  EXPECT_FALSE(admits(2, 3, 0s) || admits(2, 3, 5s));
  EXPECT_TRUE(admits(3, 4, 5s));
  EXPECT_FALSE(admits(4, 4, 5s));
}

}  // namespace
}  // namespace keel::test
