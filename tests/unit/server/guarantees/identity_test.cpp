// Directories that are not the member's own, or no longer.
#include "guarantees.hpp"

namespace keel::test {
namespace {

TEST_P(Guarantees, ADirectoryIsRefusedForAnotherMemberOrCluster) {
  found();
  write(1);
  kill_all();
  MemberFiles other = cluster().copy_files(2);
  cluster().swap_files(1, other);
  EXPECT_FALSE(cluster().start(1));
  cluster().swap_files(1, other);
  farm().server(1).options.cluster = "other";
  EXPECT_EQ(code_of(cluster().start(1)), "wrong_cluster");
  farm().server(1).options.cluster = "shop";
  start_all();
  expect_all_writes();
}

TEST_P(Guarantees, ADirectoryOfAnotherClusterWithTheSameNameAndMembersTakesNoPart) {
  found();
  write(30);
  kill_all();
  MemberFiles foreign = cluster().copy_files(1);
  found();
  write(5);
  kill_all();
  cluster().swap_files(1, foreign);
  start(2);
  EXPECT_FALSE(cluster().start(1) && count_on(1));
  EXPECT_FALSE(count_on(2));
  kill_all();
  cluster().swap_files(1, foreign);
  start_all();
  expect_all_writes();
}

TEST_P(Guarantees, AMemberWithAnEmptyDirectoryFormsNoMajorityWithOneThatLags) {
  found();
  cluster().kill(3);
  write(5);
  kill_all();
  disk(1) = sim::SimMedia(1);
  farm().server(1).ranges.erase();
  start(3);
  (void)cluster().start(1);
  farm().run_for(5s);
  EXPECT_FALSE(count_on(3));
  start(2);
  EXPECT_EQ(must(count_on(3)), 5u);
}

TEST_P(Guarantees, ACopyFromBeforeTheLastStartFormsNoMajorityWithAMemberThatLags) {
  found();
  kill_all();
  MemberFiles copy = cluster().copy_files(1);
  start_all();
  expect_all_writes();
  farm().run_for(2s);
  cluster().kill(3);
  write(4);
  kill_all();
  cluster().swap_files(1, copy);
  start(3);
  EXPECT_FALSE(cluster().start(1) && count_on(1));
  EXPECT_FALSE(count_on(3));
  start(2);
  EXPECT_EQ(must(count_on(3)), 5u);
}

TEST_P(Guarantees, AReplacedDirectoryTakesPartOnlyByJoiningAgainAndCausesNoElection) {
  found();
  write(5);
  cluster().kill(1);
  MemberFiles old = cluster().copy_files(1);
  farm().lose_disk(1);
  farm().run_for(3s);
  start(1);
  farm().run_for(5s);
  cluster().kill(1);
  const Term term = write(1).term;
  cluster().swap_files(1, old);
  farm().server(1).options.start = Start::new_cluster;  // which may not join
  EXPECT_FALSE(cluster().start(1) && count_on(1));
  farm().run_for(10s);
  EXPECT_FALSE(is_ready(1));
  EXPECT_EQ(write(1).term, term);
  if (GetParam().is_range) return;  // a simulated disk has no folder of ranges that could be set aside

  cluster().kill(1);
  farm().server(1).options.start = Start::join_or_found;
  start(1);
  EXPECT_THAT(disk(1).files(), testing::Contains(testing::StartsWith("removed.")));
  farm().run_for(10s);
  EXPECT_TRUE(is_ready(1));
  EXPECT_EQ(write(1).term, term);
  expect_all_writes();
}

}  // namespace
}  // namespace keel::test
