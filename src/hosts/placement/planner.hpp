// Where replicas should be: pure functions of the catalogue and of what is known about the hosts.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "hosts/formats/records.hpp"
#include "hosts/placement/disk_load.hpp"
#include "hosts/placement/replica_sizes.hpp"

namespace keel::multi {

// A host, as the planner sees it.
struct PlacementHost {
  NodeId id;
  std::string zone = {};    // empty: the host is a zone of its own
  bool is_up = true;        // it sends heartbeats, and neither its disk nor one of its threads hangs
  bool is_well = true;      // it is up, has space, is not drained, and has not failed lately
  bool is_dead = false;     // it has been down for PlacementOptions::dead_after
  bool is_leaving = false;  // it is being emptied
  bool is_eligible = true;  // it was started with placement, and is not being removed
  std::uint64_t replicas = 0;
  bool is_on_probation = false;  // it is up, and has failed too recently to be well
  bool has_given_up = false;     // an unfit replica was moved away from it lately
  bool has_last_copy = false;    // of some writes, perhaps. It keeps its replicas unless it dies or is emptied
  DiskLoad disk = {};            // without replicas: `plan_moves` adds those

  [[nodiscard]] bool shares_zone_with(const PlacementHost& other) const {
    return id == other.id || (!zone.empty() && zone == other.zone);
  }
  bool operator==(const PlacementHost&) const = default;
};
using Sites = std::vector<PlacementHost>;  // by ascending id

// For each group, a host whose replica has been unfit for PlacementOptions::dead_after.
using UnfitReplicas = std::map<GroupId, NodeId>;

// Groups, each with a working host that it has left lately.
using Departures = std::set<std::pair<GroupId, NodeId>>;

struct Plan {
  std::vector<PlannedMove> moves;         // the most urgent first, and at most one per group
  std::uint64_t moving = 0;               // moves in progress that can advance, and are not overdue
  std::optional<Error> problem;           // why some group cannot be placed as it should
  bool only_waits = false;                // that problem ends by itself with a host's probation
  std::vector<PlannedMove> replacements;  // of unfit replicas, in other groups than `moves`
};

// The options that a majority of these hosts was started with, without a zone. Empty if placement is off.
[[nodiscard]] std::optional<PlacementOptions> policy_of(const PlacementState& state, std::span<const Member> hosts);

// Sets PlacementHost::replicas. A replica that is being moved counts for its target.
void count_replicas(const Listings& catalogue, Sites& sites);

// How many zones the eligible hosts are in.
[[nodiscard]] std::size_t count_zones(const Sites& sites);

// Chooses the voters of a new group in different zones, and counts their new replicas. Empty unless a majority of them
// is up.
[[nodiscard]] std::optional<Hosts> choose_voters(Sites& sites, std::size_t count);

// Up to `most` moves. They restore redundancy, empty leaving hosts, separate zones, relieve full disks, even out the
// disks and even out the counts, in this order. Only the first kind may spread a group worse over the zones, because a
// group is never safer with a dead replica. No move takes its target above the marks of DiskLoad.
//
// `overdue` are the groups whose move has taken too long. Its target may be slow, or may never work, so only the first two
// kinds still go there, and only for lack of another host. If the group has a replica on a dead or leaving host, the move
// tries a host that it has not tried yet.
//
// An `unfit` replica is moved like one on a dead host, but never to a host that has given up on another. Nor does such a
// host get any later kind of move, which would bring its replica back.
//
// The plans come to rest while the hosts and sizes stay as they are. Each move of the first four kinds lessens a fault, and
// adds none of its own kind or an earlier one. Each of the fifth lowers the sum of the squares of the disks' shares,
// weighted by their sizes. Each of the last does not raise that, and lowers the sum of the squares of the counts.
//
// Sizes may swing, as that of a queue does. So no group goes back to one of its `departures` only to even out, and
// other ranges go to that host only across a wide gap.
//
// While a host sends no reports, only the counts are evened out, as that host would do if it were the one that plans.
[[nodiscard]] Plan plan_moves(const Listings& catalogue, Sites sites, const std::set<GroupId>& overdue,
                              std::size_t most, const UnfitReplicas& unfit = {}, const ReplicaSizes& sizes = {},
                              const Departures& departures = {});

}  // namespace keel::multi
