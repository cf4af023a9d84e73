// Servers that are not the host that they seem to be, and hosts whose options differ.
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class HostIdentity : public HostsTest {
 protected:
  static constexpr std::uint64_t groups = 12;

  // A server at another address, with the id of host 3.
  Server& add_twin() {
    Server& twin = add_server();
    twin.options.id = 3;
    twin.options.hosts = {{3, address_of(4) + ":7101"}};
    return twin;
  }
  std::vector<Term> terms() {
    std::vector<Term> all;
    for (std::uint64_t group = 1; group <= groups; ++group)
      all.push_back(replica(1, group)->raft()->term());
    return all;
  }
  void expect_rest_beside(std::uint64_t stray, std::uint64_t member) {
    ASSERT_TRUE(poll_until([&] { return list(member).led_here >= 3 && is_quiet(); }));
    const std::vector<Term> before = terms();
    start(stray);
    run_for(10s);
    EXPECT_EQ(terms(), before);
    for (int look = 0; look < 20; ++look, run_for(100ms))
      ASSERT_EQ(list(1).awake + list(member).awake, 0u);
    for (std::uint64_t group = 1; group <= groups; ++group)
      EXPECT_EQ(add(member, group, "a"), "1");
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, HostIdentity, one_thread_and_three);

TEST_P(HostIdentity, AReplacedServerThatBootsAgainDisturbsNoGroup) {
  found(3);
  create_many(groups);
  kill(3);
  run_for(3s);
  add_twin();
  join(4);
  run_for(20s);
  expect_rest_beside(3, 4);
}

TEST_P(HostIdentity, ACloneAtAnotherAddressDisturbsNoGroup) {
  found(3);
  create_many(groups);
  Server& clone = add_twin();
  clone.options.hosts.insert(server(3).options.hosts.begin(), server(3).options.hosts.end());
  clone.computer.media = server(3).computer.media.copy(1);
  expect_rest_beside(4, 3);
}

TEST_P(HostIdentity, HostsMayDifferInTheirLimitsOfSessions) {
  found(3, [](HostOptions& options) {
    if (options.id != 1) options.sessions = SessionLimits{.sessions = 5};
  });
  run_for(5s);
  add_server();
  join(4);
  server(2).options.sessions.reset();
  start(2);
  run_for(10s);
  ASSERT_TRUE(create({1, {1, 2, 4}}));
  EXPECT_EQ(add(add_client(true), 1, "a"), "1");
  EXPECT_EQ(get(4, 1, "a"), "1");
  EXPECT_THAT(ask(1, "/verify", R"({"group": 1})"), testing::HasSubstr(R"("outcome":"equal")"));
}

TEST_P(HostIdentity, NoOtherVoterCanStopUntilAHostWithANewDiskHasItsReplica) {
  found(5);
  create_many(1);
  kill(2);
  run_for(3s);
  join(2);
  ASSERT_TRUE(run_until([&] {
    Redundancy redundancy{.failures_tolerated = 1, .can_stop = {NodeId(3)}};
    host(1).parts().status_view.limit(redundancy);
    return !redundancy.can_stop.empty();
  }));
  kill(3);
  run_for(3s);
  EXPECT_EQ(add(1, 1, "a"), "1");
}

TEST_P(HostIdentity, AGroupThatIsCreatedRightAfterItsHostGotANewDiskServes) {
  found(3);
  kill(3);
  run_for(3s);
  join(3);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    on(id).create({id, {3}}, 20s, [](const Result<void>&) {});
    on(id).create({id + 3, {2, 3}}, 20s, [](const Result<void>&) {});
  }
  run_for(5s);
  for (std::uint64_t group = 1; group <= 6; ++group)
    EXPECT_EQ(add(3, group, "a"), "1") << group;
}

TEST_P(HostIdentity, AMoveAwayFromAHostThatDiedInItsRebuildCanBeCancelled) {
  found(5);
  create_many(1);
  join(3);
  ASSERT_TRUE(run_until([this] { return !replica(1, 1)->raft()->cluster().is_voter(NodeId(3)); }));
  kill(3);
  kill(4);
  run_for(3s);
  ASSERT_EQ(code_of(move(1, {3, 4}, 5s)), ErrorCode::timed_out);
  EXPECT_TRUE(move(1, {4, 3}));
  EXPECT_TRUE(move(1, {2, 5}));
  start(3);
  run_for(10s);
  EXPECT_TRUE(replica(1, 1)->raft()->cluster().is_voter(NodeId(3)));
}

}  // namespace
}  // namespace keel::test
