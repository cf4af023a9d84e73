#include "hosts/placement/placer.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/timeout.hpp"
#include "keel/port/call_options.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t max_zone_bytes = 64;
constexpr std::uint64_t most_moves = 1024;
// A move that has taken this many election timeouts no longer keeps others waiting. The time doubles with each further
// target, so a group that is just large gets there in the end.
constexpr int patience_with_moves = 600;
constexpr std::size_t most_doublings = 8;
constexpr int memory_of_departures = 120;  // election timeouts
// A plan looks at every group, so with many groups there is a pause of one more tick for each so many.
constexpr std::size_t groups_per_tick = 10'000;
// Sizes and free space change all the time. They cause a new plan only this often, and likewise less often with many groups.
constexpr Duration time_between_looks_at_disks = std::chrono::seconds(1);

std::unexpected<Error> placer_is_stopped() { return fail(ErrorCode::stopping, "this host is closed"); }

}  // namespace

Result<void> check_placement(const PlacementOptions& options) {
  const auto is_plain = [](char each) { return each > ' ' && each < '\x7f' && each != ','; };
  if (options.zone.size() > max_zone_bytes || !std::ranges::all_of(options.zone, is_plain)) {
    return fail(ErrorCode::invalid,
                fmt::format("invalid placement.zone {}: expected one name of at most {} ASCII characters, without "
                            "spaces and commas",
                            excerpt(options.zone), max_zone_bytes));
  }
  if (options.replicas == 0 || options.replicas > max_members) {
    return fail(ErrorCode::invalid,
                fmt::format("placement.replicas is {}; it must be 1 to {}", options.replicas, max_members));
  }
  if (options.dead_after < std::chrono::seconds(1))
    return fail(ErrorCode::invalid, "placement.dead_after is too short; it must be 1 s or more");
  if (options.max_moves == 0 || options.max_moves > most_moves) {
    return fail(ErrorCode::invalid,
                fmt::format("placement.max_moves is {}; it must be 1 to {}", options.max_moves, most_moves));
  }
  return {};
}

std::span<const Member> Placer::members() const { return needs_.catalogue_raft.configurations().current()->members; }

// After a start, the catalogue is replayed through states that are long past.
bool Placer::is_informed() const { return needs_.reconciler.splits().has_caught_up(); }

// Fails only for what waiting would not change.
Result<void> Placer::check_is_possible() const {
  if (!needs_.options.placement && !policy_)
    return fail(ErrorCode::invalid, "placement is off: set HostOptions::placement on every host");
  return {};
}

void Placer::create(NewGroup group, Duration timeout, Completion<void> done) {
  if (!group.voters.empty()) return needs_.management.create(std::move(group), timeout, std::move(done));
  if (is_stopped_) return done(placer_is_stopped());
  if (creations_.size() >= Management::max_waiting)
    return done(fail(ErrorCode::overloaded, "too many new groups wait for their hosts; try again later"));
  Creation creation{std::move(group), needs_.executor.now() + bounded_timeout(timeout), std::move(done)};
  if (!try_to_end(creation)) creations_.push_back(std::move(creation));
}

bool Placer::try_to_end(Creation& creation) {
  const auto refuse = [&](Error why) { return creation.done(std::unexpected(std::move(why))), true; };
  if (auto possible = check_is_possible(); !possible) {
    if (possible.error().code == ErrorCode::invalid) possible.error().message += ", or name the group's voters";
    return refuse(possible.error());
  }
  const Duration left = creation.deadline - needs_.executor.now();
  const Listing* const existing = needs_.catalogue.find(GroupId(creation.group.id));
  if (policy_ && is_informed()) {
    if (const auto voters = existing != nullptr ? existing->voters : choose_voters(sites_, policy_->replicas)) {
      for (const NodeId voter : *voters)
        creation.group.voters.push_back(voter.value());
      return needs_.management.create(std::move(creation.group), left, std::move(creation.done), true), true;
    }
    const auto is_known = [](const PlacementHost& each) { return each.is_eligible || each.is_leaving; };
    if (count_zones(sites_) < policy_->replicas && std::ranges::all_of(sites_, is_known)) {
      return refuse({ErrorCode::invalid,
                     fmt::format("a group needs {} zones, and the hosts are in {}: add a host in another zone",
                                 policy_->replicas, count_zones(sites_))});
    }
  }
  return left <= Duration() && refuse({ErrorCode::no_quorum,
                                       "the group was not created: too few hosts are up, in different zones and with "
                                       "the same HostOptions::placement"});
}

Result<Hosts> Placer::propose_voters() const {
  if (!needs_.options.placement && !policy_) return Hosts();
  Sites sites = sites_;
  count_replicas(needs_.catalogue.state(), sites);
  if (auto voters = policy_ && is_informed() ? choose_voters(sites, policy_->replicas) : std::nullopt) return *voters;
  return fail(ErrorCode::no_quorum,
              "too few hosts are up, in different zones and with the same HostOptions::placement");
}

void Placer::set_paused(bool is_paused, Duration timeout, Completion<void> done) {
  if (auto possible = check_is_possible(); !possible && !needs_.options.ranges) return done(std::move(possible));
  needs_.management.record({.kind = Request::Kind::pause, .number = is_paused ? 1u : 0u}, timeout, std::move(done));
}

// The members are checked last, because a host that lags may not know that `host` has joined.
void Placer::keep(NodeId host, Duration timeout, Completion<void> done) {
  if (auto possible = check_is_possible(); !possible) return done(std::move(possible));
  const Request request{.kind = Request::Kind::keep, .from = host};
  needs_.management.record(request, timeout, [this, host, done = std::move(done)](Result<void> kept) mutable {
    if (kept && std::ranges::count(members(), host, &Member::id) == 0)
      kept = fail(ErrorCode::not_found, fmt::format("there is no host {}", host.value()));
    done(std::move(kept));
  });
}

// The replicas of a host that is down may share a zone with others: see `plan_moves`.
Result<void> Placer::check_can_spare(const Hosts& hosts) const {
  const bool is_any_up = std::ranges::any_of(hosts, [this](NodeId host) { return needs_.links.works(host); });
  Sites others = sites_;
  const auto leaves = [&](NodeId host) { return std::ranges::binary_search(hosts, host); };
  std::erase_if(others,
                [&](const PlacementHost& each) { return !each.is_eligible || each.is_dead || leaves(each.id); });
  const auto too_few = [](std::string_view places, std::size_t needed, std::size_t left) {
    return fail(ErrorCode::conflict,
                fmt::format("a group needs {} {}, and only {} would be left: add a host first", needed, places, left));
  };
  std::size_t needed = policy_.value_or(PlacementOptions()).replicas;
  if (is_any_up && count_zones(others) < needed) return too_few("zones", needed, count_zones(others));
  for (const auto& [id, listing] : needs_.catalogue.state().groups) {
    if (std::ranges::any_of(listing.voters, leaves)) needed = std::max(needed, listing.voters.size());
  }
  return others.size() < needed ? too_few("hosts", needed, others.size()) : Result<void>();
}

void Placer::empty(Hosts hosts, Duration timeout, Completion<void> done) {
  if (!needs_.options.placement && !policy_) return done({});
  std::ranges::sort(hosts);
  Removal removal{std::move(hosts), needs_.executor.now() + bounded_timeout(timeout), std::move(done)};
  needs_.catalogue_calls.read({}, [this, removal = std::move(removal)](const Result<ReadPoint>& fresh) mutable {
    if (!fresh || is_stopped_) return removal.done(fresh ? placer_is_stopped() : std::unexpected(fresh.error()));
    refresh();
    if (!policy_ || needs_.catalogue.check_removal(removal.hosts)) return removal.done({});
    if (auto spared = check_can_spare(removal.hosts); !spared) return removal.done(std::move(spared));
    Request request{.kind = Request::Kind::empty, .voters = removal.hosts};
    // Only a member's removal clears the mark, so a host that joins later would find it.
    std::erase_if(request.voters,
                  [this](NodeId host) { return std::ranges::count(members(), host, &Member::id) == 0; });
    needs_.management.record(request, CallOptions().timeout,
                             [this, removal = std::move(removal)](Result<void> recorded) mutable {
                               if (recorded && is_stopped_) recorded = placer_is_stopped();
                               recorded ? begin(std::move(removal)) : removal.done(std::move(recorded));
                             });
  });
}

// Another removal may have passed its check at the same time. At least the later one now sees both, and steps back.
void Placer::begin(Removal removal) {
  refresh();
  Result<void> spared = policy_ ? check_can_spare(removal.hosts) : Result<void>();
  if (spared) return removals_.push_back(std::move(removal));
  for (const NodeId host : removal.hosts)
    needs_.management.record({.kind = Request::Kind::keep, .from = host}, CallOptions().timeout,
                             [](const Result<void>&) {});
  removal.done(std::move(spared));
}

bool Placer::try_to_end(Removal& removal) {
  const auto end = [&](Result<void> result) { return removal.done(std::move(result)), true; };
  const bool may_wait = needs_.executor.now() < removal.deadline && !state().is_paused;
  for (const PlacementHost& each : sites_) {
    if (!std::ranges::binary_search(removal.hosts, each.id)) continue;
    if (!state().leaving.contains(each.id))
      return end(fail(ErrorCode::conflict, fmt::format("the removal of host {} was cancelled", each.id.value())));
    if (each.replicas > 0 && may_wait) return false;
  }
  if (needs_.catalogue.check_removal(removal.hosts)) return end({});
  if (may_wait) return false;
  const std::optional<Error> obstacle = plan_.problem ? plan_.problem : problem();
  return end(
      fail(ErrorCode::timed_out,
           fmt::format("the host still has replicas, which are being moved away{}: repeat this command to remove "
                       "it, or cancel with `keelctl groups keep {}`{}",
                       state().is_paused ? " after `keelctl groups resume`" : "", removal.hosts.front().value(),
                       obstacle ? ". Placement has a problem: " + obstacle->message : "")));
}

void Placer::describe_self() {
  const NodeId self = needs_.links.self();
  const auto recorded = state().hosts.find(self);
  const std::optional<PlacementOptions>& own = needs_.options.placement;
  if (recorded == state().hosts.end() ? !own : own == recorded->second) return;
  if (!is_informed() || !needs_.reconciler.is_enrolled()) return;
  if (std::exchange(is_describing_, true)) return;
  const Request request{.kind = Request::Kind::describe, .from = self, .data = own ? encode_record(*own) : ""};
  needs_.management.record(request, CallOptions().timeout, [this](const Result<void>&) { is_describing_ = false; });
}

// Leaves PlacementHost::is_dead unset, and keeps the last counts of replicas.
Sites Placer::observe_sites(bool looks_at_disks) const {
  Sites sites;
  for (const Member& member : members()) {
    const auto described = state().hosts.find(member.id);
    const auto peer = needs_.links.peers().find(member.id);
    const auto before = std::ranges::find(sites_, member.id, &PlacementHost::id);
    PlacementHost& site =
        sites.emplace_back(PlacementHost{.id = member.id, .is_up = needs_.links.works(member.id), .is_well = is_well_});
    if (member.id != needs_.links.self()) {
      site.is_on_probation = site.is_up && needs_.links.is_on_probation(peer->second);
      site.is_well = site.is_up && !peer->second.last.is_draining && !site.is_on_probation &&
                     peer->second.last.capacity() <= Capacity::only_commands && peer->second.last.followed != Index();
    }
    site.is_well = site.is_well && site.is_up;
    site.has_given_up = needs_.links.troubles_of(member.id).has_given_up;
    site.has_last_copy = needs_.links.troubles_of(member.id).has_last_copy;
    site.is_leaving = state().leaving.contains(member.id);
    site.is_eligible = described != state().hosts.end() && !site.is_leaving && member.role != MemberRole::none &&
                       !needs_.management.may_be_leaving(member.id, true);
    if (described != state().hosts.end()) site.zone = described->second.zone;
    if (before != sites_.end()) site.replicas = before->replicas;
    if (const HostReport* const report = needs_.reporter.report_of(member.id)) {
      const bool is_kept = !looks_at_disks && before != sites_.end() && before->disk.is_known();
      site.disk = is_kept ? before->disk : DiskLoad(report->disk);
    }
  }
  std::ranges::sort(sites, {}, &PlacementHost::id);
  return sites;
}

std::set<GroupId> Placer::find_overdue() {
  const Instant now = needs_.executor.now();
  std::set<GroupId> overdue;
  std::map<GroupId, Move> moves;
  for (const GroupId id : needs_.catalogue.changing()) {
    const Listing& listing = *needs_.catalogue.find(id);
    if (!listing.is_moving()) continue;
    const auto known = moves_.find(id);
    const bool is_new = known == moves_.end() || known->second.version != listing.changed_at;
    const Move& move = moves[id] = is_new ? Move{listing.changed_at, now} : known->second;
    const std::size_t doublings = std::min(listing.holders.size() - listing.voters.size() - 1, most_doublings);
    if (now - move.seen_at >= (patience_with_moves << doublings) * needs_.options.election_timeout) overdue.insert(id);
  }
  moves_ = std::move(moves);
  return overdue;
}

// A host that was down, full or being removed may get its replicas back as soon as it is well.
Departures Placer::find_departures() {
  const Instant now = needs_.executor.now();
  for (const auto& [id, move] : moves_) {
    const NodeId from = needs_.catalogue.find(id)->moved_from;
    const auto source = std::ranges::find(sites_, from, &PlacementHost::id);
    if (source != sites_.end() && source->is_well && source->is_eligible) departed_at_[{id, from}] = now;
  }
  const Duration memory = memory_of_departures * needs_.options.election_timeout;
  std::erase_if(departed_at_, [&](const auto& each) { return each.second + memory <= now; });
  Departures departures;
  for (const auto& [departure, time] : departed_at_)
    departures.insert(departures.end(), departure);
  return departures;
}

UnfitReplicas Placer::find_unfit() const {
  UnfitReplicas unfit;
  for (const UnfitPeer& each : unfit_peers_) {
    const Listing* const listing = needs_.catalogue.find(each.group);
    if (listing == nullptr || each.time < policy_->dead_after || !needs_.links.works(each.host)) continue;
    if (!listing->is_moving() || each.host == listing->moved_to) unfit.emplace(each.group, each.host);
  }
  return unfit;
}

// Makes a new plan if anything that it depends on has changed.
void Placer::refresh() {
  const Listings& catalogue = needs_.catalogue.state();
  policy_ = policy_of(state(), members());
  if (!policy_) {
    plan_ = {};
    watch_ = {};
    sites_.clear();
    return;
  }
  const bool has_new_catalogue = std::exchange(planned_at_, catalogue.index) != catalogue.index || sites_.empty();
  const bool looks_at_disks = has_new_catalogue || needs_.executor.now() >= next_look_at_disks_;
  const ReplicaSizes& sizes = needs_.reporter.sizes();
  const bool has_new_sizes = looks_at_disks && std::exchange(planned_sizes_, sizes.version()) != sizes.version();
  if (looks_at_disks) {
    const auto pauses = static_cast<int>(catalogue.groups.size() / groups_per_tick);
    next_look_at_disks_ = needs_.executor.now() + ((1 + pauses) * time_between_looks_at_disks);
  }
  Sites sites = observe_sites(looks_at_disks);
  if (has_new_catalogue) count_replicas(catalogue, sites);
  watch_.judge(sites, needs_.executor.now(), policy_->dead_after);
  std::set<GroupId> overdue = find_overdue();
  UnfitReplicas unfit = find_unfit();
  Departures departures = find_departures();
  if (!has_new_catalogue && !has_new_sizes && sites == sites_ && overdue == overdue_ && unfit == unfit_ &&
      departures == departures_)
    return;
  count_replicas(catalogue, sites);
  sites_ = std::move(sites);
  overdue_ = std::move(overdue);
  unfit_ = std::move(unfit);
  departures_ = std::move(departures);
  plan_ = plan_moves(catalogue, sites_, overdue_, policy_->max_moves, unfit_, sizes, departures_);
}

// A host whose disk is full hears no heartbeats and sends none, but may still lead the catalogue. The first host that
// is up then plans in its place. Two planners at once are safe, because the catalogue refuses a plan that is out of
// date.
bool Placer::is_in_charge() const {
  const NodeId leader = needs_.catalogue_raft.leader();
  if (leader == nobody || needs_.links.works(leader)) return leader == needs_.links.self();
  const auto first = std::ranges::find_if(sites_, &PlacementHost::is_up);
  return first != sites_.end() && first->id == needs_.links.self();
}

// A new leader's catalogue may lack the moves that its predecessor has begun, so the plan is made again after a read.
void Placer::carry_out_plan() {
  const auto has_work = [this] {
    return !is_stopped_ && policy_ && !state().is_paused && plan_.moving < policy_->max_moves &&
           (!plan_.replacements.empty() || (!plan_.moves.empty() && is_in_charge()));
  };
  if (calls_ > 0 || !has_work()) return;
  ++calls_;
  needs_.catalogue_calls.read({}, [this, has_work](const Result<ReadPoint>& fresh) {
    if (fresh && !is_stopped_) refresh();
    if (fresh && has_work()) begin_moves();
    --calls_;
  });
}

void Placer::begin_moves() {
  const Plan plan = plan_;
  const bool begins_all = is_in_charge();
  const std::uint64_t most = policy_.value_or(PlacementOptions()).max_moves;
  std::uint64_t moving = plan.moving;
  for (const PlannedMove& each : plan.replacements) {
    if (moving++ < most) begin_move(each, "that replica does not work");
  }
  for (const PlannedMove& each : plan.moves) {
    if (begins_all && moving++ < most) begin_move(each, to_string(each.reason));
  }
}

void Placer::begin_move(const PlannedMove& planned, std::string_view reason) {
  const Request request{.kind = Request::Kind::move,
                        .group = GroupId(planned.group),
                        .from = NodeId(planned.move.from),
                        .to = NodeId(planned.move.to),
                        .voters = needs_.catalogue.find(GroupId(planned.group))->voters,
                        .is_planned = true};
  ++calls_;
  needs_.management.record(request, CallOptions().timeout, [this, planned, reason](const Result<void>& begun) {
    --calls_;
    if (!begun) return;
    needs_.log(LogLevel::info, fmt::format("moving group {} from host {} to host {}, because {}", planned.group,
                                           planned.move.from, planned.move.to, reason));
  });
}

std::optional<Error> Placer::problem() const {
  if (!needs_.options.placement && !policy_) return std::nullopt;
  if (auto possible = check_is_possible(); !possible) return possible.error();
  if (!policy_) {
    return Error{ErrorCode::conflict,
                 "placement begins when a majority of the hosts was started with the same HostOptions::placement"};
  }
  if (watch_.alarm()) return watch_.alarm();
  if (plan_.problem) return plan_.problem;
  for (const PlacementHost& each : sites_) {
    if (each.is_well && !state().hosts.contains(each.id)) {
      return Error{ErrorCode::conflict,
                   fmt::format("host {} gets no replicas until it runs with HostOptions::placement", each.id.value())};
    }
  }
  return std::nullopt;
}

// Each host causes a `conflict` for a moment when it first starts, so that is no reason for a warning. Neither is a brief
// problem: a host that has just started may know the catalogue before it has heard of all hosts.
void Placer::report_problem() {
  const std::optional<Error> found = is_informed() ? problem() : std::nullopt;
  if (!found) last_without_problem_ = needs_.executor.now();
  if (found && needs_.executor.now() < last_without_problem_ + needs_.options.election_timeout) return;
  const auto kind = found.transform([this](const Error& error) { return std::pair(error.code, plan_.only_waits); });
  if (std::exchange(reported_problem_, kind) != kind && found && found->code != ErrorCode::conflict)
    needs_.log(LogLevel::warn, "placement has a problem: " + found->message);
}

PlacementStatus Placer::status() const {
  PlacementStatus status{.is_on = policy_.has_value(), .is_paused = state().is_paused, .next = plan_.moves};
  status.moving = policy_ ? moves_.size() : 0;
  for (const PlacementHost& each : sites_) {
    if (each.is_leaving) status.leaving.push_back(each.id.value());
    if (each.is_dead) status.dead.push_back(each.id.value());
  }
  status.problem = problem();
  status.warning = voters_.warning();
  return status;
}

// A completion may add calls, so the lists are replaced first.
void Placer::end_calls() {
  for (Creation& each : std::exchange(creations_, {})) {
    if (!try_to_end(each)) creations_.push_back(std::move(each));
  }
  for (Removal& each : std::exchange(removals_, {})) {
    if (!try_to_end(each)) removals_.push_back(std::move(each));
  }
}

void Placer::tick(bool is_well, std::vector<UnfitPeer> unfit_peers) {
  if (!needs_.options.placement && state().hosts.empty() && !policy_ && removals_.empty()) return;
  is_well_ = is_well;
  unfit_peers_ = std::move(unfit_peers);
  describe_self();
  if (const Instant now = needs_.executor.now(); now >= next_plan_) {
    const auto pauses = static_cast<int>(needs_.catalogue.state().groups.size() / groups_per_tick);
    next_plan_ = now + pauses * needs_.options.heartbeat_interval;
    refresh();
    report_problem();
    if (is_informed()) voters_.run(sites_);
    carry_out_plan();
  }
  end_calls();
}

void Placer::stop() {
  is_stopped_ = true;
  for (Creation& each : std::exchange(creations_, {}))
    each.done(placer_is_stopped());
  for (Removal& each : std::exchange(removals_, {}))
    each.done(placer_is_stopped());
}

}  // namespace keel::multi
