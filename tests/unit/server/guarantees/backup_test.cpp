// Backups, and recovery from one survivor.
#include "guarantees.hpp"

namespace keel::test {
namespace {

TEST_P(Guarantees, ABackupFromAMemberThatLagsHasEveryAnsweredWrite) {
  found({.has_sessions = true});
  cluster().kill(3);
  const LogPosition last = write(20);
  start(3);
  const SavedState backup = must(cluster().back_up(3, {}));
  deploy({.has_sessions = true}).restore(backup);
  expect_all_writes();
  const LogPosition next = write(1);
  EXPECT_GT(next.index, last.index);
  EXPECT_GT(next.term, last.term);
}

TEST_P(Guarantees, WithoutAMajorityOnlyALocalBackupSucceeds) {
  found();
  write(20);
  EXPECT_EQ(must(count_on(1)), 20u);
  cluster().kill(2);
  cluster().kill(3);
  EXPECT_FALSE(cluster().back_up(1, {.timeout = 2s}));
  const SavedState backup = must(cluster().back_up(1, {.local = true}));
  deploy().restore(backup);
  expect_all_writes();
}

TEST_P(Guarantees, OneSurvivorRecoversEveryWriteThatItHasAcknowledged) {
  found({.log_bytes = 32u << 10});
  cluster().kill(3);
  const LogPosition last = write(45, 4000);
  Deployment& survivor = cluster();
  survivor.cut_power(1);
  survivor.cut_power(2);
  deploy({.members = 1}).recover(survivor);
  expect_all_writes();
  EXPECT_GT(write(1).term, last.term);
}

TEST_P(Guarantees, ARecoveryNeverLeavesOutADamagedEntrySilently) {
  found();
  write(20, large);
  kill_all();
  damage(1, place_of_write(1, 10));
  Deployment& survivor = cluster();
  EXPECT_THAT([&] { deploy({.members = 1}).recover(survivor); },
              testing::ThrowsMessage<std::runtime_error>(testing::HasSubstr("damaged")));
}

}  // namespace
}  // namespace keel::test
