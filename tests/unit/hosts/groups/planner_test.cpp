// The decisions of placement, without a cluster.
#include "hosts/placement/planner.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "hosts/placement/host_watch.hpp"
#include "keel/raft/random.hpp"

namespace keel::multi {
namespace {

class PlannerTest : public testing::Test {
 protected:
  // One host for each letter, which is its zone; '-' is none.
  void add_hosts(std::string_view zones) {
    for (const char zone : zones)
      sites_.push_back({.id = NodeId(sites_.size() + 1),
                        .zone = zone == '-' ? "" : std::string(1, zone),
                        .disk = DiskLoad({.usable = 1u << 30, .steady_usable = 1u << 30, .room = 1u << 30})});
  }
  Listing& add_group(const std::vector<std::uint64_t>& voters) {
    const GroupId id(catalogue_.groups.size() + 1);
    Listing& listing = catalogue_.groups[id] = {.origin = {.group = id}};
    for (const std::uint64_t host : voters) {
      listing.voters.emplace_back(host);
      listing.holders[NodeId(host)] = Index(1);
    }
    return listing;
  }
  PlacementHost& site(std::uint64_t id) { return sites_.at(id - 1); }
  void stop(std::uint64_t id, bool is_dead) {
    site(id).is_up = site(id).is_well = false;
    site(id).is_dead = is_dead;
  }
  void let_leave(std::uint64_t id) {
    site(id).is_leaving = true;
    site(id).is_eligible = false;
  }
  void begin(const PlannedMove& move) {
    Listing& listing = catalogue_.groups.at(GroupId(move.group));
    listing.moved_from = NodeId(move.move.from);
    listing.moved_to = NodeId(move.move.to);
    ASSERT_EQ(std::erase(listing.voters, listing.moved_from), 1u);
    ASSERT_FALSE(std::ranges::binary_search(listing.voters, listing.moved_to));
    listing.voters.insert(std::ranges::lower_bound(listing.voters, listing.moved_to), listing.moved_to);
    listing.holders[listing.moved_to] = listing.changed_at = Index(2);
  }
  void finish(const PlannedMove& move) {
    Listing& listing = catalogue_.groups.at(GroupId(move.group));
    listing.holders.erase(NodeId(move.move.from));
    listing.changed_at = {};
  }
  Plan plan(const std::set<GroupId>& overdue = {}) {
    count_replicas(catalogue_, sites_);
    return plan_moves(catalogue_, sites_, overdue, 4);
  }
  // Carries out plans until there is none, and returns the number of moves.
  std::size_t come_to_rest() {
    std::size_t moves = 0;
    for (Plan next = plan(); !next.moves.empty() && moves < 100'000; next = plan()) {
      for (const PlannedMove& move : next.moves) {
        EXPECT_TRUE(site(move.move.to).is_eligible && site(move.move.to).is_well);
        begin(move);
        finish(move);
        ++moves;
      }
    }
    return moves;
  }
  static std::string text_of(const Plan& plan) {
    std::string text;
    for (const PlannedMove& each : plan.moves)
      text += fmt::format("{}: {}>{} {}; ", each.group, each.move.from, each.move.to, to_string(each.reason));
    return plan.problem ? text + std::string(to_string(plan.problem->code)) : text;
  }
  Sites& sites() { return sites_; }
  Listings& catalogue() { return catalogue_; }

 private:
  Sites sites_;
  Listings catalogue_;
};

TEST_F(PlannerTest, RedirectsAMoveToAnUnfitReplicaBeforeOthersThatNeedItsPlace) {
  add_hosts("----");
  add_group({1, 2, 3});
  add_group({1, 3, 4});
  begin({2, {1, 2}, MoveReason::uneven});
  const Plan plan = plan_moves(catalogue(), sites(), {}, 1, {{GroupId(1), NodeId(2)}, {GroupId(2), NodeId(2)}});
  EXPECT_THAT(plan.replacements, testing::ElementsAre(testing::Field(&PlannedMove::group, 2)));
  EXPECT_EQ(plan.moving, 0u);
}

TEST_F(PlannerTest, RepairsTheWorstFaultsFirst) {
  add_hosts("abcabcd");
  add_group({1, 2, 4});
  add_group({1, 2, 6});
  add_group({1, 2, 3});
  stop(3, true);
  let_leave(6);
  EXPECT_EQ(text_of(plan()),
            "3: 3>7 its host has failed; 2: 6>7 its host is being removed; "
            "1: 1>7 two of its replicas are in one zone; ");
}

TEST_F(PlannerTest, NewHostsGetTheirShareWithoutNeedlessMoves) {
  add_hosts("-----");
  for (int count = 0; count < 20; ++count)
    add_group({1, 2, 3});
  EXPECT_EQ(come_to_rest(), 24u);
  EXPECT_THAT(sites(), testing::Each(testing::Field(&PlacementHost::replicas, 12)));
}

TEST_F(PlannerTest, EvensOutNothingWhileAHostMayReturn) {
  add_hosts("----");
  add_group({1, 2, 3});
  add_group({1, 2, 3});
  stop(3, false);
  EXPECT_EQ(text_of(plan()), "");
}

TEST_F(PlannerTest, OnlyTheReplicaOfAFailedHostMayJoinAnotherInItsZone) {
  add_hosts("abca");
  add_group({1, 2, 3});
  let_leave(3);
  EXPECT_EQ(text_of(plan()), "overloaded");
  stop(3, true);
  EXPECT_EQ(text_of(plan()), "1: 3>4 its host has failed; ");
}

TEST_F(PlannerTest, AReplicaThatSharesAZoneCanLeaveItsHostForAnotherInThatZone) {
  add_hosts("aaba");
  add_group({1, 2, 3});
  let_leave(1);
  EXPECT_EQ(text_of(plan()), "1: 1>4 its host is being removed; ");
}

TEST_F(PlannerTest, NewHostsGetTheirShareWhileAZoneIsMissing) {
  add_hosts("aabbab");
  for (int count = 0; count < 20; ++count)
    add_group({1, 2, 3});
  come_to_rest();
  EXPECT_THAT(sites(),
              testing::Each(testing::Field(&PlacementHost::replicas, testing::AllOf(testing::Ge(9), testing::Le(11)))));
}

TEST_F(PlannerTest, NoMoveBetweenWorkingHostsSpreadsAGroupWorse) {
  // For each voter, how many are in its zone, summed up.
  const auto crowding = [this](const Listing& listing) {
    std::ptrdiff_t sum = 0;
    for (const NodeId voter : listing.voters) {
      sum += std::ranges::count_if(
          listing.voters, [&](NodeId other) { return site(other.value()).shares_zone_with(site(voter.value())); });
    }
    return sum;
  };
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    Random random(seed);
    sites().clear();
    catalogue() = {};
    const std::uint64_t zones = 2 + (random.next() % 2);
    for (int count = 0; count < 9; ++count)
      add_hosts(std::string_view("abc").substr(random.next() % zones, 1));
    if (seed % 2 == 0) let_leave(1);
    for (int count = 0; count < 8; ++count) {
      add_group({1, 2, 3});
      add_group({1, 2, 3, 4, 5});
    }
    int moves = 0;
    for (Plan next = plan(); !next.moves.empty(); next = plan()) {
      for (const PlannedMove& move : next.moves) {
        const Listing& listing = catalogue().groups.at(GroupId(move.group));
        const std::ptrdiff_t before = crowding(listing);
        begin(move);
        finish(move);
        ASSERT_LE(crowding(listing), before) << "seed " << seed;
        ASSERT_LE(++moves, 128) << "seed " << seed;
      }
    }
  }
}

TEST_F(PlannerTest, AGroupWithoutAMajorityStaysAndTakesNoSlot) {
  add_hosts("-----");
  add_group({1, 2, 3});
  begin({1, {3, 4}});
  add_group({1, 2, 5});
  stop(1, true);
  stop(2, true);
  EXPECT_EQ(text_of(plan()), "no_quorum");
  EXPECT_EQ(plan().moving, 0u);
}

TEST_F(PlannerTest, AMoveGetsAnotherTargetIfItsOwnDiesOrStaysFull) {
  add_hosts("---");
  add_group({1});
  begin({1, {1, 2}});
  EXPECT_EQ(plan().moving, 1u);
  site(2).is_well = false;
  EXPECT_EQ(text_of(plan()), "");
  EXPECT_EQ(text_of(plan({GroupId(1)})), "1: 2>1 its host has failed; timed_out");
  stop(2, true);
  EXPECT_EQ(text_of(plan()), "1: 2>1 its host has failed; ");
}

TEST_F(PlannerTest, AnOverdueMoveTriesEachHostOnceIfItsGroupHasADeadOne) {
  add_hosts("------");
  add_group({1, 2, 3});
  begin({1, {1, 4}});
  EXPECT_EQ(text_of(plan({GroupId(1)})), "timed_out");
  stop(3, true);
  EXPECT_EQ(text_of(plan()), "");
  EXPECT_EQ(text_of(plan({GroupId(1)})), "1: 4>5 its host has failed; timed_out");
  begin({1, {4, 5}});
  EXPECT_EQ(text_of(plan({GroupId(1)})), "1: 5>6 its host has failed; timed_out");
  begin({1, {5, 6}});
  EXPECT_EQ(text_of(plan({GroupId(1)})), "timed_out");
}

TEST_F(PlannerTest, TheTargetOfAnOverdueMoveIsOnlyTheLastResort) {
  add_hosts("-----");
  for (int count = 0; count < 5; ++count)
    add_group({1, 2, 3});
  begin({1, {1, 4}});
  EXPECT_THAT(text_of(plan({GroupId(1)})), testing::Not(testing::HasSubstr(">4")));
  let_leave(1);
  EXPECT_THAT(text_of(plan({GroupId(1)})), testing::Not(testing::HasSubstr(">4")));
  site(5).is_well = false;
  EXPECT_THAT(text_of(plan({GroupId(1)})), testing::StartsWith("2: 1>4 its host is being removed"));
}

TEST_F(PlannerTest, AGroupThatHasLostADiskTooKeepsNoOtherWaiting) {
  add_hosts("----");
  add_group({1, 2, 3}).changed_at = Index(2);
  add_group({1, 2, 3});
  stop(3, true);
  EXPECT_THAT(text_of(plan()), testing::StartsWith("2: 3>4"));
}

TEST_F(PlannerTest, AGroupIsNotEvenedOutWhileTheZoneOfAVoterIsUnknown) {
  add_hosts("-abc");
  site(1).is_eligible = false;
  for (int count = 0; count < 4; ++count)
    add_group({1, 3, 4});
  EXPECT_EQ(text_of(plan()), "");
}

TEST_F(PlannerTest, ANewGroupGetsDifferentZonesAndAMajorityThatIsUp) {
  add_hosts("aabc");
  EXPECT_THAT(choose_voters(sites(), 3), testing::Optional(testing::ElementsAre(NodeId(1), NodeId(3), NodeId(4))));
  stop(4, false);
  EXPECT_THAT(choose_voters(sites(), 3), testing::Optional(testing::ElementsAre(NodeId(2), NodeId(3), NodeId(4))));
  EXPECT_FALSE(choose_voters(sites(), 4));
  stop(3, false);
  EXPECT_FALSE(choose_voters(sites(), 3));
}

TEST_F(PlannerTest, AnyClusterComesToRestWithNothingLeftThatAMoveCouldRepair) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    const auto below = [&](std::uint64_t end) { return random.next() % end; };
    sites().clear();
    catalogue() = {};
    const std::uint64_t hosts = 3 + below(8);
    for (std::uint64_t id = 1; id <= hosts; ++id) {
      add_hosts(std::string_view("abcd-").substr(below(5), 1));
      if (below(8) == 0) stop(id, below(2) == 0);
      if (below(8) == 0) let_leave(id);
    }
    const std::uint64_t groups = below(60);
    for (std::uint64_t count = 0; count < groups; ++count) {
      std::set<std::uint64_t> voters{1 + below(2), 1 + below(3), 1 + below(hosts)};
      add_group({voters.begin(), voters.end()});
    }
    EXPECT_LE(come_to_rest(), 6 * groups) << "seed " << seed;
    if (plan().problem) continue;
    for (const auto& [id, listing] : catalogue().groups) {
      for (const NodeId voter : listing.voters) {
        const PlacementHost& host = site(voter.value());
        const auto is_beside = [&](NodeId other) { return site(other.value()).shares_zone_with(host); };
        EXPECT_TRUE(!host.is_dead && !host.is_leaving && std::ranges::count_if(listing.voters, is_beside) == 1)
            << "seed " << seed;
      }
    }
  }
}

TEST_F(PlannerTest, HostsThatVanishTogetherDoNotDieAndLaterGetTheirWholeTime) {
  using std::chrono::seconds;
  add_hosts("-----");
  add_group({1, 2, 3});
  count_replicas(catalogue(), sites());
  HostWatch watch;
  const auto dead_at = [&](int time) {
    watch.judge(sites(), Instant(seconds(time)), seconds(10));
    return std::ranges::count_if(sites(), &PlacementHost::is_dead);
  };
  stop(1, false);
  stop(2, false);
  EXPECT_EQ(dead_at(0) + dead_at(100), 0);
  EXPECT_TRUE(watch.alarm());
  site(2).is_up = true;
  EXPECT_EQ(dead_at(101) + dead_at(110), 0);
  EXPECT_EQ(dead_at(111), 1);
  stop(2, false);
  EXPECT_EQ(dead_at(112), 1);
  EXPECT_EQ(dead_at(122), 2);
}

TEST_F(PlannerTest, BriefAbsencesOfAnotherHostKeepNoDeadHostAlive) {
  add_hosts("-----");
  add_group({1, 2, 3});
  count_replicas(catalogue(), sites());
  HostWatch watch;
  stop(1, false);
  for (int time = 0; time < 20; ++time) {
    site(2).is_up = time % 6 != 5;
    watch.judge(sites(), Instant(std::chrono::seconds(time)), std::chrono::seconds(10));
    EXPECT_EQ(watch.alarm().has_value(), time == 5 || time == 11) << time;
  }
  EXPECT_TRUE(site(1).is_dead);
}

TEST_F(PlannerTest, AHostThatIsMostlyDownDiesAndOneThatIsMostlyUpDoesNot) {
  add_hosts("---");
  for (const int down_of_ten : {8, 4}) {
    HostWatch watch;
    bool has_died = false;
    for (int time = 0; time < 100; ++time) {
      site(3).is_up = time % 10 >= down_of_ten;
      watch.judge(sites(), Instant(std::chrono::seconds(time)), std::chrono::seconds(10));
      EXPECT_FALSE(site(3).is_dead && (site(3).is_up || time < 10));
      has_died = has_died || site(3).is_dead;
    }
    EXPECT_EQ(has_died, down_of_ten == 8);
  }
}

TEST_F(PlannerTest, AHostThatHearsNoMajorityDoesNotAdviseRemovingIt) {
  add_hosts("---");
  add_group({1, 2, 3});
  count_replicas(catalogue(), sites());
  stop(2, false);
  stop(3, false);
  HostWatch watch;
  watch.judge(sites(), Instant(), std::chrono::seconds(10));
  EXPECT_THAT(watch.alarm().value_or(Error()).message, testing::HasSubstr("this host's network"));
}

}  // namespace
}  // namespace keel::multi
