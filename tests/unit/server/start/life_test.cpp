#include <array>
#include <map>
#include <string_view>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fleet.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

class JoinOrFound : public testing::TestWithParam<ServerKind>, public Fleet {
 protected:
  JoinOrFound() : Fleet(GetParam(), 3) {}
  void TearDown() override { EXPECT_FALSE(HasFailure()) << log(); }

  bool found() { return start({1, 2, 3}) && becomes_whole() && write(1, 7); }
  bool grow(std::uint64_t listed) { return start({add(listed).options.id}) && becomes_whole(); }
  bool stays_blank(std::uint64_t id) {
    return !run_until([&] { return at(id).stage() > StartStage::blank; }, 7s);
  }
  std::string reason(std::uint64_t id) { return at(id).node().status().why_no_leader; }
  std::map<std::string, std::vector<std::byte>> files(std::uint64_t id, const std::string& prefix = "") {
    std::map<std::string, std::vector<std::byte>> all;
    for (const std::string& name : at(id).computer.media.files()) {
      if (name.starts_with(prefix) && name != "identity")
        all[name.substr(prefix.size())] = at(id).computer.media.contents(name);
    }
    return all;
  }
};

INSTANTIATE_TEST_SUITE_P(Kind, JoinOrFound, testing::Values(ServerKind::replica, ServerKind::host),
                         [](const auto& kind) { return kind.param == ServerKind::host ? "host" : "replica"; });

TEST_P(JoinOrFound, WaitsForAClearAnswerOfEachFirstMember) {
  ASSERT_TRUE(start({1, 2}) && stays_blank(1));
  EXPECT_THAT(ask(1, "/health"), HasSubstr("200"));
  EXPECT_THAT(ask(1, "/ready"), testing::AllOf(HasSubstr("503"), HasSubstr("waits for node 3")));

  at(3).computer.tokens = {"the-token-of-another-cluster"};
  ASSERT_TRUE(start({3}) && stays_blank(1));
  EXPECT_THAT(reason(1), HasSubstr("another token"));

  at(3).computer.tokens = at(1).computer.tokens;
  at(3).options.members[2] = "mistyped:7101";
  ASSERT_TRUE(start({3}) && stays_blank(1));
  EXPECT_THAT(reason(1), HasSubstr("mistyped"));

  at(3).options.members = at(1).options.members;
  EXPECT_TRUE(start({3}) && becomes_whole());
}

TEST_P(JoinOrFound, NamesTheWayOutWhenMostVolumesAreLost) {
  ASSERT_TRUE(found());
  kill(3);
  set_address(3, "");
  lose_volume(1);
  lose_volume(2);
  ASSERT_TRUE(start({1, 2}) && stays_blank(1));
  ASSERT_TRUE(start({3}) && stays_blank(1));
  EXPECT_THAT(ask(1, "/ready"), HasSubstr(GetParam() == ServerKind::host ? "whole_log" : "keelctl recover"));
}

TEST_P(JoinOrFound, ALateFounderVotesWhenTheFirstHasLostItsVolume) {
  ASSERT_TRUE(start({1, 2, 3}) && run_until([&] { return at(1).stage() == StartStage::founder; }));
  kill(3);
  ASSERT_TRUE(run_until([&] { return at(1).is_ready_voter(); }) && write(1, 7));
  lose_volume(1);
  run_for(3s);
  EXPECT_TRUE(start({1, 3}) && becomes_whole() && has(1, 7));
}

TEST_P(JoinOrFound, BeginsAgainWhenMostFoundersAreLostBeforeTheFirstEntry) {
  ASSERT_TRUE(start({1, 2, 3}) && run_until([&] { return at(1).stage() == StartStage::founder; }));
  lose_volume(2);
  lose_volume(3);
  EXPECT_TRUE(start({2, 3}) && becomes_whole());
}

TEST_P(JoinOrFound, HeedsALaterMemberThatOnlyCalls) {
  for (std::uint64_t id = 1; id <= 3; ++id)
    at(id).options.join_through = {"kv-1:9101", "kv-2:9101", "kv-3:9101"};
  ASSERT_TRUE(found() && grow(3));
  for (std::uint64_t id = 1; id <= 3; ++id)
    lose_volume(id);
  // Node 1 may try to join, as long as node 4 still names the lost leader.
  const auto has_founded = [&] { return at(1).stage() == StartStage::founder || at(1).stage() == StartStage::member; };
  ASSERT_TRUE(start({1, 2, 3}) && !run_until(has_founded, 7s));
  kill(4);
  EXPECT_FALSE(run_until(has_founded, 7s));
  EXPECT_THAT(reason(1), HasSubstr("node 4 may have data"));
}

TEST_P(JoinOrFound, TakesOverAClusterThatWasFoundedAnotherWay) {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    at(id).options.start = Start::new_cluster;
    at(id).options.join_through.clear();
  }
  ASSERT_TRUE(found() && grow(4));
  lose_volume(2);
  for (const std::uint64_t id : {2u, 1u, 3u}) {
    at(id).options.start = Start::join_or_found;
    at(id).options.join_through = at(4).options.join_through;
    at(id).options.members = at(4).options.members;
    EXPECT_TRUE(start({id}) && becomes_whole() && has(id, 7));
  }
}

TEST_P(JoinOrFound, StartsAgainIfItLearnsLateOfAnotherGenesis) {
  ASSERT_TRUE(found());
  add(4).options.join_through = {"late:9101"};
  for (std::uint64_t id = 1; id <= 3; ++id)
    set_address(id, "");
  ASSERT_TRUE(start({4}));
  for (std::uint64_t id = 1; id <= 3; ++id)
    publish(id);
  fabric().set_name("late", {at(1).published});
  run_for(1s);
  EXPECT_EQ(at(4).node().status().failure.value().code, ErrorCode::conflict);
  fabric().set_name("late", {});
  ASSERT_TRUE(start({4}));
  fabric().set_name("late", {at(1).published});
  EXPECT_TRUE(becomes_whole());
}

TEST_P(JoinOrFound, ARemovedServerStaysOutUntilItsNextStartAndKeepsOneCopy) {
  ASSERT_TRUE(found() && grow(3));
  for (int round = 0; round < 2; ++round) {
    ASSERT_TRUE(start({4}) && becomes_whole() && remove(4));
    run_for(5s);
    EXPECT_FALSE(at(1).node().raft().cluster().is_member(NodeId(4)) || at(4).node().status().failure);
    kill(4);
    auto before = files(4);
    std::erase_if(before, [](const auto& file) { return file.first.starts_with("removed."); });
    ASSERT_TRUE(start({4}) && becomes_whole() && has(4, 7));
    EXPECT_TRUE(files(4, "removed.") == before);
  }
}

TEST_P(JoinOrFound, SettingAsideSurvivesAPowerCutAtEachStep) {
  ASSERT_TRUE(found() && grow(3));
  run_for(2s);  // a start would complete a write that the kill has interrupted
  kill(4);
  ASSERT_TRUE(remove(4));
  sim::SimMedia& media = at(4).computer.media;
  const sim::SimMedia old = media.copy(1);
  const auto before = files(4);
  for (std::uint64_t step = 1, cuts = 1; cuts > 0; step += GetParam() == ServerKind::host ? 3u : 1u) {
    kill(4);
    media = old.copy(step);
    media.crash_at(step);
    (void)start_unnamed(4);
    cuts = media.troubles().power_cuts;
    media.crash_at(0);
    ASSERT_TRUE(start_unnamed(4) && files(4, "removed.") == before) << step;
  }
  publish(4);
  EXPECT_TRUE(becomes_whole());
}

TEST_P(JoinOrFound, KeepsItsDataIfAnotherHistoryHasTheSameMembers) {
  ASSERT_TRUE(found() && grow(3));
  kill(4);
  set_address(4, "");
  for (std::uint64_t id = 1; id <= 3; ++id)
    lose_volume(id);
  ASSERT_TRUE(start({1, 2, 3}));
  run_for(10s);
  ASSERT_TRUE(at(1).is_ready_voter() && start({4}));
  run_for(2s);
  EXPECT_TRUE(files(4, "removed.").empty());
}

TEST_P(JoinOrFound, DoesNotJoinAnotherClusterOfTheSameName) {
  ASSERT_TRUE(found());
  add(0).options.members = {{4, "kv-4:7101"}, {5, "kv-5:7101"}};
  EXPECT_TRUE(start({4}) && stays_blank(4));
  EXPECT_THAT(reason(4), HasSubstr("another cluster"));
}

TEST_P(JoinOrFound, EmptyFirstServersJoinTheMembersThatHaveReplacedThem) {
  for (std::uint64_t id = 1; id <= 5; ++id)
    (id > 3 ? add(3) : at(id)).options.join_through = {"kv-1:9101", "kv-2:9101", "kv-3:9101"};
  at(4).options.join_through.emplace_back("kv-4:9101");
  at(5).options.join_through.emplace_back("kv-5:9101");
  ASSERT_TRUE(start({4, 5}) && found());
  for (std::uint64_t id = 1; id <= 3; ++id) {
    lose_volume(id);
    run_for(4s);
    ASSERT_TRUE(remove(id, 4));
  }
  run_for(5s);
  EXPECT_TRUE(start({1, 2, 3}) && becomes_whole() && has(1, 7));
}

TEST_P(JoinOrFound, ServersWithALongerListDoNotHoldUpTheFounding) {
  add(5);
  add(5);
  EXPECT_TRUE(start({1, 2, 3, 4, 5}) && becomes_whole_with_restarts());
}

TEST_P(JoinOrFound, AnotherServerMayStopOnceAReplacementIsReady) {
  ASSERT_TRUE(found());
  lose_volume(3);
  ASSERT_TRUE(start({3}) && run_until([&] { return !at(3).node().status().not_ready; }));
  kill(2);
  run_for(5s);
  EXPECT_TRUE(write(1, 8));
}

TEST_P(JoinOrFound, ALearnerThatStaysOneIsReady) {
  ASSERT_TRUE(found() && grow(3) && change({.id = NodeId(4), .role = MemberRole::learner}));
  EXPECT_FALSE(run_until([&] { return at(4).node().status().not_ready.has_value(); }, 1s));
}

TEST_P(JoinOrFound, ReturnsOnlyIfTheRemovalCameBeforeItsStart) {
  ASSERT_TRUE(found() && grow(3));
  at(4).options.join_through = {"late:9101"};
  for (const bool is_before : {true, false}) {
    kill(4);
    fabric().set_name("late", {});
    ASSERT_TRUE((!is_before || remove(4)) && start({4}));
    run_for(2s);
    ASSERT_TRUE(is_before || remove(4));
    fabric().set_name("late", {at(1).published});
    run_for(2s);
    ASSERT_EQ(at(4).node().status().failure.has_value(), is_before);
    ASSERT_TRUE(start({4}) && becomes_whole());
  }
}

TEST_P(JoinOrFound, KeepsItsDataIfItWasAddedAgainAfterALateVerdict) {
  ASSERT_TRUE(found() && grow(3));
  kill(4);
  at(4).options.join_through = {"late:9101"};
  ASSERT_TRUE(remove(4) && start({4}));
  fabric().set_name("late", {at(1).published});
  ASSERT_TRUE(run_until([&] { return at(4).node().status().failure.has_value(); }));
  ASSERT_TRUE(change({.id = NodeId(4), .role = MemberRole::learner, .address = "kv-4:7101"}) && start({4}));
  EXPECT_TRUE(files(4, "removed.").empty());
}

TEST_P(JoinOrFound, TakesAnotherNameOnlyWithoutData) {
  at(3).options.cluster = "shp";
  ASSERT_TRUE(start({3}));
  run_for(1s);
  at(3).options.cluster = "shop";
  ASSERT_TRUE(found());
  kill(3);
  const auto before = files(3);
  at(3).options.cluster = "shp";
  EXPECT_FALSE(start({3}));
  EXPECT_TRUE(files(3) == before);
}

TEST(SoleFounder, ReturnsToMembersThatItsListLacks) {
  Fleet fleet(ServerKind::replica, 1);
  for (std::uint64_t id = 1; id <= 3; ++id)
    (id > 1 ? fleet.add(1) : fleet.at(id)).options.join_through = {"kv-1:9101"};
  int questions = 0;
  fleet.at(1).options.authorize = [&questions](const AccessRequest&) { return ++questions, true; };
  ASSERT_TRUE(fleet.start({1, 2, 3}) && fleet.becomes_whole() && fleet.write(1, 7));
  fleet.run_for(3s);
  EXPECT_GT(std::exchange(questions, 0), 0);
  fleet.run_for(5s);
  EXPECT_EQ(questions, 0) << "a healthy cluster needs no calls";
  for (const std::string_view fault : {"lost as leader", "lost as follower", "removed", "removed and lost"}) {
    fault.contains("lost") ? fleet.lose_volume(1) : fleet.kill(1);
    if (fault.contains("removed")) {
      ASSERT_TRUE(fleet.remove(1, 2));
      fleet.run_for(5s);
    }
    ASSERT_TRUE(fleet.start({1}) && fleet.becomes_whole_with_restarts() && fleet.has(1, 7)) << fault << fleet.log();
    fleet.run_for(3s);
  }
}

TEST(SoleFounder, FoundsNothingBesideRunningMembersWhateverHasChanged) {
  for (unsigned bits = 0; bits < 16; ++bits) {
    const auto [is_slow, name_moves, is_removed, is_late] = std::array{bits & 1u, bits & 2u, bits & 4u, bits & 8u};
    Fleet fleet(ServerKind::replica, 1);
    for (std::uint64_t id = 1; id <= 3; ++id)
      (id > 1 ? fleet.add(1) : fleet.at(id)).options.join_through = {name_moves != 0 ? "kv:9101" : "kv-1:9101"};
    ASSERT_TRUE(fleet.start({1, 2, 3}) && fleet.becomes_whole());
    ChangeOptions change;
    change.cluster.settings.emplace().election_timeout = is_slow != 0 ? 20s : 1s;
    ASSERT_TRUE(fleet.await<Index>([&](auto done) { fleet.at(1).node().change_members({}, change, std::move(done)); }));
    for (const std::uint64_t id : {2u, 3u})
      ASSERT_TRUE(fleet.start({id}) && fleet.becomes_whole());
    fleet.run_for(3s);
    ASSERT_TRUE(is_removed == 0 || fleet.remove(1));
    fleet.lose_volume(1);
    fleet.run_for(is_late != 0 ? 5s : 0s);
    ASSERT_TRUE(fleet.start({1}));
    fleet.fabric().set_name("kv", {fleet.at(1).computer.host});
    EXPECT_FALSE(fleet.run_until([&] { return fleet.at(1).stage() == StartStage::founder; }, 7s)) << bits;
  }
}

TEST(SoleFounder, IsCalledByMembersWhoseOwnListsLeadToThemselves) {
  Fleet fleet(ServerKind::replica, 1);
  fleet.at(1).options.join_through = {"kv-1:9101"};
  for (int later = 0; later < 2; ++later)
    fleet.add(1).options.join_through = {"kv-1:9101", "kv:9101"};
  ASSERT_TRUE(fleet.start({1, 2, 3}) && fleet.becomes_whole() && fleet.write(1, 7));
  fleet.run_for(3s);
  fleet.lose_volume(1);
  fleet.run_for(4s);
  ASSERT_TRUE(fleet.remove(1, 2));
  fleet.run_for(5s);
  EXPECT_TRUE(fleet.start({1}) && fleet.becomes_whole_with_restarts() && fleet.has(1, 7)) << fleet.log();
}

TEST(SoleFounder, JoinsTheClusterThatWasRecoveredOnALaterServer) {
  for (const std::uint64_t listed : {1u, 2u}) {
    Fleet fleet(ServerKind::replica, 1);
    fleet.at(1).options.join_through = fleet.add(listed).options.join_through = {"kv-1:9101"};
    Fleet::Server& survivor = fleet.at(2);
    if (listed == 2) survivor.options.join_through.emplace_back("kv-2:9101");
    ASSERT_TRUE(fleet.start({1, 2}) && fleet.becomes_whole_with_restarts() && fleet.write(2, 7));
    fleet.lose_volume(1);
    ASSERT_TRUE(fleet.recover(2));
    ASSERT_TRUE(fleet.start({2}) && fleet.run_until([&] { return survivor.is_ready_voter(); })) << fleet.log();
    fleet.run_for(3s);
    EXPECT_TRUE(fleet.start({1}) && fleet.becomes_whole_with_restarts() && fleet.has(1, 7)) << fleet.log();
  }
}

TEST(SoleFounder, OnAnOldCopyOfItsDiskRemovesNoLaterMember) {
  for (const bool answers_late : {false, true}) {
    Fleet fleet(ServerKind::replica, 1);
    ASSERT_TRUE(fleet.start({1}) && fleet.becomes_whole());
    fleet.kill(1);
    const sim::SimMedia copy = fleet.at(1).computer.media.copy(1);
    fleet.add(1);
    fleet.add(1);
    ASSERT_TRUE(fleet.start({1, 2, 3}) && fleet.becomes_whole() && fleet.write(2, 7));
    fleet.run_for(1s);
    for (std::uint64_t id = 1; id <= 3; ++id) {
      fleet.kill(id);
      fleet.at(id).options.join_through = {"late:9101"};
    }
    fleet.at(1).computer.media = copy.copy(2);
    ASSERT_TRUE(fleet.start({1}) && fleet.run_until([&] { return fleet.at(1).is_ready_voter(); }));
    fleet.fabric().set_name("late", std::vector(answers_late ? 0 : 1, fleet.at(1).published));
    ASSERT_TRUE(fleet.start({2, 3}));
    fleet.fabric().set_name("late", {fleet.at(1).published});
    fleet.run_for(10s);
    for (const std::uint64_t id : {2u, 3u})
      EXPECT_TRUE(fleet.at(id).is_ready_voter() && fleet.has(id, 7)) << fleet.log();
  }
}

TEST(HostWithNewDisk, IsReadyOnlyWhenItsReplicasVoteAgain) {
  Fleet fleet(ServerKind::host, 3);
  ASSERT_TRUE(fleet.start({1, 2, 3}) && fleet.becomes_whole());
  ASSERT_TRUE(fleet.write(1, 7)) << "a group of one replica cannot be rebuilt, and must not keep its host unready";
  ASSERT_TRUE(fleet.await<void>([&](auto done) {
    fleet.at(1).host->host.parts().management.create({.id = 8, .voters = {1, 2, 3}}, 5s, std::move(done));
  }));
  fleet.run_for(3s);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    fleet.lose_volume(id);
    ASSERT_TRUE(fleet.start({id}));
    for (int probes = 0; !fleet.ask(id, "/ready").starts_with("200"); fleet.run_for(50ms))
      ASSERT_LT(++probes, 600) << fleet.ask(id, "/ready");
    const auto replica = fleet.at(id).host->host.parts().reconciler.find(GroupId(8));
    ASSERT_TRUE(replica != nullptr && replica->raft() != nullptr);
    EXPECT_GT(replica->raft()->commit(), Index(1));
    EXPECT_TRUE(replica->raft()->cluster().is_voter(NodeId(id)));
  }
}

TEST(HostWithNewDisk, StaysUnreadyAfterARestartUntilItHasHeardItsPeers) {
  Fleet fleet(ServerKind::host, 3);
  ASSERT_TRUE(fleet.start({1, 2, 3}) && fleet.becomes_whole());
  ASSERT_TRUE(fleet.await<void>([&](auto done) {
    fleet.at(1).host->host.parts().management.create({.id = 8, .voters = {1, 2, 3}}, 5s, std::move(done));
  }));
  fleet.run_for(3s);
  fleet.lose_volume(3);
  const auto parts = [&]() -> auto& { return fleet.at(3).host->host.parts(); };
  ASSERT_TRUE(fleet.start({3}) && fleet.run_until([&] { return parts().reconciler.enrolled_by().has_value(); }));
  ASSERT_TRUE(fleet.start({3}));
  for (int probes = 0; !fleet.ask(3, "/ready").starts_with("200"); fleet.run_for(5ms))
    ASSERT_LT(++probes, 6000) << fleet.ask(3, "/ready");
  const auto replica = parts().reconciler.find(GroupId(8));
  ASSERT_TRUE(replica != nullptr && replica->raft() != nullptr);
  EXPECT_TRUE(replica->raft()->commit() > Index(1) && replica->raft()->cluster().is_voter(NodeId(3)));
}

TEST_P(JoinOrFound, SaysWhatToDoIfTheClusterHasAnotherAddressForIt) {
  ASSERT_TRUE(found() && grow(3));
  at(4).options.own_address = "four:7101";
  ASSERT_TRUE(start({4}));
  run_for(5s);
  EXPECT_THAT(log(), HasSubstr("keelctl move 4 four:7101"));
}

TEST(SoleFounder, WaitsForItsOwnName) {
  Fleet fleet(ServerKind::replica, 1);
  ASSERT_TRUE(fleet.start({1}));
  fleet.fabric().set_name("kv-1", {});
  fleet.run_for(8s);
  EXPECT_THAT(fleet.at(1).node().status().why_no_leader, HasSubstr("its own address"));
  fleet.publish(1);
  EXPECT_TRUE(fleet.becomes_whole());
}

TEST(ShrunkCluster, NeedsAnotherVoterToReplaceOneAtItsMinimum) {
  Fleet fleet(ServerKind::replica, 5);
  ASSERT_TRUE(fleet.start({1, 2, 3, 4, 5}) && fleet.becomes_whole());
  fleet.kill(4);
  fleet.kill(5);
  fleet.run_for(4s);
  ASSERT_TRUE(fleet.remove(4) && fleet.remove(5));
  fleet.lose_volume(3);
  ASSERT_TRUE(fleet.start({3}));
  fleet.run_for(12s);
  EXPECT_THAT(fleet.at(3).node().status().failure.value().message, HasSubstr("add another voter first"));
  for (const std::uint64_t id : {4u, 3u})
    ASSERT_TRUE(fleet.start({id}) && fleet.run_until([&] { return fleet.at(id).is_ready_voter(); })) << fleet.log();
}

TEST_P(JoinOrFound, RefusesOptionsThatCannotWork) {
  at(1).options.join_through = {"no port"};
  at(2).options.own_address = "elsewhere:7101";
  at(3).options.members.clear();
  at(3).options.start = Start::new_cluster;
  add(3).options.own_address.clear();
  for (std::uint64_t id = 1; id <= 4; ++id) {
    const auto opened = start_unnamed(id);
    EXPECT_TRUE(!opened && opened.error().code == ErrorCode::invalid) << id;
  }
}

}  // namespace
}  // namespace keel::test
