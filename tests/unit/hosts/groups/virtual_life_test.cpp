// Creating, moving, splitting and removing groups.
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;
class GroupLife : public HostsTest {};

TEST_P(GroupLife, AGroupServesOnEachHostAsSoonAsItIsCreatedAndAfterAPowerCut) {
  found(3);
  const sim::SimTime began = now();
  ASSERT_TRUE(create({7, {1, 2, 3}, "a-m"}));
  for (std::uint64_t id = 1; id <= 3; ++id)
    EXPECT_EQ(add(id, 7, "a"), std::to_string(id));
  EXPECT_LT(now() - began, 500ms);
  EXPECT_EQ(replica(3, 7)->info().data, "a-m");
  fill(1, 7);
  for (std::uint64_t id = 1; id <= 3; ++id)
    cut_power(id);
  for (std::uint64_t id = 1; id <= 3; ++id)
    start(id);
  EXPECT_EQ(get(2, 7, "a"), "3");
  EXPECT_GT(replica(2, 7)->raft()->log().first(), Index(5));
}

TEST_P(GroupLife, BadInputGetsANamedErrorAndChangesNothing) {
  found(4, [](HostOptions& options) { options.max_groups = 2; });
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  EXPECT_TRUE(create({1, {3, 2, 1}}, 4));
  EXPECT_EQ(code_of(create({1, {1, 2, 4}})), ErrorCode::exists);
  EXPECT_EQ(code_of(create({1, {1, 2, 3}, "other"})), ErrorCode::exists);
  for (const NewGroup& bad : {NewGroup{0, {1}}, NewGroup{~0ULL, {1}}, NewGroup{2, {}}, NewGroup{2, {1, 1}},
                              NewGroup{2, {1, 9}}, NewGroup{2, {0}}, NewGroup{2, {1}, std::string(1025, 'x')}})
    EXPECT_EQ(code_of(create(bad)), ErrorCode::invalid);
  for (const GroupMove bad : {GroupMove{4, 4}, GroupMove{1, 2}, GroupMove{1, 9}, GroupMove{0, 4}, GroupMove{1, 0}})
    EXPECT_EQ(code_of(move(1, bad)), ErrorCode::invalid);
  EXPECT_EQ(code_of(move(5, {1, 4})), ErrorCode::not_found);
  EXPECT_EQ(code_of(remove(5)), ErrorCode::not_found);
  EXPECT_EQ(code_of(split(1, {1})), ErrorCode::exists);
  EXPECT_EQ(code_of(split(1, {0})), ErrorCode::invalid);
  ASSERT_TRUE(create({2, {4}}));
  EXPECT_EQ(code_of(create({3, {1}})), ErrorCode::overloaded);
  EXPECT_EQ(code_of(split(1, {3, "m"})), ErrorCode::overloaded);
  EXPECT_TRUE(remove(2));
  EXPECT_TRUE(remove(2));
  EXPECT_EQ(code_of(create({2, {4}})), ErrorCode::exists);
  EXPECT_EQ(host(4).group(GroupId(2)).error().code, ErrorCode::not_found);
  const GroupList all = list(4);
  ASSERT_EQ(all.groups.size(), 1u);
  EXPECT_EQ(all.groups[0].voters, (std::vector<std::uint64_t>{1, 2, 3}));
  EXPECT_FALSE(all.groups[0].is_here || all.groups[0].is_changing);
}

TEST_P(GroupLife, GroupsServeAndElectWithoutTheCatalogue) {
  found(5);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  EXPECT_EQ(add(1, 1, "a"), "1");
  for (std::uint64_t id = 1; id <= 5; ++id)
    kill(id);
  start(1);
  start(2);
  EXPECT_EQ(add(1, 1, "a"), "2");
  EXPECT_EQ(code_of(create({2, {1, 2}})), ErrorCode::timed_out);
}

TEST_P(GroupLife, AReplicaMovesToAHostThatHasJoinedAndBack) {
  found(3);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  EXPECT_EQ(add(1, 1, "a"), "1");
  fill(1, 1);
  add_server();
  join(4);
  run_for(3s);
  const std::uint64_t leader = leader_of(1);
  ASSERT_TRUE(move(1, {leader, 4}));
  EXPECT_TRUE(move(1, {leader, 4}));
  EXPECT_EQ(replica(leader, 1), nullptr);
  EXPECT_EQ(add(4, 1, "a"), "2");
  kill(leader);
  start(leader);  // replays a catalogue in which it has the group
  run_for(3s);
  EXPECT_EQ(replica(leader, 1), nullptr);
  ASSERT_TRUE(move(1, {4, leader}));
  EXPECT_EQ(get(leader, 1, "a"), "2");
}

TEST_P(GroupLife, AMoveToAHostThatIsDownIsCancelledByTheOppositeOne) {
  found(5);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  kill(4);
  EXPECT_EQ(code_of(move(1, {3, 4}, 5s)), ErrorCode::timed_out);
  EXPECT_EQ(code_of(move(1, {2, 5})), ErrorCode::conflict);
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::conflict);
  EXPECT_EQ(add(3, 1, "a"), "1");
  EXPECT_TRUE(move(1, {4, 3}));
  start(4);
  run_for(5s);
  EXPECT_EQ(replica(4, 1), nullptr);
  EXPECT_EQ(replica(3, 1)->node()->status().members->members.size(), 3u);
}

// During a transfer of leadership, the step that adds the target waits in the leader's node.
TEST_P(GroupLife, AStepThatWaitsDoesNotOutlastTheCancellationOfItsMove) {
  found(5);
  ASSERT_TRUE(create({1, {3, 4, 5}}));
  ASSERT_EQ(add(3, 1, "a"), "1");
  const std::uint64_t leader = leader_of(1);
  const std::uint64_t dead = leader == 5 ? 4 : 5;
  kill(dead);
  run_for(5s);
  replica(leader, 1)->node()->transfer_leadership(NodeId(dead), {});
  EXPECT_EQ(code_of(move(1, {dead, 2}, 400ms)), ErrorCode::timed_out);
  EXPECT_TRUE(move(1, {2, dead}));
  run_for(10s);
  EXPECT_EQ(replica(leader, 1)->node()->status().members->members.size(), 3u);
}

TEST_P(GroupLife, AnEarlierReplicaNeverAnswersForTheOneThatComesBack) {
  found(5);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  run_for(1s);
  kill(3);
  ASSERT_TRUE(move(1, {3, 4}));
  start(3);
  host(3).core().group().node().stop();  // its catalogue lags
  EXPECT_EQ(code_of(move(1, {4, 3}, 5s)), ErrorCode::timed_out);
  kill(3);
  start(3);
  EXPECT_TRUE(move(1, {4, 3}));
  EXPECT_EQ(add(3, 1, "a"), "1");
}

TEST_P(GroupLife, AMoveEndsBesideARebuildThatDoesNot) {
  found(5);
  create_many(1);
  ASSERT_EQ(add(1, 1, "a"), "1");
  join(2);
  ASSERT_TRUE(run_until([&] { return host(1).parts().catalogue.find(GroupId(1))->is_changing(); }));
  kill(2);
  ASSERT_TRUE(move(1, {3, 4}));
  EXPECT_EQ(replica(3, 1), nullptr);
  EXPECT_TRUE(list(1).groups.at(0).is_changing);
  ASSERT_TRUE(move(1, {2, 5}));
  kill(1);
  run_for(3s);
  EXPECT_EQ(add(5, 1, "a"), "2");
}

TEST_P(GroupLife, ASplitFailsIfItsParentIsRemovedBeforeAMajorityHasTheChild) {
  found(5);
  create_many(1);
  ASSERT_EQ(add(1, 1, std::string(200'000, 'z')), "1");
  for (std::uint64_t id = 2; id <= 3; ++id)
    server(id).computer.media.slow_down(30ms);
  Result<void> result;
  on(2).split(GroupId(1), {2, "m"}, 1min, [&](const Result<void>& ended) { result = ended; });
  ASSERT_TRUE(run_until([&] {
    const multi::Listing* const child = host(1).parts().catalogue.find(GroupId(2));
    return child != nullptr && !child->born_on.empty();
  }));
  ASSERT_TRUE(remove(1));
  run_for(5s);
  EXPECT_EQ(code_of(result), ErrorCode::not_found);
  EXPECT_THAT(list(1).groups, testing::IsEmpty());
}

TEST_P(GroupLife, AHostThatWasDownDeletesWhatWasRemovedOrMovedAway) {
  found(4);
  create_many(2);
  kill(3);
  ASSERT_TRUE(remove(1));
  ASSERT_TRUE(move(2, {3, 4}));
  start(3);
  EXPECT_TRUE(poll_until([&] { return list(3).here == 0; }));
  EXPECT_EQ(add(4, 2, "a"), "1");
}

TEST_P(GroupLife, AHostThatLostItsDiskGetsItsReplicasBackWithoutVotingTwice) {
  found(3);
  create_many(4);
  ASSERT_TRUE(split(1, {9, "m"}));
  EXPECT_EQ(add(1, 9, "z"), "1");
  kill(3);
  run_for(3s);
  join(3);
  ASSERT_TRUE(poll_until([&] { return replica(3, 9) != nullptr; }));
  EXPECT_FALSE(replica(3, 9)->label().is_founder());
  ASSERT_TRUE(poll_until([&] { return std::ranges::none_of(list(1).groups, &GroupStatus::is_changing); }));
  kill(1);
  EXPECT_EQ(add(3, 9, "z"), "2");
  EXPECT_EQ(add(3, 4, "a"), "1");
}

TEST_P(GroupLife, ASplitGivesTheChildItsKeysOnceAlsoIfItIsReplayed) {
  found(3, [](HostOptions& options) { options.sessions.emplace(); });
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  EXPECT_EQ(add(1, 1, "a"), "1");
  EXPECT_EQ(add(1, 1, "z"), "1");
  ASSERT_TRUE(split(1, {2, "m"}));
  EXPECT_TRUE(split(1, {2, "m"}, 2));
  EXPECT_EQ(add(2, 1, "z"), "elsewhere");
  EXPECT_EQ(add(3, 2, "z"), "2");
  EXPECT_EQ(replica(3, 2)->info().parent, 1u);
  const Term term = replica(1, 2)->raft()->term();
  for (std::uint64_t id = 1; id <= 3; ++id)
    cut_power(id);
  for (std::uint64_t id = 1; id <= 3; ++id)
    start(id);
  EXPECT_EQ(get(1, 1, "a"), "1");
  EXPECT_EQ(add(1, 2, "z"), "3");
  EXPECT_GT(replica(1, 2)->raft()->term(), term);
}

TEST_P(GroupLife, ASplitWithoutDiskSpaceCanBeRepeated) {
  found(1);
  ASSERT_TRUE(create({1, {1}}));
  for (char key = 'n'; key <= 'z'; ++key)
    ASSERT_EQ(add(1, 1, std::string(40'000, key)), "1");
  run_for(10s);
  sim::SimMedia& media = server(1).computer.media;
  media.set_capacity(media.used_bytes() + (200u << 10));
  run_for(10s);
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::overloaded);
  media.heal();
  run_for(2s);
  EXPECT_TRUE(split(1, {2, "m"}));
  EXPECT_EQ(get(1, 2, std::string(40'000, 'z')), "1");
  EXPECT_EQ(add(1, 1, "a"), "1");
}

TEST_P(GroupLife, ASplitThatTheMachineRefusesChangesNothing) {
  found(3);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  const auto refused = split(1, {2, "~~"});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error(), (Error{ErrorCode::invalid, "not my key"}));
  EXPECT_TRUE(split(1, {2, "m"}));
}

TEST_P(GroupLife, AHostThatSkippedASplitThroughASnapshotGetsTheChildFromItsPeers) {
  found(3);
  create_many(1);
  EXPECT_EQ(add(1, 1, "z"), "1");
  kill(3);
  ASSERT_TRUE(split(1, {2, "m"}));
  fill(1, 1);
  start(3);
  ASSERT_TRUE(poll_until([&] { return replica(3, 2) != nullptr; }));
  EXPECT_EQ(get(3, 2, "z"), "1");
  EXPECT_EQ(get(3, 1, "z"), "elsewhere");
}

TEST_P(GroupLife, APowerCutAtEachStepOfASplitOrARemovalLosesNothing) {
  for (std::uint64_t nth = 1; nth <= 40 && !HasFailure(); ++nth) {
    SCOPED_TRACE(nth);
    VirtualHosts hosts(nth, GetParam());
    hosts.found(1);
    ASSERT_TRUE(hosts.create({1, {1}}));
    ASSERT_EQ(hosts.add(1, 1, "z"), "1");
    hosts.server(1).computer.media.crash_at(nth);
    hosts.on(1).split(GroupId(1), {2, "m"}, 5s, [&](const Result<void>& done) {
      if (done) hosts.on(1).remove(GroupId(1), 5s, [](const Result<void>&) {});
    });
    hosts.run_for(1s);
    hosts.server(1).computer.media.crash_at(0);
    hosts.cut_power(1);
    hosts.start(1);
    hosts.run_for(5s);
    EXPECT_TRUE(hosts.replica(1, 1) == nullptr || hosts.split(1, {2, "m"}));
    EXPECT_EQ(hosts.get(1, 2, "z"), "1") << hosts.log;
  }
}

TEST_P(GroupLife, AMachineThatCannotBeMadeStopsOnlyItsReplica) {
  found(3, [](HostOptions& options) {
    options.make_machine = [id = options.id](const GroupInfo& info) {
      if (id == 3 && info.id == 2) throw std::runtime_error("out of cheese");
      return std::make_unique<Counters>();
    };
  });
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  ASSERT_TRUE(create({2, {1, 2, 3}}));
  EXPECT_THAT(add(3, 2, "a"), HasSubstr("out of cheese"));
  EXPECT_EQ(add(1, 2, "a"), "1");
  EXPECT_EQ(add(3, 1, "a"), "1");
  const GroupList sick = list(3, {.only = GroupFilter::unhealthy});
  ASSERT_EQ(sick.groups.size(), 1u);
  EXPECT_EQ(sick.groups[0].info.id, 2u);
}

TEST_P(GroupLife, AReplicaWhoseFirstEntryIsDamagedServes) {
  found(3);
  create_many(1);
  EXPECT_EQ(add(1, 1, "a"), "1");
  const ClusterId cluster = host(1).core().group().node().raft().genesis()->cluster_id();
  kill(1);
  ASSERT_EQ(flip_first(server(1).computer.media, fmt::format("{:x}/1", cluster.value())), 1);
  start(1);
  run_for(5s);
  EXPECT_EQ(get(1, 1, "a"), "1");
}

TEST_P(GroupLife, TwoHostsWithDamageInDifferentGroupsBothRecover) {
  found(3);
  create_many(2);
  const std::vector<std::string> keys{"first-damaged-key", "second-damaged-key"};
  for (std::uint64_t id = 1; id <= 2; ++id)
    EXPECT_EQ(add(id, id, keys[id - 1]), "1");
  run_for(1s);
  for (std::uint64_t id = 1; id <= 2; ++id) {
    kill(id);
    ASSERT_EQ(flip_first(server(id).computer.media, keys[id - 1]), 1);
  }
  start(1);
  start(2);
  run_for(10s);
  for (std::uint64_t id = 1; id <= 2; ++id)
    EXPECT_EQ(get(id, id, keys[id - 1]), "1");
}

TEST_P(GroupLife, AFailedSyncStopsTheHostAndTheOthersGoOn) {
  found(3);
  create_many(3);
  server(1).computer.media.fail_all(sim::DiskOp::sync, true);
  for (std::uint64_t group = 1; group <= 3; ++group)
    (void)add(2, group, "b");
  EXPECT_THAT(add(1, 1, "a"), HasSubstr("stopping"));
  for (std::uint64_t group = 1; group <= 3; ++group)
    EXPECT_EQ(add(2, group, "a"), "1");
}

TEST_P(GroupLife, AReplicaRefusesAHostsDirectory) {
  found(1);
  kill(1);
  sim::SimPlatform platform(server(1).computer);
  Counters machine;
  ServerCore replica({.platform = platform, .open_peers = {}});
  const auto opened =
      replica.open({.cluster = "shop", .id = 1, .members = server(1).options.hosts, .directory = "data"}, machine);
  replica.stop();
  platform.executor().drop();
  ASSERT_EQ(code_of(opened), ErrorCode::wrong_node);
  EXPECT_THAT(opened.error().message, HasSubstr("belongs to a keel::Host"));
}

INSTANTIATE_TEST_SUITE_P(Threads, GroupLife, one_thread_and_three);

}  // namespace
}  // namespace keel::test
