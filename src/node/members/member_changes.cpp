#include "node/members/member_changes.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "core/base/timeout.hpp"
#include "core/raft/access_list.hpp"
#include "core/raft/holds.hpp"
#include "node/state/forwards.hpp"

namespace keel {
namespace {

constexpr std::size_t max_members_changes = max_members;  // at a time: enough for all members to join at once
constexpr std::uint32_t format_with_forwarded_holds = 5;

bool is_voter(MemberRole role) { return role == MemberRole::voter || role == MemberRole::witness; }

bool is_join(const MemberChange& change) { return change.directory.has_value(); }

// Whether the configuration has what these joins ask for.
bool has_joined(const Configuration& configuration, const std::vector<MemberChange>& changes) {
  return !changes.empty() && std::ranges::all_of(changes, [&](const MemberChange& change) {
    const Member* member = configuration.find(change.id);
    return member != nullptr && member->directory == change.directory &&
           member->address == change.address.value_or(member->address);
  });
}

bool is_changing(const Raft& raft) {
  return raft.cluster().joint() || raft.commit() < raft.configurations().current_index();
}

// Another change may have taken a vote away since this one began.
void note_promoted(const Raft& raft, MembershipChange& change) {
  for (const MemberChange& one : change.changes) {
    const bool gains_vote = !is_join(one) && one.role && is_voter(*one.role) && !raft.cluster().is_voter(one.id);
    if (gains_vote && std::ranges::count(change.promoted, one.id) == 0) change.promoted.push_back(one.id);
  }
}

bool have_answered(const Raft& raft, const MembershipChange& change) {
  return std::ranges::none_of(std::get<Leader>(raft.role_state()).peers, [&](const Progress& peer) {
    return peer.last_heard < change.began && std::ranges::count(change.promoted, peer.id) > 0;
  });
}

// Whether a removal would leave a majority that needs a lagging voter, whose last report may be from before its disk
// was full.
bool awaits_report(const Raft& raft, const MembershipChange& change) {
  const auto stays = [&](NodeId id) {
    return raft.cluster().is_voter(id) && std::ranges::none_of(change.changes, [id](const MemberChange& one) {
             return one.id == id && one.role && !is_voter(*one.role);
           });
  };
  const auto doubtful = std::ranges::count_if(std::get<Leader>(raft.role_state()).peers, [&](const Progress& peer) {
    const bool is_alive = raft.now() < peer.last_heard + raft.options().election_timeout;
    return stays(peer.id) && is_alive && peer.match < raft.commit() && peer.last_heard < change.began;
  });
  const std::span<const NodeId> voters = raft.cluster().incoming();
  const auto staying = std::ranges::count_if(voters, stays);
  return staying < std::ssize(voters) && doubtful > 0 && 2 * doubtful >= staying + std::ssize(change.promoted);
}

Error another_change() {
  return {ErrorCode::conflict, "another change of the members is in progress; try again when it has ended"};
}

}  // namespace

void MemberChanges::complete_holds(std::vector<MemberChange>& changes, ClusterChange& cluster) const {
  const Configuration& current = *raft.configurations().current();
  if (cluster.access) keep_holds(*cluster.access, current);
  for (MemberChange& one : changes) {
    if (one.role != MemberRole::none) continue;
    if (one.hold == false) {
      one.hold.reset();
    } else if (holds_removals_ && can_hold(current, one.id)) {
      one.hold = true;
    }
  }
}

void MemberChanges::change(std::vector<MemberChange> changes, ChangeOptions change, Completion<Index> done) {
  const auto refuse = [&](Error why) { node.refuse(std::move(done), std::move(why)); };
  if (!node.runs()) return refuse(node.failed_error());
  if (changes.empty() && change.cluster == ClusterChange{}) {
    return refuse({ErrorCode::invalid, "there is nothing to change"});
  }
  // The format level is checked before forwarding, because a leader of an older release could not read the request.
  const std::uint32_t level =
      std::max(raft.configurations().current()->format_level, membership.records().format_level);
  if (std::ranges::any_of(changes, is_join) && level < format_with_directories && raft.leader() != nobody) {
    return refuse({ErrorCode::wrong_version, "a node can join with its directory once the format level is 2"});
  }
  if (change.cluster.access && level < format_with_directories) {
    return refuse(
        {ErrorCode::wrong_version, "users, revocations and required TLS need format level 2: raise it first"});
  }
  if (auto good = validate(change.cluster.access.value_or(AccessList())); !good) return refuse(good.error());
  if (change_forwarder.can_forward()) {
    if (raft.configurations().current()->format_level < format_with_forwarded_holds &&
        std::ranges::any_of(changes, [](const MemberChange& one) { return one.hold.has_value(); }))
      return forward_holds(std::move(changes), std::move(change), std::move(done));
    return change_forwarder.forward({.expected = change.expected.value_or(Index()),
                                     .timeout = change.timeout,
                                     .changes = encode({std::move(changes), change.cluster})},
                                    std::move(done));
  }
  if (raft.role() != RoleName::leader) return refuse(node.not_leader_error());
  if (auto good = formats.check(change.cluster.format_level.value_or(1)); !good) return refuse(good.error());
  if (auto full = space.check_configuration(change.cluster.access.value_or(raft.configurations().current()->access)))
    return refuse(std::move(*full));
  MembershipChange next{.changes = std::move(changes),
                        .cluster = change.cluster,
                        .expected = change.expected,
                        .deadline = node.now() + bounded_timeout(change.timeout),
                        .done = {},
                        .began = node.now()};
  note_promoted(raft, next);
  // A change that has added learners takes them back if it fails, so only one at a time may add them.
  const bool has_added =
      std::ranges::any_of(changes_, [](const MembershipChange& other) { return !other.added.empty(); });
  if (changes_.size() == max_members_changes || (has_added && !new_learners(next).empty()))
    return refuse(another_change());
  next.done = std::move(done);
  const bool asks_learners = !have_answered(raft, next);
  changes_.push_back(std::move(next));
  node.feed([&] {
    if (asks_learners) raft.expire(Timer::heartbeat);
    run();
  });
}

// Below format level 5, a forwarded change has no field for a hold. So this node sends the access list that results,
// and names the configuration from which it has made that list. If this node lags, the caller tries again.
void MemberChanges::forward_holds(std::vector<MemberChange> changes, ChangeOptions change, Completion<Index> done) {
  const Error lags{ErrorCode::no_leader, "the members are changing, or this node lags; try again"};
  if (is_changing(raft)) return node.refuse(std::move(done), lags);
  Configuration next = *raft.configurations().current();
  next.access = change.cluster.access.value_or(next.access);
  next.format_level = std::max(next.format_level, change.cluster.format_level.value_or(0));
  if (auto good = change_holds(next, changes); !good) return node.refuse(std::move(done), good.error());
  std::erase_if(changes, changes_only_hold);
  for (MemberChange& one : changes)
    one.hold.reset();
  change.cluster.access = std::move(next.access);
  const Index known = raft.configurations().changed_at();
  if (change.expected > known) return node.refuse(std::move(done), lags);
  change_forwarder.forward({.expected = change.expected.value_or(known),
                            .timeout = change.timeout,
                            .changes = encode({std::move(changes), change.cluster})},
                           [lags, repeats = !change.expected, done = std::move(done)](Result<Index> made) mutable {
                             if (repeats && !made && made.error().code == ErrorCode::conflict)
                               made = std::unexpected(lags);
                             done(std::move(made));
                           });
}

// The changes that add the new voters as learners first. Empty if the new voters are all members already.
std::vector<MemberChange> MemberChanges::new_learners(const MembershipChange& change) const {
  std::vector<MemberChange> learners;
  for (MemberChange one : change.changes) {
    const bool is_new = std::ranges::count(change.promoted, one.id) > 0 && !raft.cluster().is_member(one.id);
    one.role = MemberRole::learner;
    if (is_new) learners.push_back(std::move(one));
  }
  return learners;
}

// The removal and the revocation are one entry, so that no crash separates them.
ClusterChange MemberChanges::with_revocations(const MembershipChange& change, const Records& known) const {
  ClusterChange cluster = change.cluster;
  const auto& revoke_until = node.options().internal.revoke_until;
  if (!revoke_until && !raft.configurations().current()->access.requires_tls) return cluster;
  const Configuration current = with_records(*raft.configurations().current(), known);
  for (const MemberChange& one : change.changes) {
    const Member* member = current.find(one.id);
    if (member == nullptr || one.role != MemberRole::none || current.format_level < format_with_directories) continue;
    const WallTime until = revoke_until ? revoke_until(one.id) : node.executor().wall_now();
    if (until == WallTime()) continue;  // no certificate is that old
    if (!cluster.access) cluster.access = current.access;
    revoke_leaving(*cluster.access, *member, until, raft.log().last().index.next());
    fit_revocations(*cluster.access, current);
  }
  return cluster;
}

// While a restriction is being set or lifted, the sender may know either list.
bool MemberChanges::is_judged_by_old_list(std::uint64_t tag) const {
  const Configurations& known = raft.configurations();
  return !AccessRestrictions(known.at(std::max(raft.commit(), Index(1)))->access).are_all_in(tag) &&
         !AccessRestrictions(known.current()->access).are_all_in(tag);
}

void MemberChanges::run() {
  for (auto change = changes_.begin(); change != changes_.end();) {
    ChangeEnd end = advance(*change);
    if (end) node.completions().add<Index>(std::move(change->done), std::move(*end));
    change = end ? changes_.erase(change) : std::next(change);
  }
}

std::optional<Instant> MemberChanges::next_deadline() const {
  return earliest_in(changes_, &MembershipChange::deadline);
}

ChangeEnd MemberChanges::advance(MembershipChange& change) {
  if (change.step) {
    if (ChangeEnd end = follow_step(change); end || change.step) return end;
  }
  if (raft.role() != RoleName::leader)
    return fail(ErrorCode::leadership_lost, "the leader changed before the change began; send it to the new leader");
  ChangeEnd end;
  if (node.now() >= change.deadline) {
    end = std::unexpected(timeout_error(change));
  } else {
    end = propose_step(change);
  }
  if (end && !*end) remove_added_learners(change);
  return end;
}

// Resets `change.step` when it is complete and another one follows.
ChangeEnd MemberChanges::follow_step(MembershipChange& change) {
  // An entry that was truncated here may still be committed by another leader, until one of a later term is committed.
  const bool is_here = change.step->index < raft.log().first() || raft.log().has(*change.step);
  if (!is_here && raft.log().term_at(raft.commit()) > change.step->term) {
    return fail(ErrorCode::discarded,
                "the leader changed before the change was committed: nothing has changed; try again");
  }
  if (!is_here || is_changing(raft)) {
    if (node.now() < change.deadline) return std::nullopt;
    return fail(ErrorCode::timed_out, "the change is not committed yet, and may still be: look at the members again");
  }
  const Index current = raft.configurations().changed_at();
  if (change.is_last_step) return current;
  if (change.expected) change.expected = current;
  change.step.reset();
  change.waits_for_learners = true;
  return std::nullopt;
}

// Proposes the next step. Raft refuses a new voter that has not caught up; then this is repeated with each turn.
ChangeEnd MemberChanges::propose_step(MembershipChange& change) {
  const bool joins = std::ranges::any_of(change.changes, is_join);
  const bool only_holds = !change.changes.empty() && std::ranges::all_of(change.changes, changes_only_hold);
  if (is_changing(raft) && (joins || only_holds || change.waits_for_learners)) return std::nullopt;
  // An explicit format level is proposed without the pending records. Otherwise it could be refused as the level that
  // the cluster already has.
  const Records known = change.cluster.format_level ? Records() : membership.records();
  if (joins && change.cluster == ClusterChange{}) {
    const Configuration& current = *raft.configurations().current();
    const bool is_complete = std::get<Leader>(raft.role_state()).term_start <= raft.commit();
    if (is_complete && has_joined(current, change.changes)) return raft.configurations().changed_at();
    if (has_joined(with_records(current, known), change.changes)) return (void)raft.record(known), std::nullopt;
  }
  auto planned = plan_moves(raft, node.options().contacts, claimed_address_, change.changes);
  if (!planned) return std::unexpected(planned.error());
  if (!*planned) return std::nullopt;
  change.changes = std::move(**planned);
  note_promoted(raft, change);
  const std::vector<MemberChange> learners = new_learners(change);
  if (!learners.empty() && change.waits_for_learners) {
    return fail(ErrorCode::conflict, fmt::format("node {} was removed before it had caught up: nothing has changed",
                                                 learners.front().id.value()));
  }
  const bool is_wanted = !change.expected || change.expected >= raft.configurations().changed_at();
  if (learners.empty() && is_wanted && !have_answered(raft, change)) {
    change.waits_for_learners = true;
    return std::nullopt;
  }
  if (learners.empty() && is_wanted && !is_changing(raft) && awaits_report(raft, change)) return std::nullopt;
  const auto proposed =
      learners.empty() ? raft.change_members(change.changes, change.expected, with_revocations(change, known), known)
                       : raft.change_members(learners, change.expected, {}, known);
  if (proposed) {
    change.step = *proposed;
    change.is_last_step = learners.empty();
    for (const MemberChange& learner : learners)
      change.added.push_back(learner.id);
    return std::nullopt;
  }
  const ErrorCode why = proposed.error().code;
  const bool catches_up = why == ErrorCode::no_quorum && !change.promoted.empty();
  change.waits_for_learners = change.waits_for_learners || (catches_up && learners.empty());
  if (catches_up || why == ErrorCode::no_leader) return std::nullopt;  // retried in a later turn
  return std::unexpected(proposed.error());
}

Error MemberChanges::timeout_error(const MembershipChange& change) const {
  std::string lag;
  for (const PeerStatus& peer : raft.status().peers) {
    if (std::ranges::count(change.promoted, peer.id) == 0) continue;
    lag += fmt::format("; node {} has the log up to entry {} of {}", peer.id.value(), peer.match.value(),
                       raft.log().last().index.value());
  }
  if (change.promoted.empty())
    return {ErrorCode::timed_out, "the leader had no time for the change: nothing has changed"};
  return {ErrorCode::timed_out,
          "too few of the new voters answer, or they did not catch up in time: nothing has changed" + lag};
}

// A change that fails leaves nothing behind, unless another change has taken its learners over. If the removal fails,
// the learners stay; they have no vote.
void MemberChanges::remove_added_learners(const MembershipChange& change) {
  std::vector<MemberChange> gone;
  for (const NodeId id : change.added) {
    const Member* member = raft.configurations().current()->find(id);
    if (member != nullptr && member->role == MemberRole::learner && member->wanted_role == MemberRole::none)
      gone.push_back({.id = id, .role = MemberRole::none});
  }
  if (!gone.empty()) (void)raft.change_members(gone);
}

void MemberChanges::end_all(const Error& why) {
  for (MembershipChange& change : std::exchange(changes_, {}))
    node.completions().add<Index>(std::move(change.done), std::unexpected(why));
}

}  // namespace keel
