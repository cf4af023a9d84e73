// Membership changes by joint consensus (thesis 4.3). A change appends a joint configuration, which is in force at
// once. When that is committed, the leader of the moment appends the new half alone.
#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "core/raft/succession.hpp"
#include "keel/raft/raft.hpp"

namespace keel {

Result<LogPosition> Raft::change_members(std::span<const MemberChange> changes, std::optional<Index> expected,
                                         const ClusterChange& cluster, const Records& records) {
  KEEL_TRY(check_may_change(expected));
  if (is_start_pending()) return pending_start_error();
  auto& leader = std::get<Leader>(role_);
  const Index index = log_.last().index.next();
  KEEL_ASSIGN(auto joint,
              joint_configuration(with_records(*configurations_.current(), records), changes, index, cluster));
  KEEL_TRY(check_replaced(leader, joint));
  KEEL_TRY(check_new_voters(leader, joint));
  KEEL_TRY(check_timeouts(leader, joint.settings));
  has_input_ = true;
  leader.changes_unasked = false;
  append_configuration(std::move(joint), index);
  return log_.last();
}

Result<LogPosition> Raft::record(const Records& records) {
  KEEL_TRY(check_may_change(std::nullopt));
  Configuration next = with_records(*configurations_.current(), records);
  if (next == *configurations_.current()) return fail(ErrorCode::invalid, "everything is recorded already");
  has_input_ = true;
  std::get<Leader>(role_).changes_unasked = true;
  append_configuration(std::move(next), configurations_.changed_at());
  return log_.last();
}

void Raft::delay_campaign(Instant until) {
  delayed_until_ = until;
  election_due_ = std::max(election_due_, until + random_.below(options_.election_timeout / 2));
}

void Raft::wait_to_be_added() {
  has_input_ = true;
  if (role() == RoleName::leader) leave_leadership(StepDownReason::removed);
  if (role() == RoleName::candidate) become_follower(hard_state_.term, nobody);
  vote_floor_ = unknown_end;
}

void Raft::become_founder() {
  KEEL_ASSERT(log_.last().index == Index(1), "a founder has only the genesis");
  has_input_ = true;
  vote_floor_ = {};
}

Result<void> Raft::check_may_change(std::optional<Index> expected) const {
  const auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return not_leader_error();
  if (leader->transfer) return fail(ErrorCode::no_leader, "a leadership transfer is in progress; try again");
  // Without this rule two leaders could each commit a change that the other does not know of (H21).
  if (commit_ < leader->term_start) return fail(ErrorCode::no_leader, "the leader has just been elected; try again");
  const Index current = configurations_.changed_at();
  // Later entries have the same members: those that only add records, or the base that a member's log begins with.
  const bool is_recorded = configurations_.current()->changed_at != Index();
  const Index last_same = std::max(configurations_.current_index(), is_recorded ? Index() : commit_);
  if (expected && (*expected < current || *expected > last_same)) {
    return fail(ErrorCode::conflict, "the configuration was last changed at entry " + std::to_string(current.value()) +
                                         ", not at " + std::to_string(expected->value()) +
                                         ": look at it again before you change it");
  }
  if (!configurations_.current()->joint && configurations_.current_index() <= commit_) return {};
  if (leader->changes_unasked) return fail(ErrorCode::no_leader, "the leader is updating the members; try again");
  return fail(ErrorCode::conflict, "another change of the configuration is in progress; try again");
}

// A running member is never replaced. Otherwise two machines that were given the same id would keep replacing each
// other.
Result<void> Raft::check_replaced(const Leader& leader, const Configuration& joint) const {
  for (const Member& member : joint.members) {
    if (!member.replaced) continue;
    const auto peer = std::ranges::find(leader.peers, member.id, &Progress::id);
    if (peer != leader.peers.end() && now_ >= peer->last_heard + 2 * options_.election_timeout) continue;
    // A new leader counts every peer as heard, and a joiner gives up after repeated `exists`.
    if (peer != leader.peers.end() && peer->round == 0 && peer->match == Index())
      return fail(ErrorCode::no_leader, "the leader does not know yet whether the member with this id runs; try again");
    return fail(ErrorCode::exists, "id " + std::to_string(member.id.value()) + " is taken by a member that runs at " +
                                       configurations_.current()->find(member.id)->address +
                                       ": give the new node another id, or stop that one");
  }
  return {};
}

// A peer must also have been heard recently: while nothing is appended, a dead peer has the whole log too.
bool Raft::has_caught_up(const Progress& peer) const {
  const auto is_recent = [&](Instant moment) { return now_ < moment + options_.election_timeout; };
  return !peer.leaves && is_recent(peer.last_heard) && peer.synced_at && is_recent(*peer.synced_at);
}

// Refuses a change after which nothing could be committed, or no leader elected. The leader would be stuck with it.
Result<void> Raft::check_new_voters(const Leader& leader, const Configuration& joint) const {
  const Cluster after(joint);
  const Genesis& genesis = *configurations_.genesis();
  if (after.incoming().size() < genesis.min_election_voters) {
    return fail(ErrorCode::invalid, "only " + std::to_string(after.incoming().size()) +
                                        " voters would remain; this cluster was created with a minimum of " +
                                        std::to_string(genesis.min_election_voters) + ": add another voter first");
  }
  const auto is_recent = [&](Instant moment) { return now_ < moment + options_.election_timeout; };
  const auto peer_of = [&](NodeId id) { return std::ranges::find(leader.peers, id, &Progress::id); };
  for (const NodeId id : after.incoming()) {
    if (cluster().is_voter(id)) continue;
    const auto peer = peer_of(id);
    if (peer == leader.peers.end() || !has_caught_up(*peer)) {
      return fail(ErrorCode::no_quorum, "node " + std::to_string(id.value()) +
                                            " does not answer, or does not have the whole log yet: a new voter must be "
                                            "a learner until it has caught up");
    }
  }
  const auto is_alive = [&](NodeId id) {
    return id == options_.id || (peer_of(id) != leader.peers.end() && is_recent(peer_of(id)->last_heard));
  };
  if (!after.is_quorum(is_alive)) {
    return fail(ErrorCode::no_quorum,
                "too few voters answer: the change needs a majority of the voters before and after it");
  }
  // A full node drops the commands that it lacks, and the change comes after them. Only `fit` says that a node has
  // space. If the majority needs such a node already, the change makes nothing worse, and may be the way out.
  const auto loses_majority = [&](const auto& counts) {
    return cluster().is_quorum(counts) && !after.is_quorum(counts);
  };
  const auto will_store = [&](NodeId id, Index needed) {
    if (id == options_.id || !is_alive(id)) return is_alive(id);
    const Progress& peer = *peer_of(id);
    return peer.match >= needed || (peer.is_fit && (peer.round > 0 || cluster().is_voter(id)));
  };
  const auto stores_committed = [&](NodeId id) { return will_store(id, commit_); };
  const auto needs_full_voter = [&](Index needed) {
    // A dead voter may return.
    return loses_majority([&](NodeId id) { return will_store(id, needed); }) ||
           loses_majority([&](NodeId id) { return will_store(id, needed) || !is_alive(id); });
  };
  if (needs_full_voter(commit_) || needs_full_voter(log_.last().index)) {
    return fail(ErrorCode::no_quorum,
                "the new majority would need a voter that lags, and is full or otherwise unfit: free its disk space, "
                "let it catch up, or replace it first");
  }
  // A new leader counts every voter as alive and fit.
  const auto is_known_to_store = [&](NodeId id) {
    return stores_committed(id) && (id == options_.id || peer_of(id)->round > 0 || peer_of(id)->match >= commit_);
  };
  if (loses_majority(is_known_to_store))
    return fail(ErrorCode::no_leader, "the leader does not know yet why a voter lags; try again");
  return {};
}

void Raft::append_configuration(Configuration next, Index changed_at) {
  if (next.format_level >= format_with_directories) next.changed_at = changed_at;
  // Nothing that is known about a replaced directory holds for the new one.
  auto& leader = std::get<Leader>(role_);
  leader.losses += std::erase_if(leader.peers, [&](const Progress& peer) {
    const Member* member = next.find(peer.id);
    return member != nullptr && member->replaced;
  });
  Payload payload = encode(next);
  const auto taken =
      configurations_.append({log_.last().index.next(), hard_state_.term, EntryKind::configuration, payload});
  KEEL_ASSERT(taken, "a leader's own configuration is valid");
  append(EntryKind::configuration, std::move(payload));
  configuration_changed();
}

// A removed member stays a peer for a while, so that it learns that it was removed (H26).
void Raft::update_peers(Leader& leader) {
  const auto is_gone = [&](const Progress& peer) { return !cluster().is_member(peer.id); };
  // An id that is added again starts with new progress: it may have another disk.
  leader.losses += std::erase_if(leader.peers, [&](const Progress& peer) { return peer.leaves && !is_gone(peer); });
  for (Progress& peer : leader.peers) {
    if (is_gone(peer) && !peer.leaves) peer.leaves = now_ + 2 * options_.election_timeout;
  }
  for (const NodeId id : cluster().members()) {
    if (id != options_.id && leader.find(id) == nullptr) add_peer(leader, id);
  }
}

// A new peer's log is probed from the end of the leader's log. Until the peer has answered it counts as heard, or
// CheckQuorum would depose a new leader, or one with new members.
void Raft::add_peer(Leader& leader, NodeId id) const {
  Progress peer;
  peer.id = id;
  peer.next = log_.last().index.next();
  peer.last_heard = now_;
  peer.sync_goal = log_.last().index;
  peer.sync_began = now_;
  leader.peers.push_back(std::move(peer));
}

// Completes a change, whoever began it (H24), and ends the leadership of a node that may not lead any longer.
void Raft::continue_change(Leader& leader) {
  if (leader.settled_at == configurations_.current_index()) return;
  if (commit_ < std::max(configurations_.current_index(), leader.term_start) || leader.transfer) return;
  // Once the change is complete, a witness stays as long as nobody can take over: somebody must commit, and be able to
  // change the members. Every voter has priority over it.
  const bool is_needed = is_reluctant() && !cluster().joint() &&
                         succession::choose(TransferReason::priority, succession::facts_of(*this)) == nobody;
  const bool stays = is_needed || cluster().can_still_lead(options_.id);
  // A leader that must go hands over first, so that the cluster is not without one.
  const NodeId successor = stays || std::exchange(leader.tried_to_hand_over, true) ? nobody : best_successor();
  if (successor != nobody && transfer_with_reason(successor, TransferReason::leaving)) return;
  if (cluster().joint()) {
    append_configuration(new_half(*configurations_.current()), log_.last().index.next());
  } else if (stays) {
    promote_joined(leader);
  } else {
    send_heartbeats(leader);  // tells the others that the change is committed (H25)
    hand_over_and_step_down(StepDownReason::removed);
  }
}

// A join is in the log, so it needs neither the leader that began it nor the node that asked for it.
void Raft::promote_joined(Leader& leader) {
  std::vector<MemberChange> changes;
  bool is_settled = cluster().can_still_lead(options_.id);
  for (const Member& member : configurations_.current()->members) {
    if (member.wanted_role == MemberRole::none) continue;
    is_settled = false;
    const Progress* peer = leader.find(member.id);
    if (peer != nullptr && has_caught_up(*peer)) changes.push_back({.id = member.id, .role = member.wanted_role});
  }
  if (is_settled) leader.settled_at = configurations_.current_index();
  if (!changes.empty() && change_members(changes)) leader.changes_unasked = true;
}

}  // namespace keel
