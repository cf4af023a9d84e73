#include "core/raft/succession.hpp"

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/raft/event_rows.hpp"
#include "decision_table.hpp"
#include "group.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

// Node 1 leads, and has a full disk. Nodes 2 and 3 are fit and have all entries. The election timeout is a second.
class SuccessionTest : public testing::Test {
 protected:
  SuccessionTest() {
    set_roles(MemberRole::voter);
    leader.ready = true;
    for (const auto& [id, fitness] : reports) {
      Progress& peer = leader.peers.emplace_back();
      peer.id = id;
      peer.match = facts.commit;
      peer.last_heard = facts.now;
    }
  }

  // Of node 2. An old role makes the configuration joint.
  void set_roles(MemberRole role, MemberRole old_role = MemberRole::none) {
    Configuration members;
    members.joint = old_role != MemberRole::none;
    members.members = {{.id = NodeId(1), .old_role = old_role},
                       {.id = NodeId(2), .role = role, .old_role = old_role},
                       {.id = NodeId(3), .old_role = old_role}};
    cluster = Cluster(members);
  }
  std::string takes_second(const DecisionTable::Case& is) {
    const auto is_second = [](NodeId id) { return id == NodeId(2); };
    return succession::choose(reasons.at(is.at("reason")), facts, {.accepts = is_second}) == nobody ? "no" : "yes";
  }
  // Hands over as soon as the pause allows, and returns how long that took.
  Duration hand_over(TransferReason reason, TransferPause& pause) {
    const Instant began = facts.now;
    do {
      facts.now += 250ms;
    } while (!succession::may_begin(reason, facts, pause));
    pause = succession::next_pause(reason, facts, pause);
    return facts.now - began;
  }

  using enum TransferReason;
  const std::map<std::string, TransferReason> reasons = {
      {"leaving", leaving},   {"asked", asked},     {"unfit", unfit},     {"drain", drain},  {"space", space},
      {"priority", priority}, {"balance", balance}, {"refused", refused}, {"saving", saving}};
  Leader leader;
  Cluster cluster;
  std::map<NodeId, Fitness> reports = {{NodeId(2), Fitness::fit}, {NodeId(3), Fitness::fit}};
  succession::Facts facts{leader, cluster, Index(100), Instant(1h), 1s, &reports, Fitness::full};
};

// A `busy` peer lacks committed entries, but has those of a moment ago.
TEST_F(SuccessionTest, EligibilityFollowsTheTable) {
  const std::string others = "unfit|drain|space|priority|balance|refused";
  const DecisionTable table("heard log longest reason",
                            {{"1000 *          *   *", "no"},
                             {"500  whole|busy *   *", "yes"},
                             {"500  slow       *   balance", "no"},
                             {"500  slow       *   leaving|asked|unfit|drain|space|priority|refused", "yes"},
                             {"500  behind     no  *", "no"},
                             {"500  behind     yes leaving|asked", "yes"},
                             {"500  behind     yes " + others, "no"},
                             {"501  *          no  *", "no"},
                             {"501  *          yes leaving|asked", "yes"},
                             {"501  *          yes " + others, "no"}});
  table.check([this](const DecisionTable::Case& is) {
    Progress& peer = leader.peers[0];
    peer.last_heard = facts.now - std::chrono::milliseconds(std::stoi(is.at("heard")));
    peer.match = Index(is.at("log") == "whole" ? 100 : 99);
    peer.synced_at = facts.now - (is.at("log") == "behind" ? 1000ms : 999ms);
    if (is.at("log") == "busy") peer.synced_at = facts.now - 199ms;
    leader.peers[1].match = is.at("longest") == "yes" ? peer.match : peer.match.next();
    return takes_second(is);
  });
}

TEST_F(SuccessionTest, ADrainTakesASlowPeerLast) {
  const succession::Preference lower_id{.is_better = std::less<>()};
  leader.peers[0].match = Index(99);
  leader.peers[0].synced_at = facts.now - 500ms;
  EXPECT_EQ(succession::choose(drain, facts, lower_id), NodeId(3));
  EXPECT_EQ(succession::choose(priority, facts, lower_id), NodeId(2));
  EXPECT_EQ(succession::choose(balance, facts, {{}, std::less<>(), [](NodeId) { return true; }}), NodeId(2));
}

TEST_F(SuccessionTest, FitnessFollowsTheTable) {
  const DecisionTable table("reason report", {{"leaving                *", "yes"},
                                              {"asked                  broken", "no"},
                                              {"asked                  loading|full|damaged|fit|awaited|none", "yes"},
                                              {"unfit                  broken|loading|full|awaited|none", "no"},
                                              {"unfit                  damaged|fit", "yes"},
                                              {"space|refused          broken|loading|awaited", "no"},
                                              {"space|refused          full|damaged|fit|none", "yes"},
                                              {"saving                 broken|loading|full|damaged|awaited", "no"},
                                              {"saving                 fit|none", "yes"},
                                              {"drain|priority|balance broken|loading|full|damaged|awaited", "no"},
                                              {"drain|priority|balance fit|none", "yes"}});
  const std::map<std::string, Fitness> levels = {{"broken", Fitness::broken},
                                                 {"loading", Fitness::loading},
                                                 {"full", Fitness::full},
                                                 {"damaged", Fitness::damaged},
                                                 {"fit", Fitness::fit}};
  table.check([&](const DecisionTable::Case& is) {
    reports.erase(NodeId(2));
    if (levels.contains(is.at("report"))) reports[NodeId(2)] = levels.at(is.at("report"));
    facts.has_led_for = is.at("report") == "awaited" ? 999ms : 1000ms;
    return takes_second(is);
  });
}

TEST_F(SuccessionTest, RolesFollowTheTable) {
  const DecisionTable table("role reason", {{"learner|witness *", "no"},
                                            {"outgoing leaving|asked|drain|space|priority|balance|refused", "no"},
                                            {"outgoing unfit", "yes"}});
  table.check([this](const DecisionTable::Case& is) {
    set_roles(is.at("role") == "witness" ? MemberRole::witness : MemberRole::learner,
              is.at("role") == "outgoing" ? MemberRole::voter : MemberRole::none);
    return takes_second(is);
  });
}

TEST_F(SuccessionTest, TheMomentFollowsTheTable) {
  const DecisionTable table("leader reason", {{"transfers|pauses *", "no"},
                                              {"starts|changes   drain|space|priority|balance", "no"},
                                              {"starts|changes   unfit|refused", "yes"},
                                              {"serves           *", "yes"}});
  table.check([this](const DecisionTable::Case& is) {
    const std::string& state = is.at("leader");
    leader.ready = state != "starts";
    leader.transfer.reset();
    if (state == "transfers") leader.transfer = keel::Transfer{NodeId(3), facts.now};
    set_roles(MemberRole::voter, state == "changes" ? MemberRole::voter : MemberRole::none);
    const TransferPause pause{.until = facts.now + (state == "pauses" ? 1ms : 0ms)};
    return succession::may_begin(reasons.at(is.at("reason")), facts, pause) ? "yes" : "no";
  });
}

TEST_F(SuccessionTest, TheLongestLogCountsOnlyAmongEquals) {
  leader.peers[1].match = Index(101);
  reports[NodeId(3)] = Fitness::damaged;
  EXPECT_EQ(succession::choose(space, facts), NodeId(3));
  EXPECT_EQ(succession::choose(space, facts, {.is_better = [](NodeId one, NodeId other) { return one < other; }}),
            NodeId(2));
  EXPECT_EQ(succession::choose(unfit, facts), NodeId(2));
}

TEST_F(SuccessionTest, TheWeakerOfTwoOpposedReasonsGivesIn) {
  const std::vector<TransferReason> ranked = {unfit, drain, balance, priority, space, refused};
  for (auto strong = ranked.begin(); strong != ranked.end(); ++strong) {
    for (auto weak = strong + 1; weak != ranked.end(); ++weak) {
      SCOPED_TRACE(testing::Message() << succession::explain(*strong) << " / " << succession::explain(*weak));
      TransferPause of_strong;
      TransferPause of_weak;
      for (int round = 0; round < 11; ++round) {
        hand_over(*weak, of_weak);
        hand_over(*strong, of_strong);
      }
      EXPECT_GE(hand_over(*weak, of_weak), 1min);
      EXPECT_LE(hand_over(*strong, of_strong), 2s);
    }
  }
}

TEST_F(SuccessionTest, APauseIsShortAgainAfterAQuietTime) {
  TransferPause pause;
  for (const Duration expected : {2s, 4s, 8s}) {
    hand_over(balance, pause);
    EXPECT_EQ(pause.length, expected);
  }
  facts.now += 46s;
  hand_over(balance, pause);
  EXPECT_EQ(pause.length, 2s);
}

TEST(Priority, AMemberThatAlwaysHandsBackIsTriedLessAndLessOften) {
  Group group(3);
  group.elect(1);
  group.run(1s);
  ASSERT_TRUE(group.change(1, {{.id = NodeId(2), .priority = 200}}));
  for (int second = 0; second < 100; ++second) {
    group.run(1s);
    (void)group.raft(2).transfer_leadership(NodeId(1));
  }
  std::vector<TransferStarted> started;
  for (const RaftEvent& event : group.node(1).events) {
    if (const auto* transfer = std::get_if<TransferStarted>(&event)) started.push_back(*transfer);
  }
  ASSERT_EQ(started.size(), 4u) << "after about 10, 20, 40 and 80 seconds";
  EXPECT_EQ(event_rows::row<TransferStarted>.sentence(started[0]),
            "this node hands its leadership over to node 2, because that node has a higher priority");
}

}  // namespace
}  // namespace keel::test
