#include "server/multi/placement/planner.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

namespace keel::multi {
namespace {

PlacementHost* find_site(Sites& sites, NodeId id) {
  const auto found = std::ranges::lower_bound(sites, id, {}, &PlacementHost::id);
  return found != sites.end() && found->id == id ? &*found : nullptr;
}

std::vector<PlacementHost*> first_of_each_zone(const std::vector<PlacementHost*>& sites) {
  std::vector<PlacementHost*> first;
  for (PlacementHost* const each : sites) {
    if (std::ranges::none_of(first, [each](const PlacementHost* other) { return other->shares_zone_with(*each); }))
      first.push_back(each);
  }
  return first;
}

std::optional<MoveReason> why_to_empty(const PlacementHost& host) {
  if (host.is_dead || (host.is_leaving && !host.is_up)) return MoveReason::host_has_failed;
  return host.is_leaving ? std::optional(MoveReason::host_is_leaving) : std::nullopt;
}

// The groups that one kind of problem affects.
struct Affected {
  std::uint64_t count = 0;
  GroupId first;

  void add(GroupId group) { first = count++ == 0 ? group : first; }
};

// One run of `plan_moves`.
class Planning {
 public:
  Planning(const Listings& catalogue, Sites sites, const std::set<GroupId>& overdue, std::size_t most)
      : catalogue_(catalogue), sites_(std::move(sites)), overdue_(overdue), most_(most) {}

  Plan run(const UnfitReplicas& unfit);

 private:
  struct Fault {
    MoveReason reason;
    const Listing* listing;
    NodeId host;
    bool is_retry = false;  // `host` is the target of an overdue move, and seems well
  };

  [[nodiscard]] PlacementHost& site(NodeId id);
  [[nodiscard]] bool has_majority(const Listing& listing);
  [[nodiscard]] bool shares_zone(const Listing& listing, const PlacementHost& with, NodeId except);
  [[nodiscard]] std::optional<Fault> worst_fault_of(const Listing& listing);
  [[nodiscard]] std::optional<Fault> fault_of_move(const Listing& listing);
  [[nodiscard]] bool fits(const PlacementHost& host, const Fault& fault, bool may_share_zone);
  [[nodiscard]] PlacementHost* target_for(const Fault& fault, bool may_share_zone);
  [[nodiscard]] PlacementHost* lightest_for(const Listing& listing, NodeId from);
  void find_lightest();
  [[nodiscard]] std::vector<Fault> survey();
  void repair(const Fault& fault);
  void replace(const Listing& listing, NodeId host);
  void even_out(const Listing& listing);
  void add(const Listing& listing, NodeId from, PlacementHost& to, MoveReason reason);
  [[nodiscard]] std::optional<Error> problem() const;

  const Listings& catalogue_;
  Sites sites_;
  const std::set<GroupId>& overdue_;
  const std::size_t most_;
  // Stands for each host that has replicas and is no longer a member.
  PlacementHost removed_{.id = nobody, .is_up = false, .is_well = false, .is_dead = true, .is_eligible = false};
  std::set<NodeId> slow_;  // the targets of overdue moves
  std::vector<PlacementHost*>
      lightest_;  // of each zone, the least loaded host that is fit and not slow; by ascending load
  Plan plan_;
  Affected without_majority_;
  Affected without_target_;
  Affected awaiting_probation_;  // their only possible targets are on probation
  NodeId awaited_;               // such a target of the first of them
};

PlacementHost& Planning::site(NodeId id) {
  PlacementHost* const found = find_site(sites_, id);
  return found == nullptr ? removed_ : *found;
}

// During a move, the source may still be the one that votes.
bool Planning::has_majority(const Listing& listing) {
  const auto votes = [&](const auto& holder) {
    return site(holder.first).is_up && !(listing.is_moving() && holder.first == listing.moved_to);
  };
  return 2 * std::ranges::count_if(listing.holders, votes) > std::ssize(listing.voters);
}

bool Planning::shares_zone(const Listing& listing, const PlacementHost& with, NodeId except) {
  return std::ranges::any_of(listing.voters,
                             [&](NodeId voter) { return voter != except && site(voter).shares_zone_with(with); });
}

std::optional<Planning::Fault> Planning::worst_fault_of(const Listing& listing) {
  if (listing.is_moving()) return fault_of_move(listing);
  std::optional<Fault> worst;
  for (const NodeId voter : listing.voters) {
    const PlacementHost& host = site(voter);
    std::optional<MoveReason> reason = why_to_empty(host);
    if (!reason && !host.has_last_copy && shares_zone(listing, host, voter)) reason = MoveReason::same_zone;
    if (reason &&
        (!worst || *reason < worst->reason || (*reason == worst->reason && host.replicas > site(worst->host).replicas)))
      worst = {*reason, &listing, voter};
  }
  return worst;
}

// A move in progress can only be given another target.
std::optional<Planning::Fault> Planning::fault_of_move(const Listing& listing) {
  const PlacementHost& target = site(listing.moved_to);
  const bool is_overdue = overdue_.contains(listing.origin.group);
  const auto own = is_overdue && !target.is_well ? MoveReason::host_has_failed : why_to_empty(target);
  if (own) return Fault{*own, &listing, listing.moved_to};
  if (!is_overdue) return std::nullopt;
  std::optional<Fault> worst;
  for (const auto& [holder, since] : listing.holders) {
    const std::optional<MoveReason> reason = why_to_empty(site(holder));
    if (reason && (!worst || *reason < worst->reason)) worst = {*reason, &listing, listing.moved_to, true};
  }
  return worst;
}

bool Planning::fits(const PlacementHost& host, const Fault& fault, bool may_share_zone) {
  return host.is_eligible && !std::ranges::binary_search(fault.listing->voters, host.id) &&
         (may_share_zone || !shares_zone(*fault.listing, host, fault.host));
}

// The earlier targets of a move stay among the holders until it ends.
PlacementHost* Planning::target_for(const Fault& fault, bool may_share_zone) {
  const Listing& listing = *fault.listing;
  const auto cost = [this](const PlacementHost& each) {
    return std::pair(slow_.contains(each.id) || each.has_given_up, each.replicas);
  };
  PlacementHost* best = nullptr;
  for (PlacementHost& each : sites_) {
    if (!each.is_well || (best != nullptr && cost(each) >= cost(*best))) continue;
    if (fault.is_retry && (slow_.contains(each.id) || listing.holders.contains(each.id))) continue;
    if (fits(each, fault, may_share_zone)) best = &each;
  }
  return best;
}

// This runs for every group, so it looks only at as many hosts as the group has voters. The result may be `from`.
PlacementHost* Planning::lightest_for(const Listing& listing, NodeId from) {
  const auto found =
      std::ranges::find_if(lightest_, [&](const PlacementHost* each) { return !shares_zone(listing, *each, from); });
  return found == lightest_.end() ? nullptr : *found;
}

void Planning::find_lightest() {
  std::vector<PlacementHost*> fit;
  for (PlacementHost& each : sites_) {
    if (each.is_eligible && each.is_well && !each.has_given_up && !slow_.contains(each.id)) fit.push_back(&each);
  }
  std::ranges::sort(fit, {}, [](const PlacementHost* each) { return std::pair(each->replicas, each->id); });
  lightest_ = first_of_each_zone(fit);
}

// Counts the moves in progress, and returns the faults that a move could repair, the worst first. Among equals, groups
// that are changing come last: with a lost disk too they may have no majority, and their moves would keep others waiting.
std::vector<Planning::Fault> Planning::survey() {
  std::vector<Fault> faults;
  for (const auto& [id, listing] : catalogue_.groups) {
    if (listing.is_unborn || listing.child != GroupId()) continue;
    const std::optional<Fault> fault = worst_fault_of(listing);
    if (!fault && !listing.is_moving()) continue;
    if (!has_majority(listing)) {
      without_majority_.add(id);
      continue;
    }
    if (listing.is_moving() && overdue_.contains(id)) slow_.insert(listing.moved_to);
    if (fault) {
      faults.push_back(*fault);
    } else if (site(listing.moved_to).is_up && !overdue_.contains(id)) {
      ++plan_.moving;
    }
  }
  std::ranges::sort(faults, {}, [](const Fault& each) {
    return std::tuple(each.reason, each.listing->is_changing(), each.listing->origin.group);
  });
  return faults;
}

void Planning::repair(const Fault& fault) {
  PlacementHost* target =
      fault.reason == MoveReason::same_zone ? lightest_for(*fault.listing, fault.host) : target_for(fault, false);
  const bool may_share_zone = fault.reason == MoveReason::host_has_failed;
  if (target == nullptr && may_share_zone) target = target_for(fault, true);
  if (target != nullptr) return add(*fault.listing, fault.host, *target, fault.reason);
  if (fault.is_retry) return;
  const auto awaited = std::ranges::find_if(
      sites_, [&](const PlacementHost& each) { return each.is_on_probation && fits(each, fault, may_share_zone); });
  if (awaited == sites_.end()) return without_target_.add(fault.listing->origin.group);
  if (awaiting_probation_.count == 0) awaited_ = awaited->id;
  awaiting_probation_.add(fault.listing->origin.group);
}

// If the unfit replica is the target of a move, the move tries a host that it has not tried yet. With its first target, it
// may also be cancelled.
void Planning::replace(const Listing& listing, NodeId host) {
  const std::uint64_t id = listing.origin.group.value();
  if (listing.is_unborn || listing.child != GroupId() || !site(host).is_up || !has_majority(listing)) return;
  const bool may_move =
      listing.is_moving() ? host == listing.moved_to : std::ranges::binary_search(listing.voters, host);
  if (!may_move || site(host).has_last_copy || std::ranges::count(plan_.moves, id, &PlannedMove::group) > 0) return;
  const Fault fault{MoveReason::host_has_failed, &listing, host};
  const auto cost = [&](const PlacementHost& each) {
    return std::tuple(shares_zone(listing, each, host), slow_.contains(each.id), each.replicas);
  };
  PlacementHost* best = nullptr;
  for (PlacementHost& each : sites_) {
    const bool was_tried = listing.holders.contains(each.id) && listing.holders.size() > listing.voters.size() + 1;
    if (!each.is_well || each.has_given_up || was_tried || !fits(each, fault, true)) continue;
    if (best == nullptr || cost(each) < cost(*best)) best = &each;
  }
  if (best == nullptr) return;
  plan_.replacements.push_back({id, {host.value(), best->id.value()}, fault.reason});
  if (listing.is_moving() && !overdue_.contains(listing.origin.group) && !worst_fault_of(listing)) --plan_.moving;
  ++best->replicas;
}

// A host may have one replica more than another, or 5% more. A voter that is not eligible may be in any zone.
void Planning::even_out(const Listing& listing) {
  if (listing.is_changing()) return;
  std::uint64_t widest_gap = 0;
  NodeId from;
  PlacementHost* to = nullptr;
  for (const NodeId voter : listing.voters) {
    const PlacementHost& host = site(voter);
    if (!host.is_eligible || host.has_last_copy) return;
    const std::uint64_t load = host.replicas;
    PlacementHost* const target = lightest_for(listing, voter);
    const std::uint64_t gap = target == nullptr ? 0 : load - std::min(load, target->replicas);
    if (gap > std::max({std::uint64_t{1}, load / 20, widest_gap}))
      std::tie(widest_gap, from, to) = std::tuple(gap, voter, target);
  }
  if (to != nullptr && !worst_fault_of(listing)) add(listing, from, *to, MoveReason::uneven);
}

void Planning::add(const Listing& listing, NodeId from, PlacementHost& to, MoveReason reason) {
  plan_.moves.push_back({listing.origin.group.value(), {from.value(), to.id.value()}, reason});
  if (PlacementHost* const source = find_site(sites_, from)) --source->replicas;
  ++to.replicas;
  find_lightest();
}

std::optional<Error> Planning::problem() const {
  const auto about = [](ErrorCode code, const Affected& groups, std::string_view what) {
    const std::string others = groups.count > 1 ? fmt::format(" (and {} more)", groups.count - 1) : "";
    return Error{code, fmt::format("group {}{} {}", groups.first.value(), others, what)};
  };
  if (without_majority_.count > 0)
    return about(ErrorCode::no_quorum, without_majority_, "cannot move, because most of its hosts are down");
  if (without_target_.count > 0) {
    return about(ErrorCode::overloaded, without_target_,
                 "should move, and no host can take it: add a healthy host with disk space, in a zone that it lacks");
  }
  if (awaiting_probation_.count > 0) {
    return about(ErrorCode::overloaded, awaiting_probation_,
                 fmt::format("should move, and waits for host {}, which has failed recently and must first stay up for "
                             "a while: check that host if it keeps failing",
                             awaited_.value()));
  }
  if (overdue_.empty()) return std::nullopt;
  return about(ErrorCode::timed_out, {overdue_.size(), *overdue_.begin()},
               fmt::format("has been moving for a long time: check the log and the disk space of host {}",
                           catalogue_.groups.at(*overdue_.begin()).moved_to.value()));
}

// Nothing is evened out while a host is down and may return, because the loads may be about to change.
Plan Planning::run(const UnfitReplicas& unfit) {
  const std::vector<Fault> faults = survey();
  find_lightest();
  for (const Fault& fault : faults) {
    if (plan_.moves.size() < most_) repair(fault);
  }
  for (const auto& [id, host] : unfit) {
    if (plan_.replacements.size() < most_ && catalogue_.groups.contains(id)) replace(catalogue_.groups.at(id), host);
  }
  if (plan_.replacements.empty() && std::ranges::all_of(sites_, [](const PlacementHost& each) {
        return each.is_up || each.is_dead || each.replicas == 0;
      })) {
    for (auto each = catalogue_.groups.begin(); each != catalogue_.groups.end() && plan_.moves.size() < most_; ++each)
      even_out(each->second);
  }
  plan_.problem = problem();
  plan_.only_waits = without_majority_.count == 0 && without_target_.count == 0 && awaiting_probation_.count > 0;
  return std::move(plan_);
}

}  // namespace

std::optional<PlacementOptions> policy_of(const PlacementState& state, std::span<const Member> hosts) {
  std::vector<PlacementOptions> wishes;
  for (const Member& host : hosts) {
    const auto found = state.hosts.find(host.id);
    if (found != state.hosts.end()) wishes.emplace_back(found->second).zone.clear();
  }
  for (const PlacementOptions& wish : wishes) {
    if (2 * std::ranges::count(wishes, wish) > std::ssize(hosts)) return wish;
  }
  return std::nullopt;
}

void count_replicas(const Listings& catalogue, Sites& sites) {
  for (PlacementHost& each : sites)
    each.replicas = 0;
  for (const auto& [id, listing] : catalogue.groups) {
    for (const NodeId voter : listing.voters) {
      if (PlacementHost* const site = find_site(sites, voter)) ++site->replicas;
    }
  }
}

std::size_t count_zones(const Sites& sites) {
  std::set<std::pair<std::string_view, NodeId>> zones;
  for (const PlacementHost& each : sites) {
    if (each.is_eligible) zones.emplace(each.zone, each.zone.empty() ? each.id : nobody);
  }
  return zones.size();
}

std::optional<Hosts> choose_voters(Sites& sites, std::size_t count) {
  std::vector<PlacementHost*> candidates;
  for (PlacementHost& each : sites) {
    if (each.is_eligible) candidates.push_back(&each);
  }
  std::ranges::sort(candidates, {}, [](const PlacementHost* each) {
    return std::tuple(!each->is_up, !each->is_well, each->has_given_up, each->replicas, each->id);
  });
  std::vector<PlacementHost*> chosen = first_of_each_zone(candidates);
  if (chosen.size() < count || !chosen[count / 2]->is_up) return std::nullopt;
  chosen.resize(count);
  Hosts voters;
  for (PlacementHost* const each : chosen) {
    voters.push_back(each->id);
    ++each->replicas;
  }
  std::ranges::sort(voters);
  return voters;
}

Plan plan_moves(const Listings& catalogue, Sites sites, const std::set<GroupId>& overdue, std::size_t most,
                const UnfitReplicas& unfit) {
  return Planning(catalogue, std::move(sites), overdue, most).run(unfit);
}

}  // namespace keel::multi
