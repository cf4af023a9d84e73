// Servers that get other names, and copies of their volumes that run under other names.
#include <set>
#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fleet.hpp"

namespace keel::test {
namespace {

class OtherNames : public testing::TestWithParam<ServerKind>, public Fleet {
 protected:
  OtherNames() : Fleet(GetParam(), 3) {}
  void SetUp() override { ASSERT_TRUE(start({1, 2, 3}) && becomes_whole() && write(1, 7)); }
  void TearDown() override { EXPECT_FALSE(HasFailure()) << log(); }

  // Server N gets the name `own`-N, and its options call the others `others`-N.
  bool start_as(std::uint64_t id, std::string_view own, std::string_view others) {
    ReplicaOptions& options = at(id).options;
    for (auto& [member, address] : options.members)
      address = fmt::format("{}-{}:7101", member == id ? own : others, member);
    options.own_address = options.members.at(id);
    options.join_through = {fmt::format("{}:9101", others)};
    if (!start_unnamed(id)) return false;
    fabric().set_name(fmt::format("{}-{}", own, id), {at(id).computer.host});
    return true;
  }
  bool record_address(std::uint64_t id, std::uint64_t through = 1) {
    return change({.id = NodeId(id), .address = at(id).options.own_address}, through).has_value();
  }
};

INSTANTIATE_TEST_SUITE_P(Kind, OtherNames, testing::Values(ServerKind::replica, ServerKind::host),
                         [](const auto& kind) { return kind.param == ServerKind::host ? "host" : "replica"; });

TEST_P(OtherNames, AClusterMovesOneServerAtATimeAndStaysWhole) {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    ASSERT_TRUE(start_as(id, "new", "kv"));
    run_for(3s);
    ASSERT_TRUE(record_address(id, (id % 3) + 1) && becomes_whole()) << id;
  }
  EXPECT_TRUE(write(1, 8));
}

// A server with the final list calls no server that has yet to move, like a copy in a test system.
TEST_P(OtherNames, AClusterKeepsServingWhileEachServerMovesWithTheFinalList) {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    ASSERT_TRUE(start_as(id, "new", "new"));
    run_for(3s);
    ASSERT_TRUE(record_address(id, (id % 3) + 1) || record_address(id, id)) << id;
    run_for(3s);
    ASSERT_TRUE(write(id, 10 + id)) << id;
  }
  EXPECT_TRUE(becomes_whole());
}

TEST_P(OtherNames, AClaimAloneMovesNoMember) {
  ASSERT_TRUE(start_as(3, "new", "kv"));
  EXPECT_FALSE(run_until([&] { return at(3).node().raft().leader() != nobody; }, 10s));
  EXPECT_THAT(at(3).log, testing::HasSubstr("keelctl move 3 new-3:7101"));
  EXPECT_TRUE(record_address(3) && becomes_whole());
}

TEST_P(OtherNames, ALaggingServerAnswersACandidateWhoseMoveItHasMissed) {
  ASSERT_TRUE(start_as(3, "new", "kv"));
  run_for(3s);
  kill(2);
  at(1).options.members[3] = "new-3:7101";
  ASSERT_TRUE(start({1}));
  run_for(5s);
  ASSERT_TRUE(record_address(3) && write(1, 8));
  kill(1);
  ASSERT_TRUE(start({2}));
  run_for(10s);
  EXPECT_TRUE(write(2, 9) && has(2, 8));
}

TEST_P(OtherNames, TwoServersThatHaveMovedAgainFindEachOtherAtTheirRecordedAddresses) {
  for (std::uint64_t id = 1; id <= 3; ++id)
    ASSERT_TRUE(start_as(id, "new", "new"));
  ASSERT_TRUE(becomes_whole() && record_address(1) && record_address(2) && record_address(3));
  for (std::uint64_t id = 2; id <= 3; ++id) {
    ASSERT_TRUE(start_as(id, "third", "new") && run_until([&] { return at(1).is_ready_voter(); }));
    run_for(5s);
    ASSERT_TRUE(record_address(id));
    run_for(1s);
  }
  kill(1);
  ASSERT_TRUE(start_as(2, "third", "new") && start_as(3, "third", "new"));
  run_for(10s);
  EXPECT_TRUE(write(2, 8));
}

TEST_P(OtherNames, AnEmptyServerJoinsAlthoughItsListSpellsTheNamesDifferently) {
  FleetServer& fourth = add(3);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    fourth.options.members.at(id) = fmt::format("KV-{}.:7101", id);
    fabric().set_name(fmt::format("KV-{}.", id), {at(id).computer.host});
  }
  EXPECT_TRUE(start({4}) && becomes_whole() && has(4, 7));
}

TEST_P(OtherNames, ACopyGetsNothingAndDoesNotLockTheOriginalOut) {
  for (const std::string_view others : {"test", "kv"}) {
    kill(3);
    const sim::SimMedia original = at(3).computer.media.copy(1);
    ASSERT_TRUE(start_as(3, "test", others));
    EXPECT_FALSE(run_until([&] { return at(3).node().raft().leader() != nobody; }, 10s)) << others;
    kill(3);
    at(3).computer.media = original.copy(2);
    ASSERT_TRUE(start_as(3, "kv", "kv") && becomes_whole() && has(3, 7)) << others;
  }
}

TEST_P(OtherNames, ACloneWithTheSameOptionsDoesNotKeepTheOriginalFromReturning) {
  kill(3);
  FleetServer& clone = add(3);
  clone.computer.media = at(3).computer.media.copy(1);
  clone.options.id = 3;
  clone.options.own_address.clear();
  ASSERT_TRUE(start_unnamed(4));
  run_for(5s);
  ASSERT_TRUE(start({3}) && run_until([&] { return at(3).is_ready_voter(); }, 10s));
  run_for(3s);
  std::set<std::uint64_t> runs;  // of which host 1 has taken heartbeats
  for (int probes = 0; probes < 100 && at(1).host; ++probes, run_for(7ms))
    runs.insert(at(1).host->host.parts().links.peers().at(NodeId(3)).last.run);
  EXPECT_LE(runs.size(), 1u);
  kill(1);
  run_for(5s);
  EXPECT_TRUE(write(3, 8) && !clone.is_ready_voter());
}

// Servers 5 to 7 run on copies of the volumes of 1 to 3. Their options lack node 4, which runs in production.
TEST_P(OtherNames, CopiesRecordNoAddressWhileAnOriginalIsTheirMember) {
  ASSERT_TRUE(start({add(3).options.id}) && becomes_whole());
  run_for(2s);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    FleetServer& copy = add(3);
    copy.computer.media = at(id).computer.media.copy(id);
    copy.options.id = id;
    copy.options.join_through.clear();
    copy.options.own_address.clear();
    for (auto& [member, address] : copy.options.members)
      address = fmt::format("test-{}:7101", member);
    ASSERT_TRUE(start_unnamed(id + 4));
    fabric().set_name(fmt::format("test-{}", id), {copy.computer.host});
  }
  run_for(10s);
  const auto moved = change({.id = NodeId(1), .address = "test-1:7101"}, 5);
  ASSERT_FALSE(moved);
  EXPECT_THAT(moved.error().message, testing::HasSubstr("node 4 does not answer"));
  const auto added = change({.id = NodeId(9), .role = MemberRole::learner, .address = "test-9:7101"}, 5);
  ASSERT_FALSE(added);
  EXPECT_THAT(added.error().message, testing::HasSubstr("node 4 does not answer"));
  const std::uint64_t leader = at(5).node().raft().leader().value();
  kill(leader);
  run_for(10s);
  ASSERT_TRUE(write(5, 9) && remove(4, 5));
  EXPECT_TRUE(change({.id = NodeId(leader), .address = fmt::format("test-{}:7101", leader)}, 5));
  run_for(10s);
  EXPECT_TRUE(write(4, 8) && has(4, 8) && !has(5, 8) && !has(4, 9));
}

// Servers 5 to 8 run on copies of the volumes of 1 to 4.
TEST_P(OtherNames, CopiesRecordTheAddressOfALaterMemberWithTheirFirstMove) {
  ASSERT_TRUE(start({add(3).options.id}) && becomes_whole());
  run_for(2s);
  const auto start_copy = [&](std::uint64_t id) {
    ASSERT_TRUE(start_unnamed(id + 4));
    fabric().set_name(fmt::format("test-{}", id), {at(id + 4).computer.host});
  };
  for (std::uint64_t id = 1; id <= 4; ++id) {
    FleetServer& copy = add(4);
    copy.computer.media = at(id).computer.media.copy(id);
    copy.options.id = id;
    copy.options.join_through.clear();
    copy.options.own_address.clear();
    for (auto& [member, address] : copy.options.members)
      address = fmt::format("test-{}:7101", member);
    start_copy(id);
  }
  run_for(10s);
  ASSERT_TRUE(change({.id = NodeId(1), .address = "test-1:7101"}, 5));
  run_for(1s);
  EXPECT_EQ(at(5).node().status().members->find(NodeId(4))->address, "test-4:7101");
  kill(1);
  start_copy(1);
  run_for(10s);
  EXPECT_TRUE(write(5, 9) && write(4, 8) && has(4, 8) && !has(4, 9) && !has(5, 8));
}

TEST_P(OtherNames, AMovedLeaderDoesNotRecordAnAddressThatOnlyItsOptionsHave) {
  ASSERT_TRUE(start({add(3).options.id}) && becomes_whole() && remove(2, 1) && remove(3, 1));
  const std::string recorded = at(1).node().status().members->find(NodeId(4))->address;
  at(4).options.members[1] = "new-1:7101";
  at(1).options.members[4] = recorded;  // `start_as` makes it stale
  ASSERT_TRUE(start({4}) && start_as(1, "new", "stale"));
  ASSERT_TRUE(run_until([&] { return at(1).node().raft().leader() != nobody; }, 30s));
  at(1).node().transfer_leadership(NodeId(1), [](const Result<void>&) {});
  ASSERT_TRUE(run_until([&] { return at(1).node().raft().leader() == NodeId(1); }, 10s));
  ASSERT_TRUE(record_address(1));
  EXPECT_EQ(at(1).node().status().members->find(NodeId(4))->address, recorded);
}

// Servers 4 to 6 run on copies of the volumes of 1 to 3. Their leader remembers starts that production has never had.
TEST_P(OtherNames, ACopyOfTheWholeClusterLeavesTheOriginalAlone) {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    FleetServer& copy = add(3);
    copy.computer.media = at(id).computer.media.copy(id);
    copy.options.id = id;
    copy.options.join_through.clear();
    copy.options.own_address.clear();
    for (auto& [member, address] : copy.options.members)
      address = fmt::format("test-{}:7101", member);
    ASSERT_TRUE(start_unnamed(id + 3));
    fabric().set_name(fmt::format("test-{}", id), {copy.computer.host});
  }
  ASSERT_TRUE(becomes_whole() && write(4, 8));
  for (std::uint64_t id = 1; id <= 3; ++id) {
    kill(id + 3);
    run_for(5s);
    ASSERT_TRUE(start_unnamed(id + 3));
    fabric().set_name(fmt::format("test-{}", id), {at(id + 3).computer.host});
    ASSERT_TRUE(becomes_whole());
  }
  EXPECT_TRUE(write(1, 9) && !has(1, 8) && write(4, 10) && !has(4, 9));
}

}  // namespace
}  // namespace keel::test
