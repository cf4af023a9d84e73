// Disks that fail, hang or fill up, and state machines that hang.
#include "guarantees.hpp"

namespace keel::test {
namespace {

using Kind = sim::KeyWrite::Kind;

TEST_P(Guarantees, AFailedSyncIsNeverAcknowledgedAndStopsTheMember) {
  found();
  cluster().kill(3);
  write(5);
  const std::uint64_t id = leader();
  const std::uint64_t other = 3 - id;
  disk(other).fail(sim::DiskOp::sync);
  EXPECT_FALSE(submit(id, {.key = "b"}, 3s));
  EXPECT_FALSE(is_ready(other));
  start_all();
  expect_all_writes();
}

TEST_P(Guarantees, TheOthersServeWhileTheLeadersDiskHangs) {
  found();
  const std::uint64_t id = leader();
  disk(id).hang(true);
  (void)submit(id, {.key = "b"}, 1s);
  farm().run_for(15s);
  EXPECT_NE(leader(), id);
  write(5);
  disk(id).heal();
  expect_all_writes();
}

TEST_P(Guarantees, FullDisksRefuseWritesServeReadsAndResumeWhenSpaceReturns) {
  found();
  write(5);
  const std::uint64_t first = leader();
  for (std::uint64_t id = 1; id <= 3; ++id)
    disk(id).set_capacity(disk(id).used_bytes() + 700'000);
  std::uint64_t stored = 0;
  for (std::size_t bytes = 10'000; bytes > 0; farm().run_for(200ms)) {
    if (!submit(first, {Kind::store, std::to_string(stored), 0, bytes}, 1s)) bytes /= 2;
    ASSERT_LT(++stored, 500u);
  }
  const std::uint64_t last = must(cluster().member(first)).node.raft().leader().value();
  EXPECT_FALSE(is_ready(last));
  EXPECT_EQ(must(count_on(last)), 5u);
  for (std::uint64_t id = 1; id <= 3; ++id)
    disk(id).heal();
  expect_all_writes();
}

TEST_P(Guarantees, DeletingOnFullDisksMakesRoomForWrites) {
  found();
  const std::uint64_t first = leader();
  for (std::uint64_t id = 1; id <= 3; ++id)
    disk(id).set_capacity(disk(id).used_bytes() + 700'000);
  std::uint64_t stored = 0;
  while (submit(first, {Kind::store, std::to_string(stored), 0, 10'000}, 2s))
    ASSERT_LT(++stored, 100u);
  while (stored > 0)
    must(submit(first, {Kind::erase, std::to_string(--stored)}));
  expect_all_writes();
}

TEST_P(Guarantees, TheOthersServeWhileOneDiskIsFull) {
  found();
  const std::uint64_t id = leader();
  const std::uint64_t full = id % 3 + 1;
  disk(full).set_capacity(disk(full).used_bytes() + 500'000);
  for (int key = 0; key < 80; ++key) {
    must(submit(id, {Kind::store, std::to_string(key), 0, 10'000}));
    farm().run_for(20ms);
  }
  write(5);
  disk(full).heal();
  expect_all_writes();
}

TEST_P(Guarantees, AMemberWhoseMachineHangsStopsLeadingAndServingUntilItResumes) {
  found({.is_threaded = true});
  const std::uint64_t id = leader();
  must(submit(id, {.key = "c"}, 1s));  // opens the session
  cluster().hang_machine(id, true);
  EXPECT_FALSE(submit(id, {.key = "b"}, 1s));
  farm().run_for(6s);
  EXPECT_FALSE(is_ready(id));
  EXPECT_NE(leader(), id);
  EXPECT_FALSE(cluster().back_up(id, {}));
  write(5);
  cluster().hang_machine(id, false);
  expect_all_writes();
  EXPECT_EQ(must(count_on(id, "b")), 1u);
}

TEST_P(Guarantees, AFollowerWhoseMachineHungCatchesUpThroughASnapshot) {
  found({.is_threaded = true, .log_bytes = 32u << 10});
  const std::uint64_t id = leader() % 3 + 1;
  cluster().hang_machine(id, true);
  write(60, 4000);
  farm().run_for(6s);
  EXPECT_FALSE(is_ready(id));
  cluster().hang_machine(id, false);
  expect_all_writes();
}

}  // namespace
}  // namespace keel::test
