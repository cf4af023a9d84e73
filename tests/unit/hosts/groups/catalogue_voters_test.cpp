// Which hosts vote in the catalogue, and where clients find them, without a cluster.
#include "hosts/placement/catalogue_voters.hpp"

#include <gmock/gmock.h>

#include "hosts/placement/host_reporter.hpp"

namespace keel::multi {
namespace {

class CatalogueVoters : public testing::Test {
 protected:
  // One voter for each letter, which is its zone; '-' is none.
  void found(std::string_view zones, std::size_t least_voters = 2) {
    members_.clear();
    sites_.clear();
    least_voters_ = least_voters;
    for (const char zone : zones) {
      const NodeId id = members_.emplace_back(Member{.id = NodeId(members_.size() + 1)}).id;
      sites_.push_back({.id = id, .zone = zone == '-' ? "" : std::string(1, zone)});
    }
  }
  Member& member(std::uint64_t id) { return members_.at(id - 1); }
  void set_down(std::uint64_t id, bool is_down, bool is_dead) {
    sites_.at(id - 1).is_up = sites_.at(id - 1).is_well = !is_down;
    sites_.at(id - 1).is_dead = is_dead;
  }
  void let_leave(std::uint64_t id) {
    sites_.at(id - 1).is_leaving = true;
    sites_.at(id - 1).is_eligible = false;
  }
  VoterPlan plan() const { return plan_catalogue_voters(members_, sites_, least_voters_, NodeId(1)); }
  // Carries out one plan, which must be the last. Returns a letter for each host: v for a voter, and l for a learner.
  std::string roles() {
    for (const MemberChange& each : plan().changes) {
      member(each.id.value()).role = each.role.value_or(MemberRole::none);
      member(each.id.value()).data = each.data.value_or("");
    }
    EXPECT_THAT(plan().changes, testing::IsEmpty());
    std::string text;
    for (const Member& each : members_)
      text += each.role == MemberRole::learner ? 'l' : 'v';
    return text;
  }

 private:
  std::vector<Member> members_;
  Sites sites_;
  std::size_t least_voters_ = 0;
};

// With three zones that have enough hosts, the smallest allowed number of voters can always be spread.
TEST_F(CatalogueVoters, EveryClusterOutlivesAZoneIfItCanAndWarnsOtherwise) {
  for (std::size_t code = 0; code < std::size_t{5} * 5 * 5 * 3 * 4; ++code) {
    const std::array counts{1 + (code % 5), 1 + (code / 5 % 5), code / 25 % 5, code / 125 % 3};
    const std::size_t least = 2 + (code / 375);
    std::string zones;
    for (std::size_t zone = 0; zone < counts.size(); ++zone)
      zones.append(counts.at(zone), static_cast<char>('a' + zone));
    if (zones.size() < least) continue;
    bool is_possible = false;
    for (std::size_t voters = least; voters <= zones.size(); ++voters) {
      std::size_t seats = 0;
      for (const std::size_t count : counts)
        seats += std::min(count, (voters - 1) / 2);
      is_possible = is_possible || seats >= voters;
    }
    found(zones, least);
    const std::string after = roles();
    EXPECT_EQ(plan().warning.empty(), is_possible) << zones << ' ' << least;
    EXPECT_GE(std::ranges::count(after, 'v'), is_possible ? least : zones.size()) << zones << ' ' << least;
  }
}

TEST_F(CatalogueVoters, HostsThatAreWellSpreadOrHaveNoZonesKeepTheirVotes) {
  found("abcabcabc");
  EXPECT_EQ(roles(), "vvvvvvvvv");
  found("------");
  set_down(6, true, true);
  EXPECT_EQ(roles(), "vvvvvv");
}

TEST_F(CatalogueVoters, ADeadZoneLosesItsVotesUntilItReturns) {
  found("abcabc", 4);
  set_down(3, true, true);
  set_down(6, true, false);
  EXPECT_EQ(roles(), "vvvvvv");
  set_down(6, true, true);
  EXPECT_EQ(roles(), "vvlvvl");
  set_down(3, false, false);
  EXPECT_EQ(roles(), "vvvvvl");
}

TEST_F(CatalogueVoters, OutlivingAZoneComesFirstAndThenTheMostFailedHosts) {
  found("aaabc");
  EXPECT_EQ(roles(), "vllvv");
  found("aaaaaabbc");
  ASSERT_EQ(roles(), "vvllllvvv");
  set_down(9, true, true);
  EXPECT_EQ(roles(), "vvvvvlvvl");
}

TEST_F(CatalogueVoters, TheChoicesOfAnOperatorStay) {
  found("abca");
  ASSERT_EQ(roles(), "vvvl");
  member(4).role = MemberRole::voter;
  EXPECT_EQ(roles(), "lvvv");
  member(1).role = MemberRole::voter;
  EXPECT_EQ(roles(), "vvvv");
  EXPECT_THAT(plan().warning, testing::HasSubstr("zone a, which has 2 of its 4 voters"));
  found("abca");
  member(4).role = MemberRole::learner;
  set_down(1, true, true);
  EXPECT_EQ(roles(), "vvvl");
  found("abca");
  member(4).priority = 200;
  EXPECT_EQ(roles(), "lvvv");
}

TEST_F(CatalogueVoters, ALeavingVoterIsReplacedIfRaftWouldRefuseItsRemoval) {
  found("abca", 3);
  ASSERT_EQ(roles(), "vvvl");
  let_leave(1);
  EXPECT_EQ(roles(), "lvvv");
}

TEST(ClientAddresses, NameWhatAClientCanDial) {
  using testing::ElementsAre;
  EXPECT_THAT(client_addresses_of("0.0.0.0:0", "0.0.0.0:72", "one:71", true), ElementsAre("one:72"));
  EXPECT_THAT(client_addresses_of("[::]:72", "[::]:72", "[fd00::1]:71", false), ElementsAre("[fd00::1]:72"));
  EXPECT_THAT(client_addresses_of("front:72", "10.1.0.1:72", "one:71", false), ElementsAre("front:72"));
  EXPECT_THAT(client_addresses_of("10.1.0.1:72", "10.1.0.1:72", "one:71", true), ElementsAre("one:72", "10.1.0.1:72"));
  EXPECT_THAT(client_addresses_of("127.0.0.1:0", "127.0.0.1:72", "localhost:71", false), ElementsAre("127.0.0.1:72"));
  EXPECT_THAT(client_addresses_of("127.0.0.1:72", "127.0.0.1:72", "one:71", false), testing::IsEmpty());
  EXPECT_THAT(client_addresses_of("", "", "one:71", false), testing::IsEmpty());
}

}  // namespace
}  // namespace keel::multi
