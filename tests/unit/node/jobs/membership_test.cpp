#include "job_test.hpp"

namespace keel::test {
namespace {

class MembershipTest : public JobTest {
 protected:
  Membership& membership() { return jobs().membership; }
  void begin() {
    start({.members = 5});
    membership().start();
    membership().changed(std::make_shared<const Configuration>(genesis->configuration));
  }
  void remove_last() {
    configure([](Configuration& next) { next.members.pop_back(); });
  }
};

TEST_F(MembershipTest, FormerMembersAreDisconnectedAtTheirOwnDeadlines) {
  begin();
  remove_last();
  pass(1s);
  remove_last();
  EXPECT_TRUE(works_after(membership(), 3s, [&] { return transport.connected.size() == 4; }));
  EXPECT_TRUE(works_after(membership(), 1s, [&] { return transport.connected.size() == 3; }));
}

TEST_F(MembershipTest, AMemberThatComesBackIsNoFormerMember) {
  begin();
  remove_last();
  configure([&](Configuration& next) { next = genesis->configuration; });
  EXPECT_FALSE(membership().next_deadline());
}

TEST_F(MembershipTest, TellsTheTransportOnlyOfChanges) {
  begin();
  const int before = transport.member_updates;
  run(membership());
  EXPECT_EQ(transport.member_updates, before);
}

TEST_F(MembershipTest, ReportsItsRemovalOnceAndOnlyWhenThatIsCommitted) {
  begin();
  configure([](Configuration& next) { next.members.erase(next.members.begin()); });
  run(membership());
  EXPECT_EQ(told<LeftCluster>(), 0);
  commit(2);
  run(membership());
  run(membership());
  EXPECT_EQ(told<LeftCluster>(), 1);
}

TEST_F(MembershipTest, ReportsNoRemovalThatItPassesOnItsWayToThePresent) {
  begin();
  jobs().metadata.edit().joining = true;
  configure([](Configuration& next) { next.members.erase(next.members.begin()); });
  commit(2);
  run(membership());
  jobs().metadata.edit().joining = false;
  run(membership());
  EXPECT_EQ(told<LeftCluster>(), 0);
}

TEST_F(MembershipTest, OnlyANewNodeUsesItsContactsAndOnlyUntilTheLogHasLaterAddresses) {
  begin();
  const auto address_of_two = [&] { return std::ranges::find(transport.connected, NodeId(2), &Member::id)->address; };
  membership().set_contacts({{.id = NodeId(2), .address = "contact:2"}, {.id = NodeId(9), .address = "contact:9"}});
  EXPECT_EQ(transport.connected.size(), 5u);
  EXPECT_EQ(address_of_two(), "host:2");
  jobs().metadata.edit().joining = true;
  membership().changed(std::make_shared<const Configuration>(genesis->configuration));
  EXPECT_EQ(transport.connected.size(), 6u);
  EXPECT_EQ(address_of_two(), "contact:2");
  jobs().metadata.edit().joining = false;
  configure([](Configuration& next) { next.members.erase(next.members.begin()); });
  EXPECT_EQ(transport.connected.size(), 6u);
  EXPECT_EQ(address_of_two(), "host:2");
}

TEST_F(MembershipTest, RecordsNothingOfLevelTwoAtLevelOne) {
  start({.members = 1, .version = 2});
  jobs().reports.set_members(genesis->configuration, NodeId(1), false);
  jobs().reports.publish({.version = 2});
  EXPECT_TRUE(membership().records().directories.empty());
  EXPECT_EQ(membership().records().machine_version, 0u);
  jobs().founding.learn(std::uint64_t{0x4b4c02} << 40);
  EXPECT_EQ(membership().records().directories.size(), 1u);
}

TEST_F(MembershipTest, TellsTheTransportOfTheEndOfAJoinButNotOfEachTurnBefore) {
  notes.joining = true;
  begin();
  const int before = transport.member_updates;
  run(membership());
  EXPECT_EQ(transport.member_updates, before);
  jobs().metadata.edit().joining = false;
  run(membership());
  EXPECT_EQ(transport.member_updates, before + 1);
}

TEST_F(MembershipTest, ANodeWasNoMemberOfAConfigurationThatItPassedWhileItJoined) {
  notes.joining = true;
  begin();
  commit(1);
  run(membership());
  configure([](Configuration& next) { next.members.erase(next.members.begin()); });
  commit(2);
  jobs().metadata.edit().joining = false;
  run(membership());
  EXPECT_EQ(told<LeftCluster>(), 0);
}

TEST_F(MembershipTest, ANodeThatLacksEntriesReportsARemovalThatAVoterTellsItOf) {
  start({.acknowledged = {Term(2), Index(5)}});
  membership().start();
  VoteReply refusal;
  refusal.removed_at = {Term(2), Index(9)};
  hear(refusal);
  run(membership());
  EXPECT_EQ(told<LeftCluster>(), 1);
}

TEST_F(MembershipTest, AMemberThatLeavesLaterMayBeDisconnectedFirst) {
  begin();
  remove_last();
  configure([](Configuration& next) { next.settings.election_timeout = 500ms; });
  remove_last();
  EXPECT_TRUE(works_after(membership(), 2s, [&] { return transport.connected.size() == 4; }));
}

TEST_F(MembershipTest, ALeaderAtLevelTwoRecordsDirectoriesHoweverItWasStarted) {
  start();
  raise_level();
  lead();
  run(membership());
  EXPECT_TRUE(raft().configurations().current()->find(NodeId(1))->directory == jobs().metadata.notes().incarnation);
}

}  // namespace
}  // namespace keel::test
