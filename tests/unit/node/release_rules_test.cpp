// The rules for releases, without a node.
#include "node/releases/release_rules.hpp"

#include <algorithm>
#include <array>

#include <gtest/gtest.h>

#include "node/releases/own_results.hpp"
#include "node/storage/state_trust.hpp"

namespace keel::test {
namespace {

constexpr std::uint64_t own_release = 7;
constexpr std::uint64_t other_release = 8;

TEST(StateTrust, ComesBackWhenAnEntryNamesTheRunningEraAsItsOwn) {
  for (const EraMark mark : {EraMark::running, EraMark::begins, EraMark::forced}) {
    for (const std::uint64_t name : {own_release, other_release}) {
      StateTrust trust(own_release);
      trust.executes(Index(5));
      ASSERT_EQ(trust.rank(), StateRank::matching);
      trust.era_named(Index(6), name, mark);
      EXPECT_EQ(trust.is_trusted(), mark == EraMark::running && name == own_release);
    }
  }
}

TEST(StateTrust, EndsAtANewNameThatNoEntryHasBegun) {
  StateTrust trust(own_release);
  trust.era_named(Index(3), other_release, EraMark::begins);
  ASSERT_EQ(trust.rank(), StateRank::trusted);
  trust.era_named(Index(6), own_release, EraMark::running);
  EXPECT_EQ(trust.rank(), StateRank::matching);
  EXPECT_EQ(trust.trusted_until(), Index(5));
}

TEST(StateTrust, MayForceAnEraThatItsOwnReleaseHasBegunFromTheSameSnapshot) {
  for (const std::uint64_t name : {own_release, other_release}) {
    for (const bool has_same_base : {false, true}) {
      StateTrust trust(own_release);
      trust.executes(Index(4));
      trust.found_difference(Index(4));
      trust.era_named(Index(6), name, EraMark::begins, has_same_base);
      trust.era_named(Index(7), name, EraMark::running);
      EXPECT_EQ(trust.claim(), has_same_base && name == own_release ? StateRank::matching : StateRank::unfit);
      trust.era_named(Index(8), own_release, EraMark::forced);
      EXPECT_EQ(trust.claim(), StateRank::unfit);
    }
  }
}

TEST(StateTrust, IsNotRestoredByAComparisonFromBeforeTheLastForeignCommand) {
  StateTrust trust(own_release);
  trust.era_named(Index(3), other_release, EraMark::begins);
  trust.executes(Index(4));
  trust.executes(Index(9));
  trust.found_difference(Index(4));
  ASSERT_EQ(trust.rank(), StateRank::unfit);
  trust.matched(Index(8));
  EXPECT_EQ(trust.rank(), StateRank::matching);
  trust.matched(Index(9));
  EXPECT_EQ(trust.rank(), StateRank::trusted);
}

// The rules that no step may break, for all facts.
void expect_safe(const LeadershipFacts& facts) {
  using enum LeadershipStep;
  const LeadershipStep step = plan_leadership(facts);
  const bool is_current = facts.own.rank == StateRank::current;
  const bool may_get_better =
      facts.best_peer > facts.own || facts.awaits_reports || facts.awaits_members || facts.source != nobody;
  EXPECT_EQ(step == load_state, facts.source != nobody && facts.best_peer.rank < StateRank::trusted);
  EXPECT_EQ(step == serve, is_current && !facts.other_has_majority);
  EXPECT_EQ(step == pass_to_majority, is_current && facts.other_has_majority);
  EXPECT_EQ(step == begin_era, facts.own.rank == StateRank::trusted && (facts.own.ends_era || !may_get_better));
  EXPECT_EQ(step == force_era, facts.own.rank == StateRank::matching && !may_get_better);
  EXPECT_EQ(step == await_operator, facts.own.rank == StateRank::unfit && !may_get_better);
  EXPECT_TRUE(step != give_way || facts.best_peer > facts.own) << "the lead would go round in circles";
  EXPECT_TRUE(step != wait || facts.awaits_reports || facts.awaits_members) << "the wait would never end";
}

TEST(LeadershipRules, HoldForAllFacts) {
  constexpr std::array claims = {Claim{},
                                 Claim{false, StateRank::matching, Index(1)},
                                 Claim{false, StateRank::matching, Index(2)},
                                 Claim{false, StateRank::trusted},
                                 Claim{false, StateRank::current},
                                 Claim{true, StateRank::trusted}};
  EXPECT_TRUE(std::ranges::is_sorted(claims));
  for (const Claim& own : claims) {
    for (const Claim& peer : claims) {
      for (unsigned bits = 0; bits < (own.rank < StateRank::trusted ? 16u : 8u); ++bits)
        expect_safe({own, peer, (bits & 1) != 0, (bits & 2) != 0, (bits & 4) != 0, NodeId(bits / 8)});
    }
  }
}

TEST(OwnResults, AreComparedOnlyWhereBothSidesHaveOne) {
  OwnResults own;
  for (const auto& [index, hash] : {std::pair(4u, 0u), {5u, 50u}, {6u, 0u}, {7u, 70u}, {8u, 80u}})
    own.add(Index(index), hash);
  EXPECT_FALSE(own.first_difference({.index = Index(9), .hashes = {1, 50, 1, 0, 80, 1}}, {}));
  EXPECT_EQ(own.first_difference({.index = Index(8), .hashes = {71, 81}}, {}).value().index, Index(7));
  EXPECT_EQ(own.first_difference({.index = Index(8), .hashes = {71, 81}}, {}).value().last, Index(8));
  EXPECT_EQ(own.first_difference({.index = Index(8), .hashes = {71, 80}}, {}).value().last, Index(7));
  EXPECT_EQ(own.first_difference({.index = Index(8), .hashes = {71, 81}}, Index(7)).value().index, Index(8));
  own.forget_up_to(Index(5));
  EXPECT_EQ(own.report(100), (ResultReport{.index = Index(8), .hashes = {70, 80}}));
}

}  // namespace
}  // namespace keel::test
