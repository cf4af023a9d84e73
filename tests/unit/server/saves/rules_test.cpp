// The rules by which members take turns for their saves.
#include <chrono>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "decision_table.hpp"
#include "node/releases/take_over_rules.hpp"
#include "node/snapshots/save_pace.hpp"
#include "node/snapshots/turn_rules.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

TEST(TurnRules, TheNextStepFollowsTheTable) {
  const DecisionTable table("length cause overdue leads successor turn",
                            {{"quick        *             *   *   *   *", "save"},
                             {"unknown|slow urgent        *   *   *   *", "save"},
                             {"unknown|slow policy|caller yes *   *   *", "save"},
                             {"unknown|slow policy|caller no  no  *   no", "wait"},
                             {"unknown|slow policy|caller no  no  *   yes", "save"},
                             {"unknown|slow policy|caller no  yes no  *", "save"},
                             {"unknown      caller        no  yes yes *", "save"},
                             {"unknown      policy        no  yes yes no", "wait"},
                             {"unknown      policy        no  yes yes yes", "save"},
                             {"slow         policy|caller no  yes yes no", "wait"},
                             {"slow         policy|caller no  yes yes yes", "hand over"}});
  const std::map<std::string, SaveLength> lengths = {
      {"quick", SaveLength::quick}, {"unknown", SaveLength::unknown}, {"slow", SaveLength::slow}};
  const std::map<std::string, SaveCause> causes = {
      {"policy", SaveCause::policy}, {"caller", SaveCause::caller}, {"urgent", SaveCause::urgent}};
  table.check([&](const DecisionTable::Case& is) -> std::string {
    const SaveStep step = next_step({.length = lengths.at(is.at("length")),
                                     .cause = causes.at(is.at("cause")),
                                     .is_overdue = is.at("overdue") == "yes",
                                     .leads = is.at("leads") == "yes",
                                     .has_turn = is.at("turn") == "yes",
                                     .can_hand_over = is.at("successor") == "yes"});
    if (step == SaveStep::hand_over) return "hand over";
    return step == SaveStep::save ? "save" : "wait";
  });
}

// Node 1 leads. The columns are the seconds that nodes 2 and 3 have waited, and the state of node 3.
TEST(TurnRules, TheTurnFollowsTheTable) {
  const DecisionTable table("second third state", {{"*     *  busy", "0"},
                                                   {"-1    -1 down|lagging|current", "0"},
                                                   {"-1|1  2  down|lagging|current", "3"},
                                                   {"1|3   -1 down|current", "2"},
                                                   {"1|3   -1 lagging", "0"},
                                                   {"3     2  down|current", "2"},
                                                   {"3     2  lagging", "0"},
                                                   {"10    *  down|lagging|current", "2"}});
  using enum TurnTaker::State;
  const std::map<std::string, TurnTaker::State> states = {
      {"down", down}, {"busy", busy}, {"lagging", lagging}, {"current", current}};
  Configuration members;
  members.members = {{.id = NodeId(1)}, {.id = NodeId(2)}, {.id = NodeId(3)}};
  table.check([&](const DecisionTable::Case& is) {
    const std::vector<TurnTaker> voters = {{.id = NodeId(1)},
                                           {NodeId(2), current, 1s * std::stoi(is.at("second"))},
                                           {NodeId(3), states.at(is.at("state")), 1s * std::stoi(is.at("third"))}};
    return std::to_string(whose_turn(voters, Cluster(members), 10s).value());
  });
}

TEST(TurnRules, OnlyAMeasurementMakesASaveSlow) {
  constexpr std::uint64_t large = 100u << 20;
  SaveCost cost;
  EXPECT_EQ(cost.length(1000, 100ms), SaveLength::quick);
  EXPECT_EQ(cost.length(large, 100ms), SaveLength::unknown);
  cost.measured(1ms, large);
  EXPECT_EQ(cost.length(4 * large, 100ms), SaveLength::quick);
  EXPECT_EQ(cost.length(5 * large, 100ms), SaveLength::unknown);
  cost.measured(60ms, large);
  cost.peer_measured(2s, large, 100ms);
  EXPECT_EQ(cost.length(large, 100ms), SaveLength::quick);
  EXPECT_EQ(cost.length(2 * large, 100ms), SaveLength::unknown);
  cost.peer_measured(2s, 2 * large, 100ms);
  EXPECT_EQ(cost.length(1000, 100ms), SaveLength::slow);
}

TEST(TakeOverRules, AnotherReleaseSkipsItsComparisonOnlyAboveAMinute) {
  using enum TakeOverComparison;
  for (const bool blocks : {false, true}) {
    for (const bool has_differed : {false, true}) {
      const auto plan = [&](Duration time) { return plan_take_over({1s, time, blocks, has_differed}); };
      EXPECT_EQ(plan(3s), in_transfer);
      EXPECT_EQ(plan(60s), blocks || has_differed ? in_transfer : beforehand);
      EXPECT_EQ(plan(61s), too_slow);
    }
  }
}

TEST(SavePace, RestsOnlyBesideCommandsAndWhileItIsAheadOfTheLog) {
  SavePace pace(1000);
  Instant now;
  const auto rest_after = [&](Duration work, std::uint64_t log_bytes) {
    now += work;
    return pace.rest_after(100, now - work, now, log_bytes);
  };
  EXPECT_EQ(rest_after(200us, 1000), 0us);
  EXPECT_EQ(rest_after(300us, 1010), 2700us);
  EXPECT_EQ(rest_after(300us, 1010), 2700us) << "the next batch of commands may be on its way";
  now += 50ms;
  EXPECT_EQ(rest_after(300us, 1010), 0us);
  EXPECT_EQ(rest_after(1s, 1020), 10ms);
  EXPECT_EQ(rest_after(100us, 1650), 0us);
  EXPECT_EQ(rest_after(100us, 1660), 0us) << "small pieces share a rest";
  EXPECT_EQ(rest_after(200us, 1660), 2700us);
}

}  // namespace
}  // namespace keel::test
