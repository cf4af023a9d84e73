// Servers with only the required options, whose disks are empty, lost or mounted late. They ask no admin port.
#include <cstdint>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/base/json.hpp"
#include "fleet.hpp"

namespace keel::test {
namespace {

class EmptyDisks : public testing::TestWithParam<ServerKind>, public Fleet {
 protected:
  EmptyDisks() : Fleet(GetParam(), 3) {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      at(id).options.join_through.clear();
      at(id).options.own_address.clear();
    }
  }
  void TearDown() override { EXPECT_FALSE(HasFailure()) << log(); }

  bool found() { return start({1, 2, 3}) && becomes_whole() && write(1, 7); }
  sim::SimMedia unmount(std::uint64_t id) {
    kill(id);
    sim::SimMedia disk = at(id).computer.media.copy(id);
    lose_volume(id);
    return disk;
  }
  void mount(std::uint64_t id, const sim::SimMedia& disk) {
    kill(id);
    at(id).computer.media = disk.copy(id);
  }
  bool stays_empty(std::uint64_t id) {
    return !run_until([&] { return at(id).stage() == StartStage::founder || at(id).stage() == StartStage::member; },
                      8s);
  }
  std::string why_not_ready(std::uint64_t id) { return ask(id, "/ready"); }
};

INSTANTIATE_TEST_SUITE_P(Kind, EmptyDisks, testing::Values(ServerKind::replica, ServerKind::host),
                         [](const auto& kind) { return kind.param == ServerKind::host ? "host" : "replica"; });

TEST_P(EmptyDisks, TheFirstWriteSucceedsWithinFiveSecondsOfTheLastStart) {
  ASSERT_TRUE(start({2, 3}) && stays_empty(2));
  EXPECT_THAT(why_not_ready(2), testing::HasSubstr("waits for node 1"));
  const auto began = timeline_.now();
  ASSERT_TRUE(start({1}) && run_until([&] { return at(3).is_ready_voter(); }) && write(3, 7));
  EXPECT_LT(timeline_.now() - began, 4s);
}

TEST_P(EmptyDisks, AMajorityWithoutItsDisksFoundsNoSecondCluster) {
  ASSERT_TRUE(found());
  for (const Start way : {Start::join_or_found, Start::new_cluster}) {
    kill(3);
    const sim::SimMedia first = unmount(1);
    const sim::SimMedia second = unmount(2);
    at(1).options.start = at(2).options.start = way;
    ASSERT_TRUE(start({1, 2}) && stays_empty(1));
    ASSERT_TRUE(start({3}) && stays_empty(1) && stays_empty(2));
    mount(1, first);
    mount(2, second);
    ASSERT_TRUE(start({1, 2}) && becomes_whole() && has(1, 7) && has(2, 7));
  }
}

TEST_P(EmptyDisks, AServerTakesItsOwnPlaceAndAgainWhenItsDiskIsMounted) {
  ASSERT_TRUE(found());
  const sim::SimMedia disk = unmount(2);
  ASSERT_TRUE(start({2}) && becomes_whole() && has(2, 7) && write(2, 8));
  mount(2, disk);
  ASSERT_TRUE(start({2}) && becomes_whole() && has(2, 7) && has(2, 8));
  EXPECT_THAT(at(2).computer.media.files(), testing::Contains("removed.notes"));
}

TEST_P(EmptyDisks, AServerThatMayOnlyFoundLeavesItsPlaceToItsDisk) {
  ASSERT_TRUE(found());
  const sim::SimMedia disk = unmount(1);
  at(1).options.start = Start::new_cluster;
  ASSERT_TRUE(start({1}) && stays_empty(1));
  EXPECT_THAT(why_not_ready(1), testing::HasSubstr("its cluster exists"));
  mount(1, disk);
  ASSERT_TRUE(start({1}) && becomes_whole() && has(1, 7));
  EXPECT_THAT(at(1).computer.media.files(), testing::Not(testing::Contains("removed.notes")));
}

TEST_P(EmptyDisks, AServerThatMayOnlyJoinPreventsAFoundingAndJoinsLater) {
  at(3).options.start = Start::existing;
  ASSERT_TRUE(start({1, 2, 3}) && stays_empty(1));
  EXPECT_THAT(why_not_ready(1), testing::HasSubstr("node 3 to agree"));
  at(3).options.start = Start::join_or_found;
  ASSERT_TRUE(found());
  lose_volume(3);
  at(3).options.start = Start::existing;
  EXPECT_TRUE(start({3}) && becomes_whole() && has(3, 7));
}

TEST_P(EmptyDisks, AServerAtAnotherAddressTakesNoPlaceUntilTheOperatorMovesIt) {
  ASSERT_TRUE(found());
  lose_volume(3);
  at(3).options.members[3] = "elsewhere:7101";
  ASSERT_TRUE(start_unnamed(3));
  fabric().set_name("elsewhere", {at(3).computer.host});
  ASSERT_TRUE(stays_empty(3));
  EXPECT_THAT(why_not_ready(3), testing::HasSubstr("keelctl move 3 elsewhere:7101"));
  ASSERT_TRUE(change({.id = NodeId(3), .address = "elsewhere:7101"}));
  EXPECT_TRUE(becomes_whole() && has(3, 7));
}

// Server 4 is the old machine. It has the options of server 3, whose name no longer leads to it.
TEST_P(EmptyDisks, AnOldMachineWithTheSameOptionsNeverTakesThePlaceBack) {
  ASSERT_TRUE(found());
  const sim::SimMedia disk = unmount(3);
  ASSERT_TRUE(start({3}) && becomes_whole());
  const Incarnation successor = at(3).node().status().directory;
  ReplicaOptions& old = add(3).options;
  old.id = 3;
  old.own_address.clear();
  old.join_through.clear();
  mount(4, disk);
  ASSERT_TRUE(start_unnamed(4));
  EXPECT_THAT(at(4).computer.media.files(), testing::Not(testing::Contains("removed.notes")));
  kill(3);
  ASSERT_TRUE(start_unnamed(4));
  for (int round = 0; round < 5; ++round) {
    kill(3);
    run_for(4s);
    ASSERT_TRUE(start({3}) && run_until([&] { return at(3).is_ready_voter(); }));
  }
  EXPECT_EQ(at(3).node().status().directory, successor);
}

TEST_P(EmptyDisks, AnEmptyCloneWithAdminPortsDoesNotEvictARestartingMember) {
  ASSERT_TRUE(found());
  const Incarnation original = at(3).node().status().directory;
  ReplicaOptions& clone = add(3).options;
  clone.id = 3;
  clone.own_address.clear();
  clone.join_through = {"kv-1:9101", "kv-2:9101"};
  kill(3);
  ASSERT_TRUE(start_unnamed(4));
  run_for(10s);
  {
    net::MemoryNetwork forwarder(fabric(), at(1).platform().executor(), at(3).computer.host);
    const auto hangs_up = forwarder.listen({at(3).computer.host, 7101}, {.accepted = [](auto /*stream*/) {}});
    ASSERT_TRUE(hangs_up);
    run_for(10s);
  }
  ASSERT_TRUE(start({3}) && run_until([&] { return at(3).is_ready_voter(); }));
  EXPECT_EQ(at(3).node().status().directory, original);
}

TEST_P(EmptyDisks, ThePortForPeersAddsMovesAndRemovesNobody) {
  ASSERT_TRUE(found());
  kill(3);
  run_for(5s);
  sim::Computer computer(environment_, "10.99.0.1", sim::Random(1));
  sim::SimPlatform platform(computer);
  const Configuration before = *at(1).node().status().members;
  const std::string target = fmt::format("/members?expected={}", before.changed_at.value());
  for (const std::string_view change :
       {"3 kv-3:7101 directory=0000000000000009", "4 kv-4:7101 directory=0000000000000009",
        "3 other:7101 directory=0000000000000009", "3 other:7101", "3 none"}) {
    const auto reply = call_admin(platform, {.address = {at(1).computer.host, "7101"}, .peer = NodeId(1)}, target,
                                  JsonObject().add("changes", change).text(), 5s);
    EXPECT_EQ(reply.value().status, 403u) << change << ": " << reply.value().body;
  }
  EXPECT_TRUE(*at(1).node().status().members == before);
}

class EmptyHosts : public testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(WithAdminPorts, EmptyHosts, testing::Bool());

TEST_P(EmptyHosts, GetNoNewGroupThatWouldKeepThemWaiting) {
  Fleet fleet(ServerKind::host, 3);
  for (std::uint64_t id = 1; id <= 3 && !GetParam(); ++id)
    fleet.at(id).options.join_through.clear();
  ASSERT_TRUE(fleet.start({1, 2, 3}) && fleet.becomes_whole());
  multi::Management& management = fleet.at(1).host->host.parts().management;
  const auto create = [&](std::uint64_t id) {
    return fleet.await<void>([&](auto done) { management.create({.id = id, .voters = {3}}, 20s, std::move(done)); });
  };
  ASSERT_TRUE(create(8));
  fleet.run_for(3s);
  fleet.kill(3);
  fleet.lose_volume(3);
  ASSERT_TRUE(fleet.start({3}));
  fleet.run_for(15s);
  EXPECT_FALSE(create(9));
  ASSERT_TRUE(fleet.await<void>([&](auto done) { management.remove(GroupId(8), 20s, std::move(done)); }));
  ASSERT_TRUE(fleet.becomes_whole()) << fleet.log();
  EXPECT_TRUE(create(9));
}

TEST_P(EmptyHosts, WaitForTheirDisksIfAGroupWouldLoseItsMajority) {
  Fleet fleet(ServerKind::host, 5);
  for (std::uint64_t id = 1; id <= 5 && !GetParam(); ++id)
    fleet.at(id).options.join_through.clear();
  ASSERT_TRUE(fleet.start({1, 2, 3, 4, 5}) && fleet.becomes_whole());
  ASSERT_TRUE(fleet.await<void>([&](auto done) {
    fleet.at(1).host->host.parts().management.create({.id = 8, .voters = {3, 4, 5}}, 5s, std::move(done));
  }));
  fleet.run_for(3s);
  const Incarnation before = fleet.at(4).node().status().directory;
  fleet.kill(4);
  fleet.kill(5);
  const sim::SimMedia fourth = fleet.at(4).computer.media.copy(1);
  const sim::SimMedia fifth = fleet.at(5).computer.media.copy(1);
  fleet.lose_volume(4);
  fleet.lose_volume(5);
  ASSERT_TRUE(fleet.start({4, 5}));
  fleet.run_for(15s);
  EXPECT_THAT(fleet.ask(4, "/ready"), testing::HasSubstr("group 8 has no majority without the data of host 4"));
  fleet.kill(4);
  fleet.kill(5);
  fleet.at(4).computer.media = fourth.copy(2);
  fleet.at(5).computer.media = fifth.copy(2);
  ASSERT_TRUE(fleet.start({4, 5}) && fleet.becomes_whole()) << fleet.log();
  EXPECT_EQ(fleet.at(4).node().status().directory, before);

  fleet.lose_volume(4);
  fleet.lose_volume(5);
  ASSERT_TRUE(fleet.start({4, 5}));
  fleet.run_for(5s);
  ASSERT_TRUE(fleet.await<void>(
      [&](auto done) { fleet.at(1).host->host.parts().management.remove(GroupId(8), 5s, std::move(done)); }));
  EXPECT_TRUE(fleet.becomes_whole()) << "no group needs the lost disks any more";
}

TEST(EmptyJoiner, NeverFoundsACluster) {
  Fleet fleet(ServerKind::replica, 2);
  for (std::uint64_t id = 1; id <= 2; ++id) {
    fleet.at(id).options.members = {{id, fleet.at(id).options.own_address}};
    fleet.at(id).options.join_through = {id == 1 ? "10.99.0.1:9101" : "kv-1:9101"};
    fleet.set_address(id, fmt::format("10.{}.0.{}", id, id));
    EXPECT_EQ(fleet.start_unnamed(id).error().code, ErrorCode::not_found);
  }
}

TEST(EmptySoleFounder, ReturnsToTheJoinersThatItsOptionsLack) {
  for (const auto& [way, level] :
       {std::pair(Start::join_or_found, newest_format), std::pair(Start::join_or_found, format_with_schemas),
        std::pair(Start::new_cluster, newest_format)}) {
    Fleet fleet(ServerKind::replica, 1);
    add_tuning(fleet.at(1).options,
               [level](ReplicaSettings& settings) { settings.node.internal.max_automatic_format = level; });
    fleet.at(1).options.join_through.clear();
    fleet.at(1).options.start = way;
    ASSERT_TRUE(fleet.start({1}) && fleet.becomes_whole() && fleet.write(1, 7));
    for (std::uint64_t id = 2; id <= 3; ++id) {
      fleet.add(0).options.join_through = {"kv-1:9101"};
      ASSERT_TRUE(fleet.start({id}) && fleet.becomes_whole()) << fleet.log();
    }
    fleet.lose_volume(1);
    ASSERT_TRUE(fleet.start({1}));
    EXPECT_FALSE(fleet.run_until([&] { return fleet.at(1).stage() == StartStage::founder; }, 10s));
    EXPECT_EQ(fleet.at(1).is_ready_voter() && fleet.has(1, 7), way == Start::join_or_found) << fleet.log();
  }
}

}  // namespace
}  // namespace keel::test
