// The decisions of placement about disks, without a cluster. All sizes are in MiB.
#include <numeric>

#include <gmock/gmock.h>

#include "hosts/placement/planner.hpp"
#include "keel/raft/random.hpp"

namespace keel::multi {
namespace {

class PlannerDisks : public testing::Test {
 protected:
  static constexpr std::uint64_t mebibyte = 1u << 20;
  using Sizes = std::vector<std::uint64_t>;

  // One host for each letter, which is its zone.
  void add_hosts(std::string_view zones, std::uint64_t disk = 1000) {
    for (const char zone : zones) {
      sites_.push_back({.id = NodeId(sites_.size() + 1), .zone = std::string(1, zone)});
      disks_.push_back(disk);
    }
  }
  void add_ranges(std::size_t count, const Sizes& voters, std::optional<std::uint64_t> size) {
    for (; count > 0; --count) {
      const GroupId id(catalogue_.groups.size() + 1);
      Listing& listing = catalogue_.groups[id] = {.origin = {.group = id, .range = KeyRange()}};
      for (const std::uint64_t host : voters) {
        listing.holders[listing.voters.emplace_back(host)] = Index(1);
        if (size) sizes_.set(listing, NodeId(host), *size * mebibyte);
      }
    }
  }
  PlacementHost& site(std::uint64_t id) { return sites_.at(id - 1); }
  // 0: the host reports nothing.
  void set_disk(std::uint64_t id, std::uint64_t disk) { disks_.at(id - 1) = disk; }
  void let_die(std::uint64_t id) {
    site(id).is_up = site(id).is_well = false;
    site(id).is_dead = true;
  }
  // Of the replicas that have arrived.
  Sizes stored() const {
    Sizes sums(sites_.size());
    for (const auto& [id, listing] : catalogue_.groups) {
      for (const auto& [host, since] : listing.holders)
        sums.at(host.value() - 1) += since == listing.changed_at ? 0 : sizes_.on(listing, host) / mebibyte;
    }
    return sums;
  }
  Plan plan(const Departures& departures = {}) {
    const Sizes files = stored();
    for (std::size_t at = 0; at < sites_.size(); ++at) {
      const std::uint64_t disk = disks_[at] * mebibyte;
      sites_[at].disk = DiskLoad({disk, disk, 0, files[at] * mebibyte, above(disk, files[at] * mebibyte)});
    }
    count_replicas(catalogue_, sites_);
    return plan_moves(catalogue_, sites_, {}, 4, {}, sizes_, departures);
  }
  Listing& begin(const PlannedMove& move) {
    Listing& listing = catalogue_.groups.at(GroupId(move.group));
    listing.moved_from = NodeId(move.move.from);
    listing.moved_to = NodeId(move.move.to);
    std::ranges::replace(listing.voters, listing.moved_from, listing.moved_to);
    std::ranges::sort(listing.voters);
    listing.holders[listing.moved_to] = listing.changed_at = Index(2);
    return listing;
  }
  // Returns the number of moves. Each target reports a size that is off by up to `error_percent`.
  std::size_t come_to_rest(std::uint64_t error_percent = 0) {
    std::size_t moves = 0;
    for (Plan next = plan(); !next.moves.empty() && moves < 10'000; next = plan()) {
      for (const PlannedMove& move : next.moves) {
        Listing& listing = begin(move);
        const std::uint64_t percent = 100 - error_percent + (random_.next() % ((2 * error_percent) + 1));
        const std::uint64_t bytes = sizes_.on(listing, listing.moved_from) * percent / 100;
        listing.holders.erase(listing.moved_from);
        listing.changed_at = {};
        sizes_.set(listing, listing.moved_to, bytes);
        ++moves;
      }
    }
    return moves;
  }
  std::string problem() { return plan().problem.value_or(Error()).message; }
  std::uint64_t below(std::uint64_t end) { return random_.next() % end; }
  void clear() {
    sites_.clear();
    disks_.clear();
    catalogue_ = {};
    sizes_ = {};
  }

 private:
  Sites sites_;
  Sizes disks_;
  Listings catalogue_;
  ReplicaSizes sizes_;
  Random random_{1};
};

TEST_F(PlannerDisks, NewHostsGetDataAndTheirShareOfEmptyRanges) {
  add_hosts("abcabc");
  add_ranges(16, {1, 2, 3}, 0);
  add_ranges(8, {1, 2, 3}, 2);
  EXPECT_EQ(come_to_rest(), 36u);
  EXPECT_THAT(stored(), testing::Each(8));
  EXPECT_EQ(site(4).replicas, 12u);
}

TEST_F(PlannerDisks, UnequalDisksGetEqualShares) {
  add_hosts("a", 3000);
  add_hosts("a", 1000);
  add_hosts("a", 10);
  add_ranges(40, {2}, 10);
  come_to_rest();
  EXPECT_THAT(stored(), testing::ElementsAre(300, 100, 0));
}

TEST_F(PlannerDisks, ARebuildStopsAtTheMarkAndCountsWhatIsInFlight) {
  add_hosts("abc");
  add_hosts("d", 100);
  add_ranges(1, {4}, 58);
  site(4).has_last_copy = true;
  add_ranges(5, {1, 2, 3}, 8);
  let_die(3);
  const Plan first = plan();
  ASSERT_EQ(first.moves.size(), 2u);
  for (const PlannedMove& move : first.moves)
    begin(move);
  EXPECT_THAT(plan().moves, testing::IsEmpty());
  EXPECT_THAT(problem(), testing::HasSubstr("too full"));
}

TEST_F(PlannerDisks, ADeadZoneTakesNoMoreThanHalfOfADiskUntilItsHostIsRemoved) {
  add_hosts("abcab", 100);
  add_ranges(20, {1, 2, 3}, 2);
  add_ranges(20, {4, 5}, 2);
  let_die(3);
  come_to_rest();
  EXPECT_THAT(stored(),
              testing::ElementsAre(testing::Le(50), testing::Le(50), testing::Gt(0), testing::Le(50), testing::Le(50)));
  EXPECT_THAT(problem(), testing::HasSubstr("too full"));
  site(3).is_leaving = true;
  come_to_rest();
  EXPECT_EQ(stored().at(2), 0u);
}

TEST_F(PlannerDisks, TheHostsThatRemainOfTwoZonesAreEvenedOut) {
  add_hosts("abcab");
  add_ranges(40, {1, 2, 4}, 2);
  let_die(3);
  come_to_rest();
  const auto even = testing::AllOf(testing::Ge(56), testing::Le(64));
  EXPECT_THAT(stored(), testing::ElementsAre(even, even, 0, even, even));
  EXPECT_THAT(problem(), testing::HasSubstr("in a zone that it lacks"));
}

TEST_F(PlannerDisks, ANewHostRelievesAFullOneWhoseReplicasShareAZone) {
  add_hosts("a", 100);
  add_hosts("aba");
  add_ranges(8, {1, 2, 3}, 12);
  const Plan next = plan();
  ASSERT_THAT(next.moves, testing::Not(testing::IsEmpty()));
  EXPECT_EQ(next.moves[0].reason, MoveReason::disk_is_full);
  EXPECT_EQ(next.moves[0].move.to, 4u);
}

TEST_F(PlannerDisks, AFullHostGivesReplicasAwayAlthoughAnotherIsDown) {
  add_hosts("abcd", 100);
  add_ranges(8, {1}, 12);
  add_ranges(1, {4}, 1);
  site(4).is_up = site(4).is_well = false;
  EXPECT_THAT(plan().moves, testing::ElementsAre(testing::Field(&PlannedMove::reason, MoveReason::disk_is_full)));
  set_disk(2, 10);
  set_disk(3, 10);
  EXPECT_THAT(problem(), testing::HasSubstr("host 1 is nearly full"));
}

TEST_F(PlannerDisks, AMoveReturnsToItsFullSourceIfItsTargetDies) {
  add_hosts("ab", 100);
  add_ranges(8, {1}, 12);
  begin({1, {1, 2}});
  let_die(2);
  EXPECT_EQ(plan().moves.at(0).move.to, 1u);
}

TEST_F(PlannerDisks, NoRangeGoesBackAtOnce) {
  add_hosts("aa");
  add_ranges(2, {1}, 50);
  EXPECT_THAT(plan({{GroupId(1), NodeId(2)}}).moves, testing::ElementsAre(testing::Field(&PlannedMove::group, 2)));
  EXPECT_THAT(plan({{GroupId(1), NodeId(2)}, {GroupId(2), NodeId(2)}}).moves, testing::IsEmpty());
}

TEST_F(PlannerDisks, NoEmptyRangeGoesBackAtOnce) {
  add_hosts("aa");
  add_ranges(2, {1}, 0);
  EXPECT_THAT(plan({{GroupId(1), NodeId(2)}}).moves, testing::ElementsAre(testing::Field(&PlannedMove::group, 2)));
}

TEST_F(PlannerDisks, AHostThatHasJustGivenARangeAwayGetsNoneForASmallGap) {
  add_hosts("aa");
  add_ranges(13, {1}, 5);
  add_ranges(10, {2}, 5);
  EXPECT_EQ(plan().moves.size(), 1u);
  EXPECT_THAT(plan({{GroupId(1), NodeId(2)}}).moves, testing::IsEmpty());
}

TEST_F(PlannerDisks, NothingIsEvenedOutUntilEachHostHasReported) {
  add_hosts("aaa");
  add_ranges(4, {1}, 50);
  add_ranges(4, {2}, 0);
  add_ranges(1, {3}, std::nullopt);
  set_disk(3, 0);
  EXPECT_EQ(come_to_rest(), 0u);
}

TEST_F(PlannerDisks, NothingIsEvenedOutUntilTheRangesAreMeasured) {
  add_hosts("aa");
  add_ranges(2, {1}, 50);
  add_ranges(2, {2}, std::nullopt);
  EXPECT_EQ(come_to_rest(), 0u);
}

TEST_F(PlannerDisks, AnyClusterComesToRestAndIsEvenDespiteWrongSizes) {
  for (int round = 0; round < 30; ++round) {
    clear();
    const std::uint64_t hosts = 3 + below(5);
    const bool are_equal = below(2) == 0;
    for (std::uint64_t id = 1; id <= hosts; ++id)
      add_hosts(std::string(1, static_cast<char>('a' + id)), are_equal ? 5000 : 20 + below(2000));
    for (int count = 0; count < 80; ++count) {
      const auto size = below(3) == 0 ? 0 : below(32);
      add_ranges(1, {1 + below(2), 3 + below(hosts - 2)}, size);
    }
    EXPECT_LE(come_to_rest(15), 320u) << round;
    const Sizes sums = stored();
    const std::uint64_t all = std::accumulate(sums.begin(), sums.end(), std::uint64_t{0});
    EXPECT_TRUE(!are_equal || 4 * hosts * std::ranges::max(sums) <= 5 * all) << round;
  }
}

}  // namespace
}  // namespace keel::multi
