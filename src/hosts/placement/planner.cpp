#include "hosts/placement/planner.hpp"

#include <algorithm>
#include <functional>
#include <tuple>

#include <fmt/format.h>

namespace keel::multi {
namespace {

constexpr double tolerated_share = 1.1;  // of another disk's
constexpr double tolerated_swing = 1.5;  // likewise, if that disk has lately given a range away
// With more than one in so many ranges unmeasured, as after a start, the shares of the disks are not known.
constexpr std::size_t groups_per_unmeasured = 20;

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
  Planning(const Listings& catalogue, Sites sites, const std::set<GroupId>& overdue, std::size_t most,
           const ReplicaSizes& sizes, const Departures& departures)
      : catalogue_(catalogue),
        sites_(std::move(sites)),
        overdue_(overdue),
        most_(most),
        sizes_(sizes),
        departures_(departures) {}

  Plan run(const UnfitReplicas& unfit);

 private:
  struct Fault {
    MoveReason reason;
    const Listing* listing;
    NodeId host;
    bool is_retry = false;  // `host` is the target of an overdue move, and seems well
  };

  // A move that would make the disks more even, and by how much.
  struct Shift {
    double gain = 0;
    NodeId from = {};
    PlacementHost* to = nullptr;
  };

  [[nodiscard]] PlacementHost& site(NodeId id);
  [[nodiscard]] DiskLoad::Replica replica_on(const Listing& listing, NodeId host) const;
  [[nodiscard]] bool has_space(const PlacementHost& host, const Listing& listing, NodeId from);
  [[nodiscard]] bool is_fit(const PlacementHost& host) const;
  [[nodiscard]] bool may_shift(const Listing& listing);
  [[nodiscard]] bool is_full() const { return plan_.moves.size() >= most_; }
  void weigh();
  [[nodiscard]] bool has_majority(const Listing& listing);
  [[nodiscard]] std::ptrdiff_t voters_in_zone(const Listing& listing, const PlacementHost& of, NodeId except);
  [[nodiscard]] bool shares_zone(const Listing& listing, const PlacementHost& with, NodeId except);
  [[nodiscard]] bool zone_allows(const PlacementHost& host, const Fault& fault);
  [[nodiscard]] bool must_leave_a_host(const Listing& listing);
  [[nodiscard]] std::optional<Fault> worst_fault_of(const Listing& listing);
  [[nodiscard]] std::optional<Fault> fault_of_move(const Listing& listing);
  [[nodiscard]] bool fits(const PlacementHost& host, const Fault& fault, bool may_share_zone);
  [[nodiscard]] PlacementHost* target_for(const Fault& fault, bool may_share_zone);
  [[nodiscard]] PlacementHost* first_for(const std::vector<PlacementHost*>& hosts, const Fault& fault);
  [[nodiscard]] PlacementHost* fit_target_for(const Fault& fault);
  void find_lightest();
  [[nodiscard]] std::vector<Fault> survey();
  void repair(const Fault& fault);
  void replace(const Listing& listing, NodeId host);
  void relieve_full_disks();
  [[nodiscard]] bool may_even_out() const;
  [[nodiscard]] bool is_worth_moving(const Listing& listing, NodeId from, const PlacementHost& to);
  [[nodiscard]] Shift best_shift(const Listing& listing);
  void even_out_disks();
  void even_out_counts(const Listing& listing);
  void add(const Listing& listing, NodeId from, PlacementHost& to, MoveReason reason);
  [[nodiscard]] std::optional<Error> problem() const;

  const Listings& catalogue_;
  Sites sites_;
  const std::set<GroupId>& overdue_;
  const std::size_t most_;
  const ReplicaSizes& sizes_;
  const Departures& departures_;
  // Whether all hosts that could take a replica have reported their disks.
  const bool knows_disks_ = std::ranges::all_of(
      sites_, [](const PlacementHost& each) { return !each.is_eligible || !each.is_up || each.disk.is_known(); });
  std::uint64_t mean_weight_ = 0;  // of the replicas that have one
  std::size_t unmeasured_ = 0;     // ranges
  // Stands for each host that has replicas and is no longer a member.
  PlacementHost removed_{.id = nobody, .is_up = false, .is_well = false, .is_dead = true, .is_eligible = false};
  std::set<NodeId> relieved_;  // the hosts that a range with a weight has left lately
  std::set<NodeId> slow_;      // the targets of overdue moves
  std::vector<PlacementHost*>
      lightest_;  // of each zone, the least loaded host that is fit and not slow; by ascending load
  std::vector<PlacementHost*> emptiest_;  // likewise by the share of the disk, with one more range of the mean weight
  Plan plan_;
  std::set<GroupId> planned_;  // the groups in `plan_`
  Affected without_majority_;
  Affected without_target_;
  Affected without_space_;       // only their disks keep the possible targets from taking them
  Affected awaiting_probation_;  // their only possible targets are on probation
  NodeId awaited_;               // such a target of the first of them
};

PlacementHost& Planning::site(NodeId id) {
  PlacementHost* const found = find_site(sites_, id);
  return found == nullptr ? removed_ : *found;
}

DiskLoad::Replica Planning::replica_on(const Listing& listing, NodeId host) const {
  const std::uint64_t bytes = sizes_.on(listing, host);
  return {bytes, knows_disks_ ? sizes_.weight_on(listing, host) : 0,
          DiskLoad::peak_of(bytes, listing.range.has_value())};
}

// The size that a host last reported before it died may be long out of date. A host that still holds the group needs no
// space, so a move can always return to its source. Nobody waits for a zone whose host is being removed.
bool Planning::has_space(const PlacementHost& host, const Listing& listing, NodeId from) {
  const PlacementHost& source = site(from);
  const bool may_wait = !source.is_leaving && source.id != nobody && shares_zone(listing, host, from);
  return listing.holders.contains(host.id) ||
         host.disk.can_take(replica_on(listing, source.is_up ? from : nobody),
                            may_wait ? DiskLoad::mark_for_shared_zone : DiskLoad::mark_for_arrivals);
}

// Whether the host gets the moves that can wait.
bool Planning::is_fit(const PlacementHost& host) const {
  return host.is_eligible && host.is_well && !host.has_given_up && !slow_.contains(host.id);
}

// Whether the group may move for the sake of its hosts. A voter that is not eligible may be in any zone.
bool Planning::may_shift(const Listing& listing) {
  const auto is_free = [this](NodeId voter) { return site(voter).is_eligible && !site(voter).has_last_copy; };
  return !listing.is_changing() && !planned_.contains(listing.origin.group) &&
         std::ranges::all_of(listing.voters, is_free) &&
         (!knows_disks_ || !listing.range || sizes_.largest(listing.origin.group));
}

// A replica that is being moved counts for its target. The child of an open split is still a part of its parent.
void Planning::weigh() {
  std::uint64_t weights = 0;
  std::uint64_t count = 0;
  for (const auto& [id, listing] : catalogue_.groups) {
    if (listing.is_unborn) continue;
    if (!sizes_.largest(id)) {
      if (listing.range && has_majority(listing)) ++unmeasured_;
      continue;
    }
    for (const NodeId voter : listing.voters) {
      const DiskLoad::Replica replica = replica_on(listing, voter);
      site(voter).disk.add(replica, listing.changed_at != Index() && listing.holders.at(voter) == listing.changed_at);
      weights += replica.weight;
      count += replica.weight == 0 ? 0 : 1;
    }
  }
  mean_weight_ = weights / std::max<std::uint64_t>(count, 1);
  for (const auto& [id, host] : departures_) {
    const auto listing = catalogue_.groups.find(id);
    if (listing != catalogue_.groups.end() && replica_on(listing->second, host).weight > 0) relieved_.insert(host);
  }
}

// During a move, the source may still be the one that votes.
bool Planning::has_majority(const Listing& listing) {
  const auto votes = [&](const auto& holder) {
    return site(holder.first).is_up && !(listing.is_moving() && holder.first == listing.moved_to);
  };
  return 2 * std::ranges::count_if(listing.holders, votes) > std::ssize(listing.voters);
}

std::ptrdiff_t Planning::voters_in_zone(const Listing& listing, const PlacementHost& of, NodeId except) {
  return std::ranges::count_if(listing.voters,
                               [&](NodeId voter) { return voter != except && site(voter).shares_zone_with(of); });
}

bool Planning::shares_zone(const Listing& listing, const PlacementHost& with, NodeId except) {
  return voters_in_zone(listing, with, except) > 0;
}

// A replica that already shares a zone may go on sharing one. Otherwise no host could be emptied or relieved, and new
// hosts would stay empty, for as long as a zone is missing.
bool Planning::zone_allows(const PlacementHost& host, const Fault& fault) {
  const std::ptrdiff_t there = voters_in_zone(*fault.listing, host, fault.host);
  if (there == 0 || fault.reason == MoveReason::host_has_failed) return true;
  return fault.reason != MoveReason::same_zone && there <= voters_in_zone(*fault.listing, site(fault.host), fault.host);
}

bool Planning::must_leave_a_host(const Listing& listing) {
  return std::ranges::any_of(listing.voters, [this](NodeId voter) { return why_to_empty(site(voter)).has_value(); });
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
         (may_share_zone ? zone_allows(host, fault) : !shares_zone(*fault.listing, host, fault.host));
}

// The earlier targets of a move stay among the holders until it ends.
PlacementHost* Planning::target_for(const Fault& fault, bool may_share_zone) {
  const Listing& listing = *fault.listing;
  const auto weight = static_cast<double>(replica_on(listing, fault.host).weight);
  const auto cost = [&](const PlacementHost& each) {
    return std::tuple(slow_.contains(each.id) || each.has_given_up, weight > 0 ? each.disk.share(weight) : 0,
                      each.replicas);
  };
  PlacementHost* best = nullptr;
  for (PlacementHost& each : sites_) {
    if (!each.is_well || (best != nullptr && cost(each) >= cost(*best))) continue;
    if (fault.is_retry && (slow_.contains(each.id) || listing.holders.contains(each.id))) continue;
    if (fits(each, fault, may_share_zone) && has_space(each, listing, fault.host)) best = &each;
  }
  return best;
}

// This runs for every group. `hosts` has one of each zone, so it looks only at as many as the group has voters. The
// result may be the replica's own host.
PlacementHost* Planning::first_for(const std::vector<PlacementHost*>& hosts, const Fault& fault) {
  const auto found = std::ranges::find_if(hosts, [&](const PlacementHost* each) {
    return each->id == fault.host ? zone_allows(*each, fault) : fits(*each, fault, true);
  });
  return found == hosts.end() ? nullptr : *found;
}

// The first test spares a look at all hosts for each group that has nowhere to go.
PlacementHost* Planning::fit_target_for(const Fault& fault) {
  PlacementHost* const target = first_for(lightest_, fault) == nullptr ? nullptr : target_for(fault, true);
  return target != nullptr && is_fit(*target) ? target : nullptr;
}

void Planning::find_lightest() {
  std::vector<PlacementHost*> fit;
  for (PlacementHost& each : sites_) {
    if (is_fit(each) && each.disk.can_take({})) fit.push_back(&each);
  }
  std::ranges::sort(fit, {}, [](const PlacementHost* each) { return std::pair(each->replicas, each->id); });
  lightest_ = first_of_each_zone(fit);
  std::ranges::sort(fit, {}, [this](const PlacementHost* each) {
    return std::tuple(!each->disk.can_take({.bytes = mean_weight_}),
                      each->disk.share(static_cast<double>(mean_weight_)), each->id);
  });
  emptiest_ = first_of_each_zone(fit);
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
  PlacementHost* target = fault.reason == MoveReason::same_zone ? fit_target_for(fault) : target_for(fault, false);
  const bool may_share_zone = fault.reason != MoveReason::same_zone;
  if (target == nullptr && may_share_zone) target = target_for(fault, true);
  if (target != nullptr) return add(*fault.listing, fault.host, *target, fault.reason);
  if (fault.is_retry) return;
  const auto lacks_space = [&](const PlacementHost& each) {
    return each.is_well && fits(each, fault, may_share_zone) && !has_space(each, *fault.listing, fault.host);
  };
  const auto awaited = std::ranges::find_if(
      sites_, [&](const PlacementHost& each) { return each.is_on_probation && fits(each, fault, may_share_zone); });
  if (awaited == sites_.end())
    return (std::ranges::any_of(sites_, lacks_space) ? without_space_ : without_target_)
        .add(fault.listing->origin.group);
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
    if (has_space(each, listing, host) && (best == nullptr || cost(each) < cost(*best))) best = &each;
  }
  if (best == nullptr) return;
  plan_.replacements.push_back({id, {host.value(), best->id.value()}, fault.reason});
  if (listing.is_moving() && !overdue_.contains(listing.origin.group) && !worst_fault_of(listing)) --plan_.moving;
  ++best->replicas;
  best->disk.add(replica_on(listing, host), true);
  planned_.insert(listing.origin.group);
}

// The largest replicas go first, so that the fewest have to. Empty ones go too, because a full host cannot write to them.
void Planning::relieve_full_disks() {
  for (const PlacementHost& host : sites_) {
    if (is_full() || !host.is_up || !host.disk.is_too_full()) continue;
    std::vector<std::pair<std::uint64_t, GroupId>> held;
    for (const auto& [id, listing] : catalogue_.groups) {
      if (std::ranges::binary_search(listing.voters, host.id)) held.emplace_back(sizes_.on(listing, host.id), id);
    }
    std::ranges::sort(held, std::greater());
    for (auto each = held.begin(); each != held.end() && !is_full() && host.disk.is_too_full(); ++each) {
      const Listing& listing = catalogue_.groups.at(each->second);
      if (!may_shift(listing) || !has_majority(listing)) continue;
      if (PlacementHost* const target = fit_target_for({MoveReason::disk_is_full, &listing, host.id}))
        add(listing, host.id, *target, MoveReason::disk_is_full);
    }
  }
}

// Nothing is evened out while a host is down and may return, because the loads may be about to change. Nor while reports
// are due, because the counts alone could undo what the sizes have called for.
bool Planning::may_even_out() const {
  const auto is_settled = [](const PlacementHost& each) {
    if (!each.is_up) return each.is_dead || each.replicas == 0;
    return !each.is_eligible || each.disk.is_known();
  };
  return plan_.replacements.empty() && std::ranges::all_of(sites_, is_settled) &&
         (!knows_disks_ || unmeasured_ <= catalogue_.groups.size() / groups_per_unmeasured);
}

// For a move that only evens out. A new replica begins with a snapshot, so it lacks what a named consumer still needs.
bool Planning::is_worth_moving(const Listing& listing, NodeId from, const PlacementHost& to) {
  if (departures_.contains({listing.origin.group, to.id}) || sizes_.is_last_with_held_log(listing, from)) return false;
  const std::uint64_t weight = replica_on(listing, from).weight;
  const DiskLoad& source = site(from).disk;
  const bool may_be_swing = relieved_.contains(to.id) && source.share() <= tolerated_swing * to.disk.share();
  return weight == 0 || (!may_be_swing && source.is_evened_by(weight, to.disk));
}

Planning::Shift Planning::best_shift(const Listing& listing) {
  Shift best;
  if (!listing.range || !may_shift(listing)) return best;
  for (const NodeId voter : listing.voters) {
    const DiskLoad& source = site(voter).disk;
    const std::uint64_t weight = replica_on(listing, voter).weight;
    if (weight == 0 || !source.is_known()) continue;
    PlacementHost* const target = first_for(emptiest_, {MoveReason::uneven, &listing, voter});
    if (target == nullptr || source.share() <= tolerated_share * target->disk.share()) continue;
    const double half = static_cast<double>(weight) / 2;
    const double gain = half * (source.share(-half) - target->disk.share(half));
    if (gain > best.gain && is_worth_moving(listing, voter, *target) && has_space(*target, listing, voter))
      best = {gain, voter, target};
  }
  return best.to != nullptr && !must_leave_a_host(listing) ? best : Shift();
}

// Each move changes what the next would gain, so the gains are computed again.
void Planning::even_out_disks() {
  if (mean_weight_ == 0 || is_full()) return;
  std::vector<std::pair<double, GroupId>> gains;
  for (const auto& [id, listing] : catalogue_.groups) {
    if (const Shift shift = best_shift(listing); shift.to != nullptr) gains.emplace_back(-shift.gain, id);
  }
  std::ranges::sort(gains);
  for (auto each = gains.begin(); each != gains.end() && !is_full(); ++each) {
    const Listing& listing = catalogue_.groups.at(each->second);
    if (const Shift shift = best_shift(listing); shift.to != nullptr)
      add(listing, shift.from, *shift.to, MoveReason::uneven);
  }
}

// A host may have one replica more than another, or 5% more.
void Planning::even_out_counts(const Listing& listing) {
  if (!may_shift(listing)) return;
  std::uint64_t widest_gap = 0;
  NodeId from;
  PlacementHost* to = nullptr;
  for (const NodeId voter : listing.voters) {
    const PlacementHost& host = site(voter);
    const std::uint64_t load = host.replicas;
    PlacementHost* const target = first_for(lightest_, {MoveReason::uneven, &listing, voter});
    const std::uint64_t gap = target == nullptr ? 0 : load - std::min(load, target->replicas);
    if (gap <= std::max({std::uint64_t{1}, load / 20, widest_gap})) continue;
    if (is_worth_moving(listing, voter, *target) && has_space(*target, listing, voter))
      std::tie(widest_gap, from, to) = std::tuple(gap, voter, target);
  }
  if (to != nullptr && !must_leave_a_host(listing)) add(listing, from, *to, MoveReason::uneven);
}

void Planning::add(const Listing& listing, NodeId from, PlacementHost& to, MoveReason reason) {
  plan_.moves.push_back({listing.origin.group.value(), {from.value(), to.id.value()}, reason});
  if (PlacementHost* const source = find_site(sites_, from)) --source->replicas;
  ++to.replicas;
  site(from).disk.remove(replica_on(listing, from));
  to.disk.add(replica_on(listing, site(from).is_up ? from : nobody), true);
  planned_.insert(listing.origin.group);
  find_lightest();
}

std::optional<Error> Planning::problem() const {
  const auto about = [](ErrorCode code, const Affected& groups, std::string_view what) {
    const std::string others = groups.count > 1 ? fmt::format(" (and {} more)", groups.count - 1) : "";
    return Error{code, fmt::format("group {}{} {}", groups.first.value(), others, what)};
  };
  if (without_majority_.count > 0)
    return about(ErrorCode::no_quorum, without_majority_, "cannot move, because most of its hosts are down");
  if (without_space_.count > 0) {
    return about(
        ErrorCode::overloaded, without_space_,
        "should move, and the hosts that could take it are too full: bring back the hosts that are down, add a "
        "host, or free disk space");
  }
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
  if (!overdue_.empty()) {
    return about(ErrorCode::timed_out, {overdue_.size(), *overdue_.begin()},
                 fmt::format("has been moving for a long time: check the log and the disk space of host {}",
                             catalogue_.groups.at(*overdue_.begin()).moved_to.value()));
  }
  const auto full = std::ranges::find_if(
      sites_, [](const PlacementHost& each) { return each.is_up && each.replicas > 0 && each.disk.is_too_full(); });
  if (full == sites_.end() || !plan_.moves.empty() || plan_.moving > 0) return std::nullopt;
  return Error{ErrorCode::overloaded,
               fmt::format("the disk of host {} is nearly full, and no host can take its replicas: add a host, delete "
                           "data, or free disk space",
                           full->id.value())};
}

Plan Planning::run(const UnfitReplicas& unfit) {
  weigh();
  const std::vector<Fault> faults = survey();
  find_lightest();
  for (const Fault& fault : faults) {
    if (!is_full()) repair(fault);
  }
  // Moves to an unfit replica come first, because they hold the places that the others wait for.
  for (const bool is_moving : {true, false}) {
    for (const auto& [id, host] : unfit) {
      const auto listing = catalogue_.groups.find(id);
      if (listing == catalogue_.groups.end() || listing->second.is_moving() != is_moving) continue;
      if (plan_.replacements.size() < most_) replace(listing->second, host);
    }
  }
  relieve_full_disks();
  if (may_even_out()) {
    even_out_disks();
    for (auto each = catalogue_.groups.begin(); each != catalogue_.groups.end() && !is_full(); ++each)
      even_out_counts(each->second);
  }
  plan_.problem = problem();
  plan_.only_waits =
      without_majority_.count + without_target_.count + without_space_.count == 0 && awaiting_probation_.count > 0;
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
    return std::tuple(!each->is_up, !each->is_well, !each->disk.can_take({}), each->has_given_up, each->replicas,
                      each->id);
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
                const UnfitReplicas& unfit, const ReplicaSizes& sizes, const Departures& departures) {
  return Planning(catalogue, std::move(sites), overdue, most, sizes, departures).run(unfit);
}

}  // namespace keel::multi
