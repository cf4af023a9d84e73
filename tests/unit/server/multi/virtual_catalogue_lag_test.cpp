// Hosts whose copy of the catalogue is out of date.
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class CatalogueLag : public HostsTest {};
INSTANTIATE_TEST_SUITE_P(Threads, CatalogueLag, one_thread_and_three);

TEST_P(CatalogueLag, ARestartedHostDoesNotRemoveAHostThatHasReplicas) {
  found(4);
  create_many(1);
  kill(2);
  run_for(4s);
  ASSERT_TRUE(create({2, {4}}));
  start(2);
  EXPECT_THAT(ask(2, "/members", R"({"changes":"4 none"})"), testing::HasSubstr("host 4 has replicas"));
}

TEST_P(CatalogueLag, AGroupMovesAlthoughItsLeaderCannotReachTheLeaderOfTheCatalogue) {
  found(5);
  run_for(5s);
  const std::uint64_t head = host(1).core().group().node().raft().leader().value();
  std::vector<std::uint64_t> others{1, 2, 3, 4, 5};
  std::erase(others, head);
  create_many(1, {others[0], others[1], others[2]});
  ASSERT_EQ(add(others[0], 1, "a"), "1");
  const std::uint64_t leader = leader_of(1);
  set_cut(leader, head, true);
  run_for(5s);
  EXPECT_TRUE(move(1, {leader, others[3]}, 20s, head));
}

}  // namespace
}  // namespace keel::test
