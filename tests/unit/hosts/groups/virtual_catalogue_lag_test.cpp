// Hosts whose copy of the catalogue is out of date.
#include <set>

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

TEST_P(CatalogueLag, AHostIsEitherRemovedOrGetsANewReplica) {
  std::set<bool> outcomes;
  for (int delay = 0; delay < 16; ++delay) {
    VirtualHosts hosts(1, GetParam());
    hosts.found(4);
    hosts.create_many(1, {1});
    hosts.later(delay * 200us, [&] { hosts.on(2).create({2, {4}}, 5s, [](const Result<void>&) {}); });
    (void)hosts.ask(1, "/members", R"({"changes":"4 none"})");
    hosts.run_for(2s);
    const bool stays = hosts.host(1).core().group().node().raft().cluster().is_member(NodeId(4));
    EXPECT_EQ(hosts.list(1).in_cluster, stays ? 2u : 1u) << delay;
    outcomes.insert(stays);
  }
  EXPECT_EQ(outcomes.size(), 2u);
}

TEST_P(CatalogueLag, AHostWhoseRemovalHasFailedGetsReplicasAgainLater) {
  found(4);
  create_many(1);
  ASSERT_TRUE(
      wait<multi::Hosts>([&](Completion<multi::Hosts> done) { on(1).prepare_removal({NodeId(4)}, std::move(done)); }));
  const multi::Listings& state = host(1).parts().catalogue.state();
  EXPECT_EQ(multi::decode_record<multi::Listings>(multi::bytes_in(multi::encode_record(state))), state);
  EXPECT_EQ(code_of(move(1, {3, 4})), ErrorCode::conflict);
  run_for(3min);
  EXPECT_TRUE(move(1, {3, 4}));
  EXPECT_TRUE(state.retired.empty());
}

TEST_P(CatalogueLag, AHostGetsNoReplicasWhileItsRemovalWaitsForANewVoter) {
  found(4);
  create_many(1);
  std::vector<std::optional<ErrorCode>> results;
  for (const Duration pause : {2s, 58s}) {
    later(pause, [&] {
      on(2).move(GroupId(1), {3, 4}, 1s, [&](const Result<void>& moved) { results.push_back(code_of(moved)); });
    });
  }
  (void)ask(1, "/members", R"({"changes":"5 voter 10.0.0.5:7101, 4 none"})");
  ASSERT_TRUE(run_until([&] { return results.size() == 2; }));
  EXPECT_THAT(results, testing::Each(ErrorCode::conflict));
}

TEST_P(CatalogueLag, NeitherANewDiskNorAnotherRemovalEndsARetirement) {
  found(4);
  create_many(1);
  ASSERT_TRUE(
      wait<multi::Hosts>([&](Completion<multi::Hosts> done) { on(1).prepare_removal({NodeId(4)}, std::move(done)); }));
  join(4);
  run_for(10s);
  EXPECT_EQ(code_of(move(1, {3, 4})), ErrorCode::conflict);
  (void)ask(1, "/members", R"({"changes":"4 none"})");
  (void)ask(1, "/members", R"({"changes":"4 admit"})");
  join(4);
  run_for(10s);
  EXPECT_EQ(code_of(move(1, {3, 4})), ErrorCode::conflict);
}

TEST_P(CatalogueLag, ARepeatedRemovalDoesNotHitAHostThatReturnsMeanwhile) {
  for (int delay = 0; delay < 12; ++delay) {
    VirtualHosts hosts(1, GetParam());
    hosts.found(4);
    hosts.create_many(1);
    (void)hosts.ask(1, "/members", R"({"changes":"4 none admit"})");
    hosts.run_for(5s);
    const std::uint64_t head = hosts.host(1).core().group().node().raft().leader().value();
    GroupCore& catalogue = hosts.host(head).core().group();
    const std::uint64_t asked = (head % 3) + 1;
    hosts.later(delay * 100us, [&] { hosts.set_isolated(asked, true); });
    hosts.later(12s, [&] {
      const MemberChange again{.id = NodeId(4), .role = MemberRole::learner, .address = "10.0.0.4:7101"};
      catalogue.calls().change_members({again}, {}, [](const Result<Index>&) {});
    });
    hosts.later(14s, [&] { hosts.set_isolated(asked, false); });
    (void)hosts.ask(asked, "/members", R"({"changes":"4 none admit"})");
    hosts.run_for(20s);
    EXPECT_TRUE(catalogue.node().raft().cluster().is_member(NodeId(4))) << delay;
  }
}

TEST_P(CatalogueLag, ARetirementThatAnotherRemovalHasOvertakenLasts) {
  found(4);
  create_many(1);
  (void)ask(1, "/members", R"({"changes":"4 none"})");
  run_for(5s);
  EXPECT_THAT(ask(1, "/members", R"({"changes":"4 none, 4 learner 10.0.0.4:7101"})"), testing::HasSubstr("twice"));
  const multi::Request late{.kind = multi::Request::Kind::retire, .voters = {NodeId(4)}};
  host(1).core().group().calls().submit(multi::encode_record(late), 5s, [](const Result<Applied>&) {});
  run_for(1s);
  (void)ask(1, "/members", R"({"changes":"4 admit"})");
  join(4);
  run_for(10s);
  EXPECT_EQ(code_of(move(1, {3, 4})), ErrorCode::conflict);
}

TEST_P(CatalogueLag, AHostJoinsAlthoughItFirstAsksARemovedHost) {
  found(5);
  create_many(1, {2, 3, 4});
  (void)ask(2, "/members", R"({"changes":"1 none"})");
  kill(3);
  run_for(30s);
  join(3);
  run_for(20s);
  EXPECT_EQ(add(3, 1, "a"), "1");
}

TEST_P(CatalogueLag, ARemovedHostGetsReplicasAsSoonAsItHasReturned) {
  found(4);
  create_many(1);
  (void)ask(1, "/members", R"({"changes":"4 none"})");
  (void)ask(1, "/members", R"({"changes":"4 admit"})");
  join(4);
  run_for(10s);
  EXPECT_TRUE(move(1, {3, 4}, 20s, 4));
}

TEST_P(CatalogueLag, AReplicaOnARemovedHostMovesWhenThatHostIsAddedAgain) {
  found(4);
  create_many(1, {4});
  ASSERT_EQ(add(4, 1, "a"), "1");
  ASSERT_TRUE(wait<Index>([&](Completion<Index> done) {
    host(1).core().group().calls().change_members({{.id = NodeId(4), .role = MemberRole::none}}, {}, std::move(done));
  }));
  run_for(30s);
  EXPECT_THAT(ask(1, "/groups"), testing::HasSubstr("its host was removed"));
  EXPECT_THAT(move(1, {4, 1}).error().message, testing::HasSubstr("add that host again"));
  (void)ask(1, "/members", R"({"changes":"4 admit"})");
  (void)ask(1, "/members", R"({"changes":"4 voter 10.0.0.4:7101"})");
  EXPECT_TRUE(move(1, {4, 1}));
  EXPECT_EQ(add(1, 1, "a"), "2");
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
