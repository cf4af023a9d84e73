// Removals that hold until an operator takes them back.
#include "core/raft/holds.hpp"

#include <algorithm>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/raft/access_list.hpp"
#include "fleet.hpp"

namespace keel::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class HeldRemoval : public testing::TestWithParam<ServerKind>, public Fleet {
 protected:
  HeldRemoval() : Fleet(GetParam(), 3) {}
  void SetUp() override {
    add(3);
    ASSERT_TRUE(start({1, 2, 3, 4}) && becomes_whole() && write(1, 7));
  }
  void TearDown() override { EXPECT_FALSE(HasFailure()) << log(); }

  std::uint64_t a_follower() { return at(1).node().raft().role() == RoleName::leader ? 2 : 1; }
  bool stays_out(std::uint64_t id) {
    return !run_until([&] { return at(1).node().raft().cluster().is_member(NodeId(id)); }, 8s) &&
           !at(id).node().status().failure;
  }
  std::string post(std::string_view changes) {
    return ask(a_follower(), "/members", fmt::format(R"({{"changes": "{}"}})", changes));
  }
  std::vector<NodeId> held_at(std::uint64_t id) { return at(id).node().status().members->access.held_ids(); }
};

INSTANTIATE_TEST_SUITE_P(Kind, HeldRemoval, testing::Values(ServerKind::replica, ServerKind::host),
                         [](const auto& kind) { return kind.param == ServerKind::host ? "host" : "replica"; });

TEST_P(HeldRemoval, KeepsTheServerOutWithItsDataUntilItIsTakenBack) {
  kill(4);
  ASSERT_TRUE(remove_and_hold(4, a_follower()));
  ASSERT_TRUE(start({4}) && stays_out(4));
  EXPECT_THAT(ask(4, "/ready"), testing::AllOf(HasSubstr("503"), HasSubstr("keelctl admit 4")));
  EXPECT_THAT(ask(4, "/health"), HasSubstr("200"));
  EXPECT_THAT(at(4).log, HasSubstr("keelctl admit 4"));
  EXPECT_THAT(at(4).computer.media.files(), testing::Not(testing::Contains(testing::StartsWith("removed."))));
  ASSERT_TRUE(admit(4, a_follower()));
  EXPECT_TRUE(becomes_whole_with_restarts() && has(4, 7));
}

TEST_P(HeldRemoval, ShowsOnAServerThatHasTheEntryAndNoWordOfItsCommit) {
  ASSERT_TRUE(remove_and_hold(4, a_follower()));
  ASSERT_TRUE(run_until([&] { return !at(4).node().raft().cluster().is_member(NodeId(4)); }));
  for (const std::uint64_t id : {1, 2, 3, 4})
    kill(id);
  ASSERT_TRUE(start({4}));
  EXPECT_THAT(ask(4, "/status"), HasSubstr(R"("removed":true)"));
}

TEST_P(HeldRemoval, OutlastsSnapshotsRestartsAndAnEmptyVolume) {
  lose_volume(4);
  ASSERT_TRUE(remove_and_hold(4));
  for (std::uint64_t id = 1; id <= 3; ++id)
    ASSERT_TRUE(await<Index>([&](auto done) { at(id).node().take_snapshot(std::move(done)); }));
  lose_volume(3);
  ASSERT_TRUE(start({1, 2, 3}) && run_until([&] { return at(3).is_ready_voter(); }));
  EXPECT_THAT(held_at(3), ElementsAre(NodeId(4)));
  ASSERT_TRUE(start({4}) && stays_out(4));
  EXPECT_THAT(ask(4, "/ready"), HasSubstr("keelctl admit 4"));
  ASSERT_TRUE(admit(4));
  EXPECT_TRUE(becomes_whole() && has(4, 7));
}

TEST_P(HeldRemoval, IsEnforcedByTheLeaderWhateverTheServerDoes) {
  lose_volume(4);
  ASSERT_TRUE(remove_and_hold(4));
  const auto joined = change({.id = NodeId(4), .address = "kv-4:7101", .directory = Incarnation(9)}, a_follower());
  EXPECT_EQ(joined.error().code, ErrorCode::denied);
  at(4).options.start = Start::existing;
  at(4).options.join_through = {"kv-1:9101"};
  ASSERT_TRUE(start({4}) && stays_out(4));
  EXPECT_THAT(at(4).log, HasSubstr("keelctl admit 4"));
  ASSERT_TRUE(admit(4));
  EXPECT_TRUE(becomes_whole());
}

TEST_P(HeldRemoval, IsExplainedByAServerThatWasRemovedWhileItRan) {
  ASSERT_TRUE(remove_and_hold(4) && stays_out(4));
  EXPECT_THAT(ask(4, "/ready"), HasSubstr("keelctl admit 4"));
}

TEST_P(HeldRemoval, CanFollowARemovalWithoutAHoldAndBeRepeated) {
  kill(4);
  ASSERT_TRUE(remove(4));
  EXPECT_THAT(post("4 none"), HasSubstr(R"("changed":true)"));
  EXPECT_THAT(post("4 none hold"), HasSubstr(R"("changed":false)"));
  EXPECT_THAT(post("4 none"), HasSubstr(R"("changed":false)"));
  EXPECT_THAT(ask(1, "/revoke", R"({"node": 4, "undo": true})"), HasSubstr("200"));
  EXPECT_THAT(held_at(1), ElementsAre(NodeId(4)));
  EXPECT_THAT(post("2 hold"), HasSubstr("give it the role none"));
  EXPECT_THAT(post("4 admit"), HasSubstr(R"("changed":true)"));
  EXPECT_THAT(post("4 admit"), HasSubstr(R"("changed":false)"));
  EXPECT_TRUE(start({4}) && becomes_whole());
}

TEST_P(HeldRemoval, IsWhatTheAdminPortMakes) {
  kill(4);
  ASSERT_THAT(post("4 none"), HasSubstr("200"));
  EXPECT_THAT(post("4 learner kv-4:7101"), HasSubstr("keelctl admit 4"));
  EXPECT_TRUE(start({4}) && stays_out(4));
}

TEST_P(HeldRemoval, ThroughTwoFollowersAtOnceLosesNeither) {
  int made = 0;
  for (std::uint64_t id = 1; id <= 4; ++id) {
    at(id).calls().change_members({{.id = NodeId(10 + id), .hold = true}}, {},
                                  [&made](const Result<Index>& done) { made += done ? 1 : 0; });
  }
  run_for(5s);
  EXPECT_EQ(made, 4);
  EXPECT_THAT(held_at(1), ElementsAre(NodeId(11), NodeId(12), NodeId(13), NodeId(14)));
}

TEST_P(HeldRemoval, OutlastsAProgramThatReplacesTheAccessList) {
  kill(4);
  ASSERT_TRUE(remove_and_hold(4));
  for (std::uint64_t id = 1; id <= 3; ++id) {
    run_for(1s);
    const AccessList wanted{.users = {{.name = fmt::format("user{}", id)}}};
    ASSERT_TRUE(await<Index>(
        [&](auto done) { at(id).calls().change_members({}, {.cluster = {.access = wanted}}, std::move(done)); }));
  }
  EXPECT_TRUE(start({4}) && stays_out(4));
  EXPECT_EQ(at(1).node().status().members->access.users.at(0).name, "user3");
}

Configuration three_members(std::uint32_t level) {
  return {.members = {{.id = NodeId(1)}, {.id = NodeId(2)}, {.id = NodeId(3)}}, .format_level = level};
}

Result<Configuration> after_change(const Configuration& before, const MemberChange& change) {
  const auto joint = joint_configuration(before, std::vector{change}, Index(9));
  return joint ? new_half(*joint) : joint;
}

TEST(Holds, NeedFormatLevelTwoAndNoOtherChangeOfTheNode) {
  const MemberChange removal{.id = NodeId(3), .role = MemberRole::none, .hold = true};
  EXPECT_EQ(after_change(three_members(1), removal).error().code, ErrorCode::wrong_version);
  const Configuration held = after_change(three_members(2), removal).value();
  EXPECT_EQ(decode_configuration(encode(held).bytes()).value(), held);
  EXPECT_EQ(after_change(held, {.id = NodeId(3), .role = MemberRole::learner}).error().code, ErrorCode::denied);
  for (const bool hold : {false, true}) {
    EXPECT_EQ(after_change(held, {.id = NodeId(3), .role = MemberRole::learner, .hold = hold}).error().code,
              ErrorCode::invalid);
  }
}

TEST(Holds, DropTheOldestAtTheirBoundAndOutlastAFullListOfRevocations) {
  Configuration members = three_members(3);
  for (std::uint64_t id = 10; id < 10 + max_held_ids; ++id)
    members = after_change(members, {.id = NodeId(id), .hold = true}).value();
  Configuration next = after_change(members, {.id = NodeId(3), .role = MemberRole::none, .hold = true}).value();
  next = after_change(next, {.id = NodeId(4), .hold = true}).value();
  EXPECT_EQ(next.access.held_ids().size(), max_held_ids);
  EXPECT_TRUE(is_held_out(next, NodeId(3)) && is_held_out(next, NodeId(4)) && is_held_out(next, NodeId(12)));
  EXPECT_FALSE(is_held_out(next, NodeId(10)) || is_held_out(next, NodeId(11)));
  for (std::uint64_t id = 10; id < 10 + max_revocations; ++id) {
    revoke(members.access, {.node = NodeId(id), .issued_until = WallTime(1s)});
    fit_revocations(members.access, members);
  }
  EXPECT_EQ(members.access.held_ids().size(), max_held_ids);
  members = after_change(members, {.id = NodeId(10), .hold = false}).value();
  EXPECT_TRUE(is_held_out(after_change(members, {.id = NodeId(4), .hold = true}).value(), NodeId(4)));
}

TEST(Holds, GiveWayToRevocationsThatFormatLevelTwoCannotMerge) {
  Configuration members = after_change(three_members(2), {.id = NodeId(4), .hold = true}).value();
  for (std::uint64_t id = 11; id < 10 + max_revocations; ++id)
    revoke(members.access, {.node = NodeId(id), .issued_until = WallTime(1s)});
  members = after_change(members, {.id = NodeId(3), .role = MemberRole::none, .hold = true}).value();
  EXPECT_THAT(members.access.held_ids(), ElementsAre(NodeId(3)));
}

// Release 0.5 reads a hold as a revocation, keeps it, and lets the id join.
TEST(Holds, DoNotHinderAMemberThatAnOlderLeaderHasLetIn) {
  Configuration members = three_members(4);
  members.access = after_change(members, {.id = NodeId(3), .role = MemberRole::none, .hold = true}).value().access;
  EXPECT_THAT(members.access.revoked, ElementsAre(Revocation{.node = NodeId(~3ULL), .removed_at = Index(1)}));
  EXPECT_FALSE(is_held_out(members, NodeId(3)));
  EXPECT_TRUE(after_change(members, {.id = NodeId(3), .role = MemberRole::learner}));
  EXPECT_TRUE(is_held_out(after_change(members, {.id = NodeId(3), .role = MemberRole::none}).value(), NodeId(3)));
  EXPECT_EQ(after_change(members, {.id = NodeId(3), .hold = false}).value(), three_members(4));
}

TEST(Holds, EndForTheFirstMembersOfARestoredCluster) {
  Configuration old = after_change(three_members(4), {.id = NodeId(3), .role = MemberRole::none, .hold = true}).value();
  old = after_change(old, {.id = NodeId(4), .hold = true}).value();
  Configuration restored = three_members(4);
  restored.access = old.access;
  keep_newcomers_revoked(restored, old);
  EXPECT_THAT(restored.access.held_ids(), ElementsAre(NodeId(4)));
}

}  // namespace
}  // namespace keel::test
