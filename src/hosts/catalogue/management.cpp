#include "hosts/catalogue/management.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "client/groups/range_protocol.hpp"
#include "core/base/text.hpp"
#include "core/base/timeout.hpp"
#include "core/base/try.hpp"
#include "hosts/placement/planner.hpp"
#include "keel/port/call_options.hpp"
#include "runtime/machine/catching.hpp"

namespace keel::multi {
namespace {

using client::first_automatic_id;

// A removal may be part of a change that waits for a new voter.
Duration time_for_removal() { return ChangeOptions().timeout + 2 * CallOptions().timeout; }

std::unexpected<Error> host_is_closed() {
  return fail(ErrorCode::stopping, "this host is closed; a change that it has begun may still be completed");
}

// A move that has replaced an earlier move inherits its source: the oldest replica that is leaving.
NodeId source_of(const Request& move, const Listing* listing) {
  if (listing == nullptr || !listing->is_moving()) return move.from;
  const auto order = [&](const auto& holder) {
    return std::pair(std::ranges::binary_search(listing->voters, holder.first), holder.second);
  };
  return std::ranges::min_element(listing->holders, {}, order)->first;
}

// Below format level 3, a removal can overtake a move or a creation.
std::string about_removed_holder(const Listing* listing, const Cluster& hosts) {
  if (listing == nullptr) return {};
  for (const auto& [host, since] : listing->holders) {
    if (hosts.is_member(host)) continue;
    return fmt::format(
        ". The removed host {} has a replica: keep its directory, run 'keelctl admit', and add that host again "
        "with POST /members",
        host.value());
  }
  return {};
}

std::string why_unfinished(const Request& request, const Catalogue& catalogue) {
  const std::string_view needs =
      "the change goes on: it needs a majority of the catalogue's voters, and one of the group with working state "
      "machines";
  if (request.kind == Request::Kind::import_backup) return fmt::format("{}. An import needs all its voters too", needs);
  if (request.kind != Request::Kind::move) return std::string(needs);
  return fmt::format(
      "{0}. The new replica on host {1} must work and have disk space; to cancel, move the group from host {1} to host "
      "{2}",
      needs, request.to.value(), source_of(request, catalogue.find(request.group)).value());
}

// Ranges that have keys are never merged, so no command could ever use both halves of the prefix again.
Result<void> check_keeps_prefix(const std::string& key, const HostOptions& options) {
  if (key.empty() || !options.ranges || !options.ranges->prefix_bytes) return {};
  std::size_t bytes = 0;
  KEEL_TRY(catching([&] { bytes = options.ranges->prefix_bytes(key); }));
  if (bytes == 0 || bytes >= key.size()) return {};
  return fail(ErrorCode::invalid,
              fmt::format("the bound {} would part keys that belong together (ranges.prefix_bytes): choose {}",
                          excerpt(key), excerpt(key.substr(0, bytes))));
}

}  // namespace

Instant Management::deadline_after(Duration timeout) const { return needs_.executor.now() + bounded_timeout(timeout); }

Request Management::request_for(NewGroup group) const {
  Hosts voters;
  for (const std::uint64_t host : group.voters)
    voters.emplace_back(host);
  std::ranges::sort(voters);
  // Data that is too long stays too long, so the catalogue still refuses it.
  group.data.resize(std::min(group.data.size(), 2 * Catalogue::max_data_bytes));
  return {.kind = Request::Kind::create,
          .group = GroupId(group.id),
          .voters = voters,
          .data = std::move(group.data),
          .number = needs_.options.max_groups,
          .range = std::move(group.range),
          .min_election_voters = group.min_election_voters};
}

// Other hosts may have other options during an upgrade. Their replicas then fail, and say why.
Result<void> Management::check_kind(const NewGroup& group) const {
  if (group.range && !needs_.options.ranges)
    return fail(ErrorCode::invalid, "this host has no database for ranges: set HostOptions::ranges on every host");
  if (!group.range && !needs_.options.make_machine)
    return fail(
        ErrorCode::invalid,
        "this host has only ranges: give the group its keys (NewGroup::range), or set HostOptions::make_machine");
  if (needs_.options.placement && group.voters.size() > 2 && group.min_election_voters == group.voters.size())
    return fail(ErrorCode::invalid,
                "min_election_voters equals the number of voters, so placement could not rebuild a lost replica on its "
                "host: lower it, or give the group more voters");
  return group.range ? check_range(*group.range) : Result<void>();
}

void Management::create(NewGroup group, Duration timeout, Completion<void> done, bool is_planned) {
  if (auto possible = check_kind(group); !possible) return done(std::move(possible));
  Request request = request_for(std::move(group));
  request.is_planned = is_planned;
  Call call{std::move(request), deadline_after(timeout), std::move(done)};
  call.patience_ends = deadline_after(std::min<Duration>(timeout / 2, 4 * needs_.options.election_timeout));
  if (is_stopped_ || !awaits_founders(call)) return check_and_submit(std::move(call));
  if (postponed_.size() >= max_waiting)
    return call.done(fail(ErrorCode::overloaded, "too many new groups wait for their hosts; try again later"));
  postponed_.push_back(std::move(call));
}

// A host's HostHeartbeat::followed is 0 until it has enrolled its log. A host that seems down may just have been
// opened, and be about to join.
bool Management::may_have_new_log(NodeId host, bool is_patient) const {
  const Member* const member = needs_.catalogue_raft.configurations().current()->find(host);
  if (member == nullptr || host == needs_.links.self() || !needs_.catalogue.state().logs.contains(host)) return false;
  if (needs_.links.is_up(host)) return needs_.links.peers().at(host).last.followed == Index();
  const auto asked = asked_with_other_disk_.find(host);
  const bool still_asks =
      asked != asked_with_other_disk_.end() && needs_.executor.now() - asked->second < std::chrono::minutes(1);
  return is_patient || still_asks || member->wanted_role != MemberRole::none;
}

// When a host enrols a new log, all replicas that are listed for it count as lost. A group that was created just before
// could so lose its majority, and never elect a leader.
bool Management::awaits_founders(const Call& call) const {
  if (!call.request || needs_.catalogue.find(call.request->group) != nullptr) return false;
  const Hosts& founders = call.request->voters;
  const bool is_patient = needs_.executor.now() < call.patience_ends;
  const auto doubtful =
      std::ranges::count_if(founders, [&](NodeId host) { return may_have_new_log(host, is_patient); });
  return !needs_.reconciler.is_enrolled() || (doubtful > 0 && 2 * doubtful >= std::ssize(founders));
}

void Management::submit_postponed() {
  for (Call& call : std::exchange(postponed_, {})) {
    if (is_stopped_ || !awaits_founders(call)) {
      check_and_submit(std::move(call));
    } else if (needs_.executor.now() < call.deadline) {
      postponed_.push_back(std::move(call));
    } else {
      call.done(fail(ErrorCode::timed_out,
                     "the group was not created: this host or its voters are still starting or joining, for which "
                     "the catalogue needs a majority of its voters"));
    }
  }
}

void Management::import_backup(NewGroup group, const Import& how, Duration timeout, Listed listed,
                               Completion<void> done) {
  if (auto possible = check_kind(group); !possible) {
    listed(nullptr);
    return done(std::move(possible));
  }
  Request request = request_for(std::move(group));
  request.kind = Request::Kind::import_backup;
  request.from = NodeId(needs_.options.id);
  request.birth = how.birth;
  request.parent = how.replaces;
  request.is_planned = how.is_planned;
  const auto tell = [waiting = std::make_shared<Listed>(std::move(listed))](const Listing* listing) {
    if (*waiting) std::exchange(*waiting, nullptr)(listing);
  };
  auto end = [tell, done = std::move(done)](Result<void> result) mutable {
    tell(nullptr);
    done(std::move(result));
  };
  check_and_submit({request, deadline_after(timeout), std::move(end), tell});
}

void Management::refuse(const Origin& origin, const Error& why) {
  submit({Catalogue::refusal(origin, why), deadline_after(std::chrono::minutes(1)), [](const Result<void>&) {}});
}

void Management::move(GroupId group, GroupMove move, Duration timeout, Completion<void> done) {
  const Request request{.kind = Request::Kind::move, .group = group, .from = NodeId(move.from), .to = NodeId(move.to)};
  check_and_submit({request, deadline_after(timeout), std::move(done)});
}

void Management::split(GroupId group, GroupSplit split, Duration timeout, Completion<void> done, bool is_planned) {
  Request request{.kind = Request::Kind::split,
                  .group = GroupId(split.child),
                  .parent = group,
                  .data = std::move(split.data),
                  .number = needs_.options.max_groups,
                  .is_planned = is_planned};
  if (auto whole = is_planned ? Result<void>() : check_keeps_prefix(split.key, needs_.options); !whole)
    return done(std::move(whole));
  if (!split.key.empty()) request.range = KeyRange{std::move(split.key)};
  if (auto valid = check_range(request.range.value_or(KeyRange())); !valid) return done(std::move(valid));
  if (is_stopped_) return done(host_is_closed());
  asking_.emplace(++last_question_, Call{std::move(request), deadline_after(timeout), std::move(done)});
  needs_.loops.ask<void>(
      group, [](HostedGroup& parent, Completion<void> checked) { checked(parent.machine().check_splittable()); },
      [this, question = last_question_](Result<void> able) {
        const auto call = asking_.extract(question);
        if (call) able ? check_and_submit(std::move(call.mapped())) : call.mapped().done(std::move(able));
      });
}

GroupId Management::next_automatic_id() {
  const Listings& state = needs_.catalogue.state();
  std::uint64_t& id = last_automatic_id_;
  id = std::max(id, first_automatic_id + (state.index.value() * max_members) + needs_.options.id % max_members);
  do {
    ++id;
  } while (needs_.catalogue.find(GroupId(id)) != nullptr || state.removed.contains(GroupId(id)));
  return GroupId(id);
}

// A user may choose a high id too, such as a hash or a time, so there is an upper limit. A group that was created empty
// has no birth, and always has its user's id.
bool Management::has_automatic_id(const Listing& listing) {
  constexpr std::uint64_t entries_before_restore = 10'000'000;
  const std::uint64_t id = listing.origin.group.value();
  return listing.birth != Birth() && id > first_automatic_id &&
         (id - first_automatic_id) / max_members < listing.origin.created.value() + entries_before_restore;
}

// Another host may choose the same id at the same time. One of the splits then fails, and is tried again.
void Management::split_large_range(GroupId group, std::string key, Completion<GroupId> done) {
  const Listings& state = needs_.catalogue.state();
  const Listing* const parent = needs_.catalogue.find(group);
  const auto not_yet = [&](const char* why) { done(fail(ErrorCode::conflict, why)); };
  if (parent == nullptr || !needs_.reconciler.splits().has_caught_up())
    return not_yet("the catalogue needs a majority of its voters");
  if (state.placement.is_paused) return not_yet("automatic splits are paused until `keelctl groups resume`");
  if (parent->is_changing()) return not_yet("it is being moved, rebuilt or split: see `keelctl groups`");
  const GroupId child = next_automatic_id();
  split(
      group, {child.value(), parent->origin.data, std::move(key)}, std::chrono::minutes(1),
      [child, done = std::move(done)](const Result<void>& made) mutable {
        done(made ? Result<GroupId>(child) : std::unexpected(made.error()));
      },
      true);
}

void Management::remove(GroupId group, Duration timeout, Completion<void> done) {
  submit({Request{.kind = Request::Kind::remove, .group = group}, deadline_after(timeout), std::move(done)});
}

void Management::drain(Duration timeout, Completion<void> done) {
  is_draining_ = true;
  needs_.loops.survey(false, [this, call = Call{std::nullopt, deadline_after(timeout), std::move(done)}]() mutable {
    !is_stopped_&& needs_.loops.totals().is_drained ? call.done({}) : wait(std::move(call));
  });
}

void Management::record(Request request, Duration timeout, Completion<void> done) {
  check_and_submit({.request = std::move(request),
                    .deadline = deadline_after(timeout),
                    .done = std::move(done),
                    .awaits_effects = false});
}

bool Management::is_host(NodeId id) const {
  const Member* const member = needs_.catalogue_raft.configurations().current()->find(id);
  return member != nullptr && member->role != MemberRole::none;
}

// Begins with a linearizable read of the catalogue, because a host that lags, or has just restarted, would overlook
// replicas.
void Management::prepare_removal(Hosts hosts, Completion<Hosts> done) {
  needs_.catalogue_calls.read(
      {}, [this, hosts = std::move(hosts), done = std::move(done)](const Result<ReadPoint>& fresh) mutable {
        const Result<void> allowed = fresh ? needs_.catalogue.check_removal(hosts) : std::unexpected(fresh.error());
        allowed ? retire(hosts, std::move(done)) : done(std::unexpected(allowed.error()));
      });
}

void Management::retire(const Hosts& hosts, Completion<Hosts> done) {
  const Raft& raft = needs_.catalogue_raft;
  Request request{.kind = Request::Kind::retire};
  Hosts absent;
  for (const NodeId host : hosts) {
    const bool is_member =
        raft.cluster().is_member(host) || raft.configurations().at(raft.commit())->find(host) != nullptr;
    (is_member ? request.voters : absent).push_back(host);
  }
  if (request.voters.empty()) return done(absent);
  needs_.catalogue_calls.submit(encode_record(request), CallOptions().timeout,
                                [absent, done = std::move(done)](const Result<Applied>& applied) mutable {
                                  const Result<void> retired =
                                      applied ? Catalogue::result_in(applied->reply) : std::unexpected(applied.error());
                                  done(retired ? Result<Hosts>(absent) : std::unexpected(retired.error()));
                                });
}

// A retirement ends with the removal, after which the host may return, or when the removal must have failed.
bool Management::may_be_leaving(NodeId host, bool is_fresh) const {
  const auto& retired = needs_.catalogue.state().retired;
  const auto found = retired.find(host);
  return found != retired.end() && !found->second.has_ended() && (!is_fresh || found->second.since > old_index_);
}

Result<void> Management::stamp_and_check(Call& call, bool is_fresh) const {
  if (!call.request) return {};
  const auto is_doubtful = [&](NodeId host) { return may_be_leaving(host, is_fresh); };
  call.request->version =
      std::ranges::any_of(call.request->targets(), is_doubtful) ? Index() : needs_.catalogue.state().index;
  return check(*call.request);
}

// Placement would undo such a request, unless it is paused. A repetition and the cancelling of a move are accepted.
Result<void> Management::check_zones(const Request& request) const {
  const PlacementState& placement = needs_.catalogue.state().placement;
  const Listing* const listing = needs_.catalogue.find(request.group);
  const bool is_move = request.kind == Request::Kind::move;
  const bool adds_replicas =
      is_move ? listing != nullptr && !listing->holders.contains(request.to) : listing == nullptr;
  if (request.is_planned || placement.is_paused || !adds_replicas ||
      !policy_of(placement, needs_.catalogue_raft.configurations().current()->members))
    return {};
  const auto zone_of = [&](NodeId host) { return placement.hosts.contains(host) ? placement.hosts.at(host).zone : ""; };
  for (const NodeId host : request.targets()) {
    for (const NodeId other : is_move ? listing->voters : request.voters) {
      if (other == host || (is_move && other == request.from) || zone_of(host).empty() ||
          zone_of(host) != zone_of(other))
        continue;
      return fail(
          ErrorCode::invalid,
          fmt::format("hosts {} and {} are both in zone {}: choose hosts in different zones, or pause placement",
                      host.value(), other.value(), zone_of(host)));
    }
  }
  return {};
}

// A new group with the same id would replace a replica that the catalogue has lost. Only a group that came from
// `create` can be created again, and its replica then stays.
Result<void> Management::check(const Request& request) const {
  const bool is_move = request.kind == Request::Kind::move;
  for (const NodeId host : request.targets()) {
    if (!is_host(host))
      return fail(ErrorCode::invalid, fmt::format("there is no host {}: let it join the cluster first", host.value()));
  }
  KEEL_TRY(needs_.catalogue.check_not_retired(request));
  KEEL_TRY(check_zones(request));
  KEEL_TRY(check_floor(request, oldest_served_format));
  // A repetition or an import keeps its bounds, which may be older than `prefix_bytes`.
  if (request.kind == Request::Kind::create && request.range && needs_.catalogue.find(request.group) == nullptr) {
    KEEL_TRY(check_keeps_prefix(request.range->begin, needs_.options));
    KEEL_TRY(check_keeps_prefix(request.range->end, needs_.options));
  }
  const Label* const unknown = is_move ? nullptr : needs_.reconciler.find_unknown(request.group);
  if (unknown == nullptr || (request.kind == Request::Kind::create && unknown->birth == Birth())) return {};
  return fail(
      ErrorCode::exists,
      fmt::format("this host has a group {} that the catalogue does not know: choose a new id", request.group.value()));
}

// This copy of the catalogue may lag, so a call is refused only after a linearizable read.
void Management::check_and_submit(Call call) {
  if (stamp_and_check(call, false)) return submit(std::move(call));
  const ReadOptions options{.timeout = call.deadline - needs_.executor.now()};
  needs_.catalogue_calls.read(options, [this, call = std::move(call)](const Result<ReadPoint>& fresh) mutable {
    if (!fresh) return call.done(std::unexpected(fresh.error()));
    const Result<void> valid = stamp_and_check(call, true);
    valid ? submit(std::move(call)) : call.done(valid);
  });
}

void Management::submit(Call call) {
  if (is_stopped_) return call.done(host_is_closed());
  std::string command = encode_record(call.request.value_or(Request()));
  const Duration left = call.deadline - needs_.executor.now();
  needs_.catalogue_calls.submit(
      std::move(command), left, [this, call = std::move(call)](const Result<Applied>& applied) mutable {
        if (applied) {
          const Result<void> result = Catalogue::result_in(applied->reply);
          if (result && call.listed) call.listed(needs_.catalogue.find(call.request.value_or(Request()).group));
          return result && call.awaits_effects ? wait(std::move(call)) : call.done(result);
        }
        const ErrorCode code = applied.error().code;
        if (is_stopped_ || code == ErrorCode::stopping) return call.done(host_is_closed());
        if (needs_.executor.now() >= call.deadline)
          return call.done(
              fail(ErrorCode::timed_out, "the catalogue needs a majority of its voters: " + applied.error().message));
        if (code == ErrorCode::timed_out || code == ErrorCode::leadership_lost) return submit(std::move(call));
        call.done(std::unexpected(applied.error()));
      });
}

void Management::wait(Call call) {
  if (is_stopped_) return call.done(host_is_closed());
  if (waiting_.size() >= max_waiting)
    return call.done(fail(ErrorCode::timed_out, "the change has begun, but too many callers wait for theirs"));
  waiting_.push_back(std::move(call));
}

// Returns nothing while the change is in progress.
std::optional<Result<void>> Management::outcome_of(const Request& request) const {
  const Listing* const listing = needs_.catalogue.find(request.group);
  if (request.kind == Request::Kind::create || request.kind == Request::Kind::remove) return Result<void>();
  if (listing == nullptr) {
    const auto& refusals = needs_.catalogue.state().refusals;
    const auto refusal = refusals.find(request.group);
    return std::unexpected(refusal == refusals.end() ? needs_.catalogue.why_missing(request.group)
                                                     : refusal->second.error);
  }
  if (request.kind == Request::Kind::split) return listing->is_unborn ? std::nullopt : std::optional(Result<void>());
  if (request.kind == Request::Kind::move && !std::ranges::binary_search(listing->voters, request.to))
    return fail(ErrorCode::conflict,
                fmt::format("another move of group {} has replaced this one", request.group.value()));
  if (request.kind == Request::Kind::move && !listing->is_moving()) return Result<void>();
  return listing->is_unborn || listing->changed_at != Index() ? std::nullopt : std::optional(Result<void>());
}

// The caller of a removal or a move may go on to free what the machine has used.
bool Management::awaits_machine(GroupId group) const {
  return !gives_up_machines(needs_.options) && needs_.reconciler.awaits_machine(group) &&
         !needs_.loops.is_stalled(group);
}

// A finished change also waits until the other hosts have followed it, because the caller's next step may be on one of
// them. The wait is limited, so that a host that is up but lags does not hold up every call.
std::optional<Result<void>> Management::result_of(Call& call) const {
  const Instant now = needs_.executor.now();
  if (!call.request) {
    if (needs_.loops.totals().is_drained) return Result<void>();
  } else if (call.finished_at == Index()) {
    auto outcome = outcome_of(*call.request);
    if (outcome && !*outcome) return outcome;
    if (outcome) call.finished_at = needs_.catalogue.state().index;
    call.patience_ends = now + 2 * needs_.options.election_timeout;
  }
  const bool is_held = call.request && call.finished_at != Index() && awaits_machine(call.request->group);
  if (call.finished_at != Index() && !is_held && needs_.reconciler.followed() >= call.finished_at) {
    const auto lags = [&](const auto& peer) {
      return peer.second.is_up && peer.second.last.followed < call.finished_at;
    };
    if (now >= call.patience_ends || std::ranges::none_of(needs_.links.peers(), lags)) return Result<void>();
  }
  if (now < call.deadline) return std::nullopt;
  if (!call.request) return fail(ErrorCode::timed_out, "some groups have no other voter that can lead now");
  if (is_held) {
    return fail(ErrorCode::timed_out,
                "the change is made, but this host's former state machine of the group is still inside a call");
  }
  const std::string hint =
      about_removed_holder(needs_.catalogue.find(call.request->group), needs_.catalogue_raft.cluster());
  return fail(ErrorCode::timed_out, why_unfinished(*call.request, needs_.catalogue) + hint);
}

void Management::run() {
  if (const Instant now = needs_.executor.now(); now >= next_sample_) {
    old_index_ = std::exchange(sampled_index_, needs_.catalogue.state().index);
    next_sample_ = now + time_for_removal();
  }
  submit_postponed();
  std::vector<std::pair<Completion<void>, Result<void>>> answers;
  waiting_.remove_if([&](Call& call) {
    auto result = result_of(call);
    if (result) answers.emplace_back(std::move(call.done), std::move(*result));
    return result.has_value();
  });
  for (auto each = asking_.begin(); each != asking_.end();) {
    const bool is_late = needs_.executor.now() >= each->second.deadline;
    if (is_late)
      answers.emplace_back(std::move(each->second.done), fail(ErrorCode::timed_out, Loops::stall_error().message));
    each = is_late ? asking_.erase(each) : std::next(each);
  }
  for (auto& [done, result] : answers)
    done(std::move(result));
}

void Management::stop() {
  is_stopped_ = true;
  waiting_.splice(waiting_.end(), postponed_);
  for (auto& [question, call] : std::exchange(asking_, {}))
    waiting_.push_back(std::move(call));
  for (Call& call : std::exchange(waiting_, {}))
    call.done(host_is_closed());
}

}  // namespace keel::multi
