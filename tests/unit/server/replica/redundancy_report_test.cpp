// What a node says about the failures that its cluster tolerates.
#include "server/ports/redundancy_report.hpp"

#include <algorithm>
#include <memory>
#include <string_view>

#include <gtest/gtest.h>

namespace keel {
namespace {

// Node 1 reports. It follows node 2, unless a test makes it lead.
class Tolerance : public testing::Test {
 protected:
  // One letter for each member from 1 on: voter, learner, witness, or '-' for none. With `old_roles` the configuration is joint.
  void set_members(std::string_view roles, std::string_view old_roles = {}) {
    const auto role_of = [](char letter) { return static_cast<MemberRole>(std::string_view("-lvw").find(letter)); };
    members_->members.clear();
    members_->joint = !old_roles.empty();
    for (std::size_t i = 0; i < roles.size(); ++i) {
      members_->members.push_back({.id = NodeId(i + 1),
                                   .role = role_of(roles[i]),
                                   .old_role = members_->joint ? role_of(old_roles[i]) : MemberRole::none});
    }
  }
  void lead(std::size_t tolerated) {
    status_.raft.leader = NodeId(1);
    status_.redundancy = Redundancy{.failures_tolerated = tolerated, .can_stop = {}};
  }
  RedundancyReport without(const std::vector<std::uint64_t>& dead) {
    TcpStats connections;
    for (std::uint64_t id = 2; id <= members_->members.size(); ++id)
      connections.peers.push_back({.peer = NodeId(id), .address = {}, .connected = std::ranges::count(dead, id) == 0});
    return redundancy_report(status_, connections, groups_tolerate_);
  }
  std::string said_without(const std::vector<std::uint64_t>& dead) {
    const RedundancyReport report = without(dead);
    return report.summary + (report.reason.empty() ? "" : ": ") + report.reason;
  }
  void SetUp() override {
    status_.raft.id = NodeId(1);
    status_.raft.leader = NodeId(2);
    status_.members = members_;
  }

  std::shared_ptr<Configuration> members_ = std::make_shared<Configuration>();
  NodeStatus status_;
  std::optional<std::size_t> groups_tolerate_;
};

TEST_F(Tolerance, AFollowerCountsItsConnections) {
  set_members("vvv");
  EXPECT_EQ(said_without({}), "1 failure is tolerated");
  EXPECT_FALSE(without({}).degraded);
  EXPECT_EQ(to_json(without({3})),
            R"({"failures_tolerated":0,"estimated":true,"degraded":true,"absent":[3],)"
            R"("summary":"no further failure is tolerated","reason":"node 3 is not connected","needed":0})");
}

TEST_F(Tolerance, CountsTheVotersThatAMajorityStillNeeds) {
  set_members("vvvvvl");
  status_.not_ready = Error{ErrorCode::no_leader, "no leader known"};
  EXPECT_EQ(without({4, 5, 6}).needed, 0u);
  EXPECT_EQ(without({3, 4, 5}).needed, 1u);
  EXPECT_EQ(without({2, 3, 4, 5}).needed, 2u);
  set_members("vv-vvv", "vvv---");
  EXPECT_EQ(without({2, 3}).needed, 1u);
}

TEST_F(Tolerance, FiveVotersAreDegradedByTheFirstFailure) {
  set_members("vvvvv");
  EXPECT_EQ(said_without({}), "2 failures are tolerated");
  EXPECT_EQ(said_without({5}), "only 1 more failure is tolerated: node 5 is not connected");
  EXPECT_EQ(said_without({3, 5}), "no further failure is tolerated: nodes 3, 5 are not connected");
}

TEST_F(Tolerance, WitnessesCountAndLearnersDoNot) {
  set_members("vvwl");
  EXPECT_EQ(said_without({4}), "1 failure is tolerated");
  EXPECT_EQ(said_without({3}), "no further failure is tolerated: node 3 is not connected");
  set_members("lvvv");
  EXPECT_EQ(said_without({4}), "no further failure is tolerated: node 4 is not connected");
}

TEST_F(Tolerance, TheWeakerHalfOfAJointConfigurationDecides) {
  set_members("vv-vvv", "vvv---");
  EXPECT_EQ(said_without({}), "1 failure is tolerated");
  EXPECT_EQ(said_without({3}), "no further failure is tolerated: node 3 is not connected");
  EXPECT_EQ(said_without({6}), "only 1 more failure is tolerated: node 6 is not connected");
  set_members("vvl", "vvv");
  members_->members[2].replaced = true;
  EXPECT_EQ(without({}).failures_tolerated, 0u);
}

TEST_F(Tolerance, FewerThanThreeVotersTolerateNothing) {
  set_members("vvl");
  EXPECT_EQ(said_without({}),
            "no failure is tolerated: the cluster has only two voters, and it takes three to tolerate a failure");
  set_members("v");
  lead(0);
  EXPECT_EQ(said_without({}),
            "no failure is tolerated: the cluster has only one voter, and it takes three to tolerate a failure");
  EXPECT_FALSE(without({}).degraded);
}

TEST_F(Tolerance, TheLeaderAlsoKnowsWhoDoesNotKeepUp) {
  set_members("vvv");
  lead(0);
  EXPECT_EQ(said_without({}),
            "no further failure is tolerated: a voter does not answer, lags, or cannot store entries");
  EXPECT_FALSE(without({}).estimated);
  lead(1);
  EXPECT_EQ(without({3}).failures_tolerated, 0u) << "a broken connection shows before the silence does";
}

TEST_F(Tolerance, ANodeThatIsNotReadyDoesNotCountItself) {
  set_members("vvv");
  status_.not_ready = Error{ErrorCode::no_leader, "it lags"};
  EXPECT_EQ(said_without({}), "no further failure is tolerated: this node is not ready");
  status_.raft.leader = nobody;
  EXPECT_EQ(said_without({2, 3}), "this node is not in touch with a working majority: nodes 2, 3 are not connected");
}

TEST_F(Tolerance, TheWeakestGroupOfAHostDecides) {
  set_members("vvvvvl");
  groups_tolerate_ = 1;
  EXPECT_EQ(said_without({}), "1 failure is tolerated");
  groups_tolerate_ = 0;
  EXPECT_EQ(said_without({}), "no failure is tolerated: a group has no voter to spare, or is being changed");
  EXPECT_EQ(said_without({6}), "no further failure is tolerated: node 6 is not connected");
}

}  // namespace
}  // namespace keel
