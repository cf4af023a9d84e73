// Moves whose elections need a vote that takes longer than a heartbeat interval.
#include "virtual_large_ranges.hpp"

namespace keel::test {
namespace {

using SlowVotes = LargeRangesTest;
INSTANTIATE_TEST_SUITE_P(Threads, SlowVotes, testing::Values(std::size_t{1}, std::size_t{3}));

TEST_P(SlowVotes, OfTheVoterThatLeavesAreAwaitedWhileAnotherIsDown) {
  found_range(5);
  make_leader(3, 1);
  kill(2);
  run_for(5s);
  disk(3).slow_down(150ms);
  begin_move(1, {3, 4});
  run_for(2s);
  ASSERT_TRUE(poll_until([&] { return !is_changing() && leader_of(1) != 0; }, 10s));
  EXPECT_EQ(run(1, 1, "add a"), "1");
  EXPECT_LE(replica(1, 1)->raft()->term(), Term(4));
}

TEST(DistantHosts, MoveASoleReplica) {
  VirtualHosts hosts(1, 1, {.delay = 60ms});
  hosts.found(4, with_ranges());
  ASSERT_TRUE(hosts.create(new_range(1, {}, {1})));
  ASSERT_EQ(word_of(submit_on(hosts, 1, 1, "add a")), "1");
  ASSERT_TRUE(hosts.move(1, {1, 4}, 1min));
  EXPECT_EQ(word_of(submit_on(hosts, 4, 1, "add a")), "2");
}

}  // namespace
}  // namespace keel::test
