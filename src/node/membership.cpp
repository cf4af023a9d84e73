// Membership changes that a caller waits for, and who this node stays connected to.
#include "node/membership.hpp"

#include <algorithm>

#include <fmt/core.h>

#include "node/impl.hpp"

namespace keel {
namespace {

constexpr int farewell = 4;  // election timeouts for which a former member stays connected

constexpr std::string_view check_quorum_advice =
    "pre_vote is on and check_quorum is off: a leader that can send but not receive keeps its role, and nothing is "
    "committed until its links are repaired; turn check_quorum on";

bool is_voter(MemberRole role) { return role == MemberRole::voter || role == MemberRole::witness; }

}  // namespace

void Node::Impl::change_members(std::vector<MemberChange> changes, ChangeOptions change, Completion<Index> done) {
  const auto refuse = [&](Error why) {
    completions.add<Index>(std::move(done), std::unexpected(std::move(why)));
    wake();
  };
  if (!runs()) return refuse({ErrorCode::failed, "this node has failed: " + (failure ? failure->message : "")});
  if (changes.empty() && change.cluster == ClusterChange{}) {
    return refuse({ErrorCode::invalid, "there is nothing to change"});
  }
  if (can_forward_change()) {
    return forward_change({.expected = change.expected.value_or(Index()),
                           .timeout = change.timeout,
                           .changes = encode({std::move(changes), change.cluster})},
                          std::move(done));
  }
  if (raft.role() != RoleName::leader) return refuse(not_leader_error());
  if (members_change) {
    return refuse({ErrorCode::conflict, "another change of the members is in progress; try again when it has ended"});
  }
  if (auto good = check_format(change.cluster.format_level.value_or(1)); !good) return refuse(good.error());
  MembershipChange next{.changes = std::move(changes),
                        .cluster = change.cluster,
                        .expected = change.expected,
                        .deadline = executor.now() + change.timeout,
                        .done = std::move(done)};
  for (const MemberChange& one : next.changes) {
    if (one.role && is_voter(*one.role) && !raft.cluster().is_voter(one.id)) next.promoted.push_back(one.id);
  }
  members_change.emplace(std::move(next));
  guard([this] { continue_members_change(); });
  wake();
}

// Whether every member can read this format.
Result<void> Node::Impl::check_format(std::uint32_t level) const {
  const auto too_old = [&](NodeId id, std::uint32_t newest) {
    return fail(
        ErrorCode::wrong_version,
        fmt::format("node {} reads formats up to {}, not {}: start a newer version there", id.value(), newest, level));
  };
  if (level > options.newest_format) return too_old(options.raft.id, options.newest_format);
  for (const NodeId id : raft.cluster().members()) {
    const auto heard = formats.find(id);
    if (id == options.raft.id || level == 1) continue;
    if (heard == formats.end()) {
      return fail(ErrorCode::wrong_version, fmt::format("node {} has not said yet which formats it reads", id.value()));
    }
    if (heard->second < level) return too_old(id, heard->second);
  }
  return {};
}

// The whole change as it will be, but new voters are learners. Empty if they are all members already.
std::vector<MemberChange> Node::Impl::new_learners(const MembershipChange& change) const {
  std::vector<MemberChange> learners;
  for (MemberChange one : change.changes) {
    const bool is_new = std::ranges::count(change.promoted, one.id) > 0 && !raft.cluster().is_member(one.id);
    one.role = MemberRole::learner;
    if (is_new) learners.push_back(std::move(one));
  }
  return learners;
}

// Called once a turn.
void Node::Impl::continue_members_change() {
  if (!members_change) return;
  MembershipChange& change = *members_change;
  const Index current = raft.configurations().current_index();
  if (change.step) {
    // An entry that was truncated here may still be committed by another leader, until one of a later term is committed.
    const bool is_here = change.step->index < raft.log().first() || raft.log().has(*change.step);
    const bool is_undone = !is_here && raft.log().term_at(raft.commit()) > change.step->term;
    if (is_undone) {
      return end_members_change(fail(ErrorCode::discarded,
                                     "the leader changed before the change was committed: nothing "
                                     "has changed; try again"));
    }
    const bool is_over = is_here && !raft.cluster().joint() && current > change.step->index && raft.commit() >= current;
    if (is_over && change.is_last_step) return end_members_change(current);
    if (executor.now() >= change.deadline && !is_over) {
      return end_members_change(
          fail(ErrorCode::timed_out, "the change is not committed yet, and may still be: look at the members again"));
    }
    if (!is_over) return;
    change.expected = current;
    change.step.reset();
  }
  if (raft.role() != RoleName::leader) {
    return end_members_change(
        fail(ErrorCode::leadership_lost, "the leader changed before the change began; send it to the new leader"));
  }
  if (executor.now() >= change.deadline) return give_up_members_change();
  propose_members_change();
}

// Proposes the next step. Raft refuses a new voter that has not caught up; then this is repeated with each turn.
void Node::Impl::propose_members_change() {
  MembershipChange& change = *members_change;
  const std::vector<MemberChange> learners = new_learners(change);
  const auto proposed = learners.empty() ? raft.change_members(change.changes, change.expected, change.cluster)
                                         : raft.change_members(learners, change.expected);
  if (proposed) {
    change.step = *proposed;
    change.is_last_step = learners.empty();
    for (const MemberChange& learner : learners)
      change.added.push_back(learner.id);
    return;
  }
  const ErrorCode why = proposed.error().code;
  const bool catches_up = why == ErrorCode::no_quorum && !change.promoted.empty();
  if (catches_up || why == ErrorCode::no_leader) return;  // for now
  remove_added_learners();
  end_members_change(std::unexpected(proposed.error()));
}

void Node::Impl::give_up_members_change() {
  std::string lag;
  for (const PeerStatus& peer : raft.status().peers) {
    if (std::ranges::count(members_change->promoted, peer.id) == 0) continue;
    lag += fmt::format("; node {} has the log up to entry {} of {}", peer.id.value(), peer.match.value(),
                       raft.log().last().index.value());
  }
  remove_added_learners();
  end_members_change(fail(ErrorCode::timed_out,
                          "too few of the new voters answer, or they did not catch up in time: "
                          "nothing has changed" +
                              lag));
}

// A change that fails leaves nothing behind. If even this fails, the learners stay; they have no vote.
void Node::Impl::remove_added_learners() {
  std::vector<MemberChange> gone;
  for (const NodeId id : members_change->added)
    gone.push_back({.id = id, .role = MemberRole::none});
  if (!gone.empty()) (void)raft.change_members(gone);
}

void Node::Impl::end_members_change(Result<Index> result) {
  completions.add<Index>(std::move(members_change->done), std::move(result));
  members_change.reset();
}

Result<void> check_own_format(const Configuration& configuration, const NodeOptions& options) {
  if (configuration.format_level <= options.newest_format) return {};
  return fail(ErrorCode::wrong_version,
              fmt::format("the cluster uses format {}, and this version of Keel reads formats up to "
                          "{}: start a newer version on this node",
                          configuration.format_level, options.newest_format));
}

// A new configuration is in force.
void Node::Impl::members_changed(const Configuration& configuration) {
  const Instant until = executor.now() + farewell * raft.options().election_timeout;
  for (const Member& member : known_members) {
    if (configuration.find(member.id) == nullptr) former_members.push_back({member, until});
  }
  known_members = configuration.members;
  std::erase_if(former_members,
                [&](const FormerMember& former) { return configuration.find(former.member.id) != nullptr; });
  const Member* self = configuration.find(options.raft.id);
  peers.set_added(self == nullptr ? Index() : self->added);
  if (peers.forget_replaced(configuration)) write_notes({});
  connect_members();
  begin_introductions();
  follow_settings();
}

// The cluster's shared settings replace this node's options.
void Node::Impl::follow_settings() {
  const RaftOptions& in_force = raft.options();
  forwards.set_patience(in_force.election_timeout);
  forwarded_changes.set_patience(in_force.election_timeout);
  transfers.set_patience(2 * in_force.election_timeout);
  if (in_force.pre_vote && !in_force.check_quorum && !std::exchange(warned_of_options, true))
    events.record(OptionsWarning{std::string(check_quorum_advice)});
}

// Before a joining node has the log, it knows only the first members, and those may be gone.
void Node::Impl::connect_members() {
  std::vector<Member> all;
  const auto add = [&](const Member& member) {
    if (std::ranges::find(all, member.id, &Member::id) == all.end()) all.push_back(member);
  };
  // The contacts' addresses are newer than those of the first members. The log may bring older ones while it is replayed, and
  // newer ones at its end.
  const bool is_new = peers.notes().joining || !raft.cluster().is_member(options.raft.id);
  const bool has_only_founders = raft.configurations().current_index() == Index(1);
  if (is_new && has_only_founders) std::ranges::for_each(contacts, add);
  std::ranges::for_each(known_members, add);
  for (const FormerMember& former : former_members)
    add(former.member);
  if (is_new) std::ranges::for_each(contacts, add);
  outbox.set_members(options.raft.group, all);
}

// Called once a turn.
void Node::Impl::look_after_members() {
  if (auto good = check_own_format(*raft.configurations().current(), options); !good) {
    return fail_node(good.error(), ErrorCode::failed);
  }
  const Instant now = executor.now();
  if (std::erase_if(former_members, [&](const FormerMember& former) { return now >= former.until; }) > 0) {
    connect_members();
  }
  const bool is_member = raft.is_member();
  const Index current = raft.configurations().current_index();
  const bool is_committed = raft.was_removed() || raft.commit() >= current;
  if (is_committed && std::exchange(was_member, is_member) && !is_member) {
    events.record(LeftCluster{raft.was_removed() ? raft.removed_at().index : current});
  }
}

}  // namespace keel
