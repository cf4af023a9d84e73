#include "hosts/placement/catalogue_voters.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace keel::multi {
namespace {

constexpr std::size_t fewest_catalogue_voters = 3;
constexpr std::ptrdiff_t enough_failures = 2;

// A host that has a vote, or could get one.
struct Seat {
  const Member* member;
  const PlacementHost* host;
  bool votes;
  bool is_fixed;  // placement must leave its vote alone
  bool is_lost;   // it cannot be counted on
};
using Seats = std::vector<Seat>;

std::ptrdiff_t seats_in_zone(const Seats& seats, const Seat& of) {
  return std::ranges::count_if(seats, [&](const Seat& each) { return each.host->shares_zone_with(*of.host); });
}

// Whether these voters outlive any one zone, and how many more of them may fail. More is better.
std::pair<bool, std::ptrdiff_t> safety_of(const Seats& voters) {
  Seats alive = voters;
  std::erase_if(alive, [](const Seat& each) { return each.is_lost; });
  const std::ptrdiff_t spare = std::ssize(alive) - (std::ssize(voters) / 2) - 1;
  const auto can_go = [&](const Seat& each) { return seats_in_zone(alive, each) <= spare; };
  const bool outlives_zones = spare >= 0 && std::ranges::all_of(alive, can_go);
  return {outlives_zones, outlives_zones ? std::min(spare, enough_failures) : spare};
}

// A host that is being removed gives its seat up early only if Raft would refuse the removal otherwise.
Seats seats_of(std::span<const Member> members, const Sites& sites, std::size_t least_voters) {
  const auto votes = [](const Member& each) { return each.role > MemberRole::learner; };
  const bool is_at_least = std::cmp_less_equal(std::ranges::count_if(members, votes), least_voters);
  Seats seats;
  for (const Member& member : members) {
    const PlacementHost& host = *std::ranges::find(sites, member.id, &PlacementHost::id);
    const bool is_known = host.is_eligible || host.is_leaving;
    const bool may_lose_vote = member.role == MemberRole::voter && member.data.empty() && is_known;
    const bool may_get_vote = member.data == standby_mark && host.is_eligible && host.is_well;
    if (!votes(member) && !may_get_vote) continue;
    seats.push_back({&member, &host, votes(member), votes(member) && !may_lose_vote,
                     host.is_dead || (host.is_leaving && is_at_least)});
  }
  return seats;
}

// Fills one seat after another, each from the zone that has the fewest, and returns the best size that it has passed.
// Among equals that is the one with the fewest lost hosts, and then the one which changes the fewest roles.
Seats safest_voters(Seats open, std::size_t least_voters, NodeId leader) {
  const std::ptrdiff_t present = std::ranges::count_if(open, &Seat::votes);
  const auto worth = [present](const Seats& voters) {
    const std::ptrdiff_t kept = std::ranges::count_if(voters, &Seat::votes);
    return std::tuple(safety_of(voters), -std::ranges::count_if(voters, &Seat::is_lost),
                      (2 * kept) - present - std::ssize(voters));
  };
  Seats chosen;
  Seats best;
  const auto order = [&](const Seat& each) {
    return std::tuple(!each.is_fixed, each.is_lost, seats_in_zone(chosen, each), !each.votes, each.host->is_leaving,
                      -int{each.member->priority}, each.member->id != leader, each.member->id);
  };
  while (!open.empty()) {
    const auto next = std::ranges::min_element(open, {}, order);
    chosen.push_back(*next);
    open.erase(next);
    if (chosen.size() < std::max(least_voters, fewest_catalogue_voters) || std::ranges::any_of(open, &Seat::is_fixed))
      continue;
    if (best.empty() || worth(chosen) > worth(best)) best = chosen;
  }
  return best;
}

std::string advice_on_zones(const Sites& sites, std::size_t least_voters) {
  if (count_zones(sites) < fewest_catalogue_voters) return "add a host in a third zone";
  if (std::ranges::any_of(sites, &PlacementHost::is_dead)) return "bring back or replace the dead hosts";
  return fmt::format(
      "add hosts in other zones, or change roles with `keelctl promote` and `keelctl demote`. This cluster needs {} "
      "voters or more",
      least_voters);
}

std::string warning_about(const Seats& voters, const Sites& sites, std::size_t least_voters) {
  const auto fullest =
      std::ranges::max_element(voters, {}, [&](const Seat& each) { return seats_in_zone(voters, each); });
  if (fullest == voters.end() || fullest->host->zone.empty() || count_zones(sites) < 2) return {};
  const std::ptrdiff_t count = seats_in_zone(voters, *fullest);
  if (2 * count < std::ssize(voters)) return {};
  return fmt::format("the catalogue would lose its majority with zone {}, which has {} of its {} voters: {}",
                     fullest->host->zone, count, voters.size(), advice_on_zones(sites, least_voters));
}

}  // namespace

VoterPlan plan_catalogue_voters(std::span<const Member> members, const Sites& sites, std::size_t least_voters,
                                NodeId leader) {
  if (std::ranges::all_of(sites, [](const PlacementHost& each) { return each.zone.empty(); })) return {};
  const Seats seats = seats_of(members, sites, least_voters);
  Seats voters = seats;
  std::erase_if(voters, [](const Seat& each) { return !each.votes; });
  VoterPlan plan{.changes = {}, .warning = warning_about(voters, sites, least_voters)};
  const auto may_return = [](const Seat& each) { return !each.host->is_up && !each.host->is_dead; };
  const auto is_joining = [&](const Member& each) {
    return each.wanted_role != MemberRole::none && std::ranges::find(sites, each.id, &PlacementHost::id)->is_up;
  };
  if (safety_of(voters) == std::pair(true, enough_failures) || std::ranges::any_of(voters, may_return) ||
      std::ranges::any_of(members, is_joining))
    return plan;
  const Seats best = safest_voters(seats, least_voters, leader);
  if (best.empty() || safety_of(best) <= safety_of(voters)) return plan;
  for (const Seat& each : seats) {
    const bool should_vote = std::ranges::count(best, each.member, &Seat::member) > 0;
    if (should_vote == each.votes) continue;
    plan.changes.push_back({.id = each.member->id,
                            .role = should_vote ? MemberRole::voter : MemberRole::learner,
                            .data = std::string(should_vote ? "" : standby_mark)});
  }
  return plan;
}

}  // namespace keel::multi
