#include "hosts/catalogue/change_driver.hpp"

#include <algorithm>

#include "hosts/backups/inventory.hpp"
#include "hosts/catalogue/learner_pace.hpp"
#include "keel/port/call_options.hpp"

namespace keel::multi {
namespace {

// In election timeouts: how long a split stays open if too few founders are left, and if they are up but report
// nothing.
constexpr int patience_without_founders = 10;
constexpr int patience_with_founders = 120;
constexpr int patience_without_reports = 600;  // all state machines may have failed, or still be saving a large child
constexpr int patience_before_abstaining = 2;

std::unexpected<Error> not_now() { return fail(ErrorCode::no_leader, "not now"); }

bool leads_in(const HostedGroup& group, Term term) { return group.leads() && group.raft()->term() == term; }

bool has_caught_up(NodeId host, const Raft& raft) {
  const Progress* const peer = progress_of(host, raft);
  return peer != nullptr && peer->match >= raft.configurations().changed_at();
}

// A learner reports that it is loading until it has applied the entry that added it. One without a report counts as
// loading too, whereas SharedNode::fitness_of would call it fit.
Fitness fitness_of_learner(NodeId host, const Node& leader) {
  const std::map<NodeId, Fitness> reports = leader.status().peer_fitness;
  return reports.contains(host) ? reports.at(host) : Fitness::loading;
}

// Raft promotes only a learner that has had the whole log within an election timeout.
//
// The learner must also be sure to store the entry that promotes it. A learner with a full disk may drop the commands
// that it lacks, and a fitness report that is missing or names a worse problem says nothing about space. Under load a
// slow learner always lacks some entries. Keeping up is enough if the learner replaces no voter, and does not enlarge
// the majority.
bool may_promote(NodeId host, bool is_target, const Node& leader) {
  const Raft& raft = leader.raft();
  if (!has_caught_up(host, raft)) return false;
  const Fitness fitness = fitness_of_learner(host, leader);
  if (is_target && fitness <= Fitness::loading) return false;
  const Progress& peer = *progress_of(host, raft);
  const bool keeps_up = peer.synced_at && raft.now() < *peer.synced_at + raft.options().election_timeout;
  const bool is_spare = !is_target && raft.cluster().incoming().size() % 2 == 0;
  return peer.match == raft.log().last().index || (keeps_up && (fitness > Fitness::full || is_spare));
}

bool all_replicas_serve(const ReplicaReconciler& reconciler) {
  const HostedGroup* each = reconciler.next_after(GroupId());
  while (each != nullptr && !each->published().problem)
    each = reconciler.next_after(each->id());
  return each == nullptr;
}

// A cancelled move returns to a replica that is older than the change. If no member is left to be replaced, that
// replica was being rebuilt before, and the group is as it was.
bool is_cancelled(const Listing& listing, const Configuration& now) {
  const auto stays = [&](const Member& member) { return std::ranges::binary_search(listing.voters, member.id); };
  return listing.holders.at(listing.moved_to) < listing.changed_at && std::ranges::all_of(now.members, stays);
}

// How far a group's members agree with its listing.
enum class Agreement : std::uint8_t {
  changed,       // a step was taken
  move_is_done,  // only replicas that are being rebuilt are missing
  complete,
};

struct MemberStep {
  std::vector<MemberChange> changes;
  Agreement reached = Agreement::changed;
};

// The next short step towards the listed voters, for a leader. It is an error while the leader must wait, so that
// nothing is held while a learner catches up. `unready`: hosts that cannot be added yet.
//
// A member whose replica was lost is removed first, because its replacement has the same id. If that would leave fewer
// voters than the group's minimum, the removal waits until another replica has got its vote. Then learners are added
// and removed, and last the voters. A voter that leaves waits only for the target of its move, because a replica that
// is being rebuilt may never catch up. The target needs a working state machine too, because the replica that it
// replaces is deleted.
// The host that has imported a group stays its only voter, and so takes no commands, until a majority can vote,
// and no fewer than the group's minimum.
Result<MemberStep> next_step(const Listing& listing, const Hosts& unready, const Node& node) {
  const Raft& raft = node.raft();
  const Configurations& known = raft.configurations();
  const Configuration& now = *known.current();
  if (now.joint || raft.commit() < known.current_index()) return not_now();
  std::vector<MemberChange> lost;
  std::vector<MemberChange> learners;
  std::vector<MemberChange> voters;
  Hosts awaited;
  const std::size_t floor = std::max(raft.genesis()->min_election_voters, listing.origin.min_election_voters);
  std::size_t voters_left = raft.cluster().incoming().size();
  for (const NodeId host : listing.voters) {
    const Member wanted = member_on(host, listing.holders.at(host));
    const Member* const member = now.find(host);
    const bool is_ready = !std::ranges::binary_search(unready, host);
    if (member != nullptr && member->data != wanted.data) {
      const bool is_needed = raft.cluster().is_voter(host) && voters_left-- <= floor;
      is_needed ? awaited.push_back(host) : lost.push_back({.id = host, .role = MemberRole::none});
    } else if (member == nullptr && is_ready) {
      learners.push_back({.id = host, .role = MemberRole::learner, .address = wanted.address, .data = wanted.data});
    } else if (member == nullptr || member->role != MemberRole::voter) {
      const bool may_vote = is_ready && may_promote(host, listing.is_moving() && host == listing.moved_to, node);
      may_vote ? voters.push_back({.id = host, .role = MemberRole::voter}) : awaited.push_back(host);
    }
  }
  // Raft refuses a step as a whole, so the target's promotion must not depend on another learner.
  const auto target = std::ranges::find(voters, listing.moved_to, &MemberChange::id);
  if (listing.is_moving() && target != voters.end() && raft.cluster().incoming().size() > 1) voters = {*target};
  const bool awaits_target = std::ranges::binary_search(awaited, listing.moved_to);
  for (const Member& member : now.members) {
    const bool is_learner = member.role == MemberRole::learner;
    if (std::ranges::binary_search(listing.voters, member.id) || (awaits_target && !is_learner)) continue;
    (is_learner ? learners : voters).push_back({.id = member.id, .role = MemberRole::none});
  }
  const bool are_too_few = listing.voters.size() - awaited.size() < std::max((listing.voters.size() / 2) + 1, floor);
  const bool is_importing = raft.cluster().incoming().size() == 1 && are_too_few;
  if (is_importing) voters.clear();
  for (const auto* changes : {&lost, &learners, &voters}) {
    if (!changes->empty()) return MemberStep{*changes};
  }
  if (awaited.empty()) return MemberStep{{}, Agreement::complete};
  if (is_importing && !std::ranges::binary_search(listing.voters, raft.options().id)) return not_now();
  if (!listing.is_moving() || (awaits_target && !is_cancelled(listing, now))) return not_now();
  return MemberStep{{}, Agreement::move_is_done};
}

// Only the reply to a heartbeat carries a fitness report, and the group may have gone to sleep before the move's target
// got a heartbeat.
void ask_target_for_report(const Listing& listing, const Hosts& unready, Node& node) {
  const NodeId target = listing.moved_to;
  if (!listing.is_moving() || std::ranges::binary_search(unready, target)) return;
  if (!has_caught_up(target, node.raft()) || fitness_of_learner(target, node) > Fitness::loading) return;
  node.wake();
  node.expire(Timer::heartbeat);
}

// Carries out the result of `next_step`. Runs on the leader's loop.
void approach(const Listing& listing, const Hosts& unready, Node& node, Completion<Agreement> done) {
  auto step = next_step(listing, unready, node);
  if (!step || step->changes.empty()) return done(step ? Result<Agreement>(step->reached) : not_now());
  const ChangeOptions options{.expected = node.raft().configurations().changed_at(),
                              .timeout = 4 * node.raft().options().election_timeout};
  node.change_members(std::move(step->changes), options,
                      [done = std::move(done)](const Result<Index>& changed) mutable {
                        done(changed ? Result<Agreement>(Agreement::changed) : not_now());
                      });
}

}  // namespace

void ChangeDriver::run() {
  std::erase_if(busy_until_, [now = needs_.executor.now()](const auto& each) { return each.second <= now; });
  const ReplicaReconciler& reconciler = needs_.reconciler;
  if (!reconciler.is_enrolled()) {
    const Goal goal{GroupId(), Request::Kind::enrol, Index()};
    if (reconciler.may_enrol() && begin(goal))
      report(goal, {.kind = goal.kind, .from = NodeId(needs_.options.id), .number = reconciler.log_id()});
    return;
  }
  declare_sessions();
  confirm_removals();
  // The groups take turns, so that blocked groups cannot use up all `max_steps`.
  const std::set<GroupId>& changing = needs_.catalogue.changing();
  std::erase_if(pauses_, [&](const auto& each) { return !changing.contains(each.first); });
  for (std::size_t left = changing.size(); left > 0 && steps_ < max_steps; --left) {
    const auto next = changing.upper_bound(last_driven_);
    last_driven_ = next == changing.end() ? *changing.begin() : *next;
    drive(*needs_.catalogue.find(last_driven_));
  }
}

// The cluster's SessionChoice is final. After an upgrade or a salvage it must fit the existing replicas, so this host
// declares its choice only when all its replicas serve.
void ChangeDriver::declare_sessions() {
  const Listings& state = needs_.catalogue.state();
  if (state.sessions != SessionChoice::unknown) return;
  const NodeId self(needs_.options.id);
  const SessionChoice own =
      session_choice_of(needs_.options, needs_.catalogue_raft.configurations().current()->format_level);
  if (own == SessionChoice::unknown) return;
  const Goal goal{GroupId(), Request::Kind::declare, Index()};
  if ((state.declared.contains(self) && state.declared.at(self) == own) || !begin(goal)) return;
  const std::span<const NodeId> voters = needs_.catalogue_raft.cluster().incoming();
  const Request request{
      .kind = goal.kind, .from = self, .voters = {voters.begin(), voters.end()}, .number = std::to_underlying(own)};
  if (!needs_.reconciler.has_old_replicas()) return report(goal, request);
  needs_.loops.survey(true, [this, goal, request] {
    if (all_replicas_serve(needs_.reconciler)) return report(goal, request);
    end(goal, false);
    busy_until_[goal] += needs_.options.election_timeout;  // a survey visits every replica
  });
}

// Records in the catalogue that a retired host is no longer a member. The configuration alone cannot distinguish a host
// that has returned from a host that got a new disk while its removal was waiting.
void ChangeDriver::confirm_removals() {
  const Raft& raft = needs_.catalogue_raft;
  if (!raft.is_member() || raft.commit() < raft.configurations().current_index()) return;
  for (const auto& [host, retirement] : needs_.catalogue.state().retired) {
    const Goal goal{GroupId(), Request::Kind::confirm_removal, retirement.since};
    if (!retirement.is_removed && !raft.cluster().is_member(host) && begin(goal))
      return report(goal, {.kind = goal.kind, .from = host, .version = goal.version});
  }
}

void ChangeDriver::drive(const Listing& listing) {
  const GroupId id = listing.origin.group;
  if (listing.is_unborn && listing.origin.is_merge()) return drive_merge(listing.origin);
  if (abort_needless_recovery(listing)) return;
  if (listing.is_unborn) report_birth(listing);
  if (listing.is_unborn && listing.origin.parent != GroupId()) abort_split_if_overdue(listing);
  const auto group = needs_.reconciler.find(id);
  if (group == nullptr) return;
  const Listing* const child = needs_.catalogue.find(listing.child);
  const bool may_split = child != nullptr && child->origin.has_parent(id) &&
                         (!listing.range || child->origin.is_merge() || needs_.ranges == nullptr ||
                          needs_.ranges->has_flushed_before(child->origin.created, needs_.moved_on));
  if (!group->seems_to_lead()) return;
  if (may_split) append_split(id, child->origin);
  const Goal goal{id, Request::Kind::settle, listing.changed_at};
  if (listing.changed_at == Index() || listing.is_unborn || !begin(goal)) return;
  needs_.loops.ask<Term>(
      id,
      [listing, unready = unready_in(listing)](HostedGroup& own, Completion<Term> done) {
        if (own.leads()) ask_target_for_report(listing, unready, *own.node());
        const bool has_step = own.leads() && next_step(listing, unready, *own.node());
        done(has_step ? Result<Term>(own.raft()->term()) : not_now());
      },
      [this, goal](const Result<Term>& term) { term ? check_members(goal, *term) : end(goal, false); });
}

bool ChangeDriver::begin(const Goal& goal) {
  if (steps_ >= max_steps || !busy_until_.try_emplace(goal, Instant::max()).second) return false;
  ++steps_;
  return true;
}

void ChangeDriver::end(const Goal& goal, bool has_worked) {
  --steps_;
  busy_until_[goal] = needs_.executor.now() + (has_worked ? Duration() : 2 * needs_.options.heartbeat_interval);
}

void ChangeDriver::report(const Goal& goal, const Request& request) {
  needs_.catalogue_calls.submit(encode_record(request), CallOptions().timeout,
                                [this, goal](const Result<Applied>& applied) { end(goal, applied.has_value()); });
}

// This copy of the catalogue may lag, and this leader may be deposed. Either could undo a later move, or report members
// that the group no longer has, and so have a voter deleted. So both are confirmed first, in this order: any later
// leader then reads the same goal. The group's machine may lag far behind under load, and is not waited for.
void ChangeDriver::check_members(const Goal& goal, Term term) {
  needs_.catalogue_calls.read({}, [this, goal, term](const Result<ReadPoint>& fresh) {
    if (!fresh) return end(goal, false);
    const auto confirm = [term](HostedGroup& group, Completion<Index> done) {
      leads_in(group, term) ? group.shared_node()->confirm_leadership(CallOptions().timeout, std::move(done))
                            : done(not_now());
    };
    needs_.loops.ask<Index>(goal.group, confirm, [this, goal, term](const Result<Index>& confirmed) {
      const Listing* const listing = needs_.catalogue.find(goal.group);
      if (!confirmed || listing == nullptr || listing->changed_at != goal.version) return end(goal, false);
      change_members(goal, term, *listing);
    });
  });
}

// A group takes one step at a time. A step towards an earlier goal may wait in the leader's node, for example during a
// transfer of leadership. The members do not show that step yet, and it would change them after this goal was reported.
void ChangeDriver::change_members(const Goal& goal, Term term, const Listing& listing) {
  if (!changing_members_.insert(goal.group).second) return end(goal, false);
  needs_.loops.ask<Agreement>(
      goal.group,
      [term, listing, unready = unready_in(listing)](HostedGroup& group, Completion<Agreement> done) {
        leads_in(group, term) ? approach(listing, unready, *group.node(), std::move(done)) : done(not_now());
      },
      [this, goal](const Result<Agreement>& reached) {
        changing_members_.erase(goal.group);
        if (!reached || reached == Agreement::changed) return end(goal, reached.has_value());
        const Request::Kind kind = reached == Agreement::complete ? goal.kind : Request::Kind::end_move;
        report(goal, {.kind = kind, .group = goal.group, .version = goal.version});
      });
}

// A host that lags may still have an earlier replica of the group, which would answer as the new member, and be deleted
// afterwards.
Hosts ChangeDriver::unready_in(const Listing& listing) const {
  Hosts unready = listing.voters;
  std::erase_if(unready, [&](NodeId host) {
    const auto peer = needs_.links.peers().find(host);
    return peer != needs_.links.peers().end() && peer->second.is_up &&
           peer->second.last.followed >= listing.holders.at(host);
  });
  return unready;
}

// The step does not wait until the entry is applied, because that takes further steps.
void ChangeDriver::append_split(GroupId parent, const Origin& child) {
  const Goal goal{parent, Request::Kind::split, child.created};
  if (!begin(goal)) return;
  needs_.loops.ask<void>(
      parent, [child](HostedGroup& leader, Completion<void> done) { done(leader.propose_split(child)); },
      [this, goal, child](const Result<void>& proposed) {
        const bool is_full = !proposed && proposed.error().code == ErrorCode::overloaded;
        const bool is_followed = !proposed && proposed.error().code == ErrorCode::conflict;
        if (!is_full && !is_followed) return end(goal, false);
        report(goal, Catalogue::refusal(child, proposed.error()));
      });
}

ChangeDriver::Pause& ChangeDriver::pause_of(const Origin& child) {
  const Instant now = needs_.executor.now();
  Pause& pause = pauses_[child.group];
  if (pause.created != child.created) pause = {child.created, now, now, now};
  return pause;
}

// A merge saves nothing and is never urgent, so any host gives it up after a short time.
void ChangeDriver::drive_merge(const Origin& child) {
  const OpenSplits& splits = needs_.reconciler.splits();
  const Instant due = pause_of(child).listed + patience_without_founders * needs_.options.election_timeout;
  if (const Error* const refusal = splits.refusal_of(child); refusal != nullptr || needs_.executor.now() >= due) {
    const Goal goal{child.group, Request::Kind::refuse, child.created};
    const Error why = refusal != nullptr ? *refusal : Error{ErrorCode::no_quorum, "too few replicas have answered"};
    if (begin(goal)) report(goal, Catalogue::refusal(child, why));
    return;
  }
  const NodeId self = needs_.links.self();
  for (const auto& [id, at] : splits.empty_parents_of(child)) {
    const Listing& parent = *needs_.catalogue.find(id);
    const Goal goal{id, Request::Kind::born, child.created};
    if (std::ranges::binary_search(parent.voters, self) && !std::ranges::binary_search(parent.born_on, self) &&
        begin(goal))
      report(
          goal,
          {.kind = goal.kind, .group = child.group, .parent = id, .from = self, .version = goal.version, .birth = at});
  }
}

void ChangeDriver::abort_split_if_overdue(const Listing& child) {
  const Origin& origin = child.origin;
  const bool has_paused = !child.born_on.empty() || needs_.catalogue.state().refused_on.contains(origin.group);
  if (needs_.reconciler.find(origin.parent) == nullptr) return;
  const Instant now = needs_.executor.now();
  Pause& pause = pause_of(origin);
  if (!has_paused) pause.began = now;
  // A replica that is unfit cannot be rebuilt while the split pauses its leader.
  const NodeId self = needs_.links.self();
  const bool is_unfit = needs_.loops.is_unfit(origin.parent);
  const auto counts = [&](NodeId host) {
    if (std::ranges::binary_search(child.born_on, host)) return true;
    if (host == self && is_unfit) return false;
    return needs_.links.works(host) && child.holders.at(host) == origin.created &&
           !needs_.catalogue.has_refused(host, origin.group);
  };
  if (std::ranges::count_if(origin.founders, counts) > std::ssize(origin.founders) / 2) pause.last_possible = now;
  const Duration timeout = needs_.options.election_timeout;
  const Instant due =
      std::min({pause.last_possible + patience_without_founders * timeout,
                pause.began + patience_with_founders * timeout, pause.listed + patience_without_reports * timeout});
  const Goal goal{origin.group, Request::Kind::refuse, origin.created};
  // Each host knows only of its own replica, so the catalogue counts the unfit ones.
  const bool withdraws = is_unfit && now >= pause.began + patience_without_founders * timeout &&
                         std::ranges::binary_search(origin.founders, self) && !counts(self) &&
                         !needs_.catalogue.has_refused(self, origin.group);
  if ((now < due && !withdraws) || !begin(goal)) return;
  Request request =
      Catalogue::refusal(origin, {ErrorCode::no_quorum,
                                  "too few of the group's hosts have made the child, so the split was abandoned, "
                                  "and nothing has changed: try again when they are up and have disk space"});
  if (now < due) request.from = self;
  report(goal, request);
}

// If the lost hosts return, the old group may take writes that its replacement lacks. Of the replicas that do not lead,
// only the importer's is asked, because another one may have outdated members.
bool ChangeDriver::abort_needless_recovery(const Listing& imported) {
  const Listing* const old = needs_.catalogue.replaced_by(imported);
  const auto replica = old == nullptr ? nullptr : needs_.reconciler.find(old->origin.group);
  if (replica == nullptr) return false;
  const bool is_importer = imported.origin.founders.front() == needs_.links.self();
  if ((!is_importer && !replica->seems_to_lead()) || !has_majority_here(needs_, needs_.log, *old)) return false;
  const Goal goal{imported.origin.group, Request::Kind::refuse, imported.origin.created};
  if (begin(goal)) report(goal, Catalogue::refusal(imported.origin, majority_is_back(old->origin.group)));
  return true;
}

// The caller gets the error of the refusal that ends a split. A replica whose release keeps it from making the child says
// "try again", which must not hide the error of machines that would refuse the split in any case.
bool ChangeDriver::lets_others_answer_first(const Listing& child, const Error& refusal) {
  if (refusal.code != ErrorCode::no_quorum) return false;
  const Instant now = needs_.executor.now();
  Pause& pause = pause_of(child.origin);
  pause.abstained = std::min(pause.abstained, now);
  const auto may_answer = [&](NodeId host) {
    return host != needs_.links.self() && needs_.links.works(host) &&
           !std::ranges::binary_search(child.born_on, host) && !needs_.catalogue.has_refused(host, child.origin.group);
  };
  return now < pause.abstained + patience_before_abstaining * needs_.options.election_timeout &&
         std::ranges::any_of(child.origin.founders, may_answer);
}

void ChangeDriver::report_birth(const Listing& child) {
  const Origin& origin = child.origin;
  const NodeId self(needs_.options.id);
  if (const Error* const refusal = needs_.reconciler.splits().refusal_of(origin)) {
    const Goal goal{origin.group, Request::Kind::refuse, origin.created};
    Request request = Catalogue::refusal(origin, *refusal);
    request.from = self;
    const bool is_known =
        needs_.catalogue.has_refused(self, origin.group) || std::ranges::binary_search(child.born_on, self);
    const bool is_founder = std::ranges::binary_search(origin.founders, self);
    if (!is_known && is_founder && !lets_others_answer_first(child, *refusal) && begin(goal)) report(goal, request);
  }
  const std::optional<Birth> birth = needs_.reconciler.birth_of(origin);
  const Goal goal{origin.group, Request::Kind::born, origin.created};
  if (!birth || std::ranges::binary_search(child.born_on, self) || !begin(goal)) return;
  const Request born{.kind = goal.kind, .group = goal.group, .from = self, .version = goal.version, .birth = *birth};
  origin.parent == GroupId() ? report_import(goal, born, origin) : report(goal, born);
}

// Only the state machine can tell whether it can load a backup. If it cannot, the import is aborted.
void ChangeDriver::report_import(const Goal& goal, const Request& born, const Origin& origin) {
  needs_.loops.ask<NodeStatus>(
      goal.group, [](HostedGroup& group, Completion<NodeStatus> done) { done(group.node()->status()); },
      [this, goal, born, origin](const Result<NodeStatus>& status) {
        if (status && !status->not_ready) return report(goal, born);
        const bool has_not_started = !status && status.error().code == ErrorCode::stopping;
        const std::optional<Error> failure = status ? status->failure : status.error();
        if (!failure || (!status && !has_not_started)) return end(goal, false);
        report(goal, Catalogue::refusal(origin, {ErrorCode::invalid, "cannot import the backup: " + failure->message}));
      });
}

}  // namespace keel::multi
