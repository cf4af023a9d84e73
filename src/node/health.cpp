// What a client would get from this node now, and how much more the cluster can lose.
#include "node/health.hpp"

#include <algorithm>

#include "node/impl.hpp"

namespace keel {

void CatchUp::leader_committed(Index commit, bool exact, Instant now) {
  leader_commit_ = std::max(leader_commit_, commit);
  first_heard_ = first_heard_.value_or(now);
  is_exact_ = is_exact_ || exact;
}

void CatchUp::update(const Raft& raft) {
  if (raft.role() != RoleName::follower || raft.leader() == nobody) {
    *this = {};
    return;
  }
  const Instant now = raft.now();
  const Duration patience = raft.options().election_timeout;
  // A leader that has more than this follower would have sent it by now.
  is_exact_ = is_exact_ || (first_heard_ && now >= *first_heard_ + patience / 2);
  if (!is_exact_) return;
  const auto has_reached = [&](Index index) { return (is_caught_up_ ? raft.commit() : raft.last_applied()) >= index; };
  if (goal_ && has_reached(goal_->index)) {
    is_caught_up_ = is_caught_up_ || now <= goal_->since + patience;
    goal_.reset();
  }
  if (has_reached(leader_commit_)) {
    is_caught_up_ = true;
  } else if (!goal_) {
    goal_ = {leader_commit_, now};
  } else if (now > goal_->since + 2 * patience) {
    is_caught_up_ = false;
  }
}

Redundancy redundancy_of(const Raft& leader, const std::map<NodeId, Fitness>& fitness, bool is_fit) {
  const RaftOptions& options = leader.options();
  const std::vector<Progress>& peers = std::get<Leader>(leader.role_state()).peers;
  const Duration longest_silence = std::max(options.election_timeout / 2, 2 * options.heartbeat_interval);
  const auto counts = [&](NodeId id) {
    if (id == options.id) return is_fit;
    const auto peer = std::ranges::find(peers, id, &Progress::id);
    const auto report = fitness.find(id);
    if (peer == peers.end() || peer->state != ReplicationState::pipeline) return false;
    const bool is_close = peer->match >= leader.commit() ||
                          (peer->synced_at && leader.now() < *peer->synced_at + options.election_timeout);
    return is_close && leader.now() < peer->last_heard + longest_silence &&
           (report == fitness.end() || report->second >= Fitness::damaged);
  };
  const auto spare_in = [&](std::span<const NodeId> half) {
    const auto good = static_cast<std::size_t>(std::ranges::count_if(half, counts));
    return good - std::min(good, half.size() / 2 + 1);
  };
  const Cluster& cluster = leader.cluster();
  Redundancy redundancy{.failures_tolerated = spare_in(cluster.incoming()), .can_stop = {}};
  if (cluster.joint())
    redundancy.failures_tolerated = std::min(redundancy.failures_tolerated, spare_in(cluster.outgoing()));
  for (const NodeId member : cluster.members()) {
    const bool is_needed = !cluster.is_quorum([&](NodeId id) { return id != member && counts(id); });
    if (!cluster.is_voter(member) || !is_needed) redundancy.can_stop.push_back(member);
  }
  return redundancy;
}

// Begins with the test that every command passes. The rest is what would refuse it later, or leave it waiting.
std::optional<Error> Node::Impl::why_not_ready() {
  const auto wait = [](const char* why) { return Error{ErrorCode::no_leader, why}; };
  if (auto refused = check_command({}, {}); refused && refused->code != ErrorCode::overloaded) return refused;
  if (!snapshots.has_state()) return wait("restoring the state from a snapshot");
  if (raft.leader() == nobody) return wait("no leader known");
  if (outbox.is_paused()) return wait("this node waits for its disk");
  if (const auto* leader = std::get_if<Leader>(&raft.role_state())) {
    if (!leader->ready || !clock.known() || is_being_founded()) return wait("this node is taking over as leader");
    if (leader->is_cut_off) return wait("this leader does not hear a majority");
    if (gated_voter() != nobody) return wait("this leader has no gate for the data of commands");
    if (disk_full && free_bytes_for_commands() < options.min_free_bytes)
      return Error{ErrorCode::overloaded, "this node's log store is full"};
    return std::nullopt;
  }
  if (peers.notes().joining) return wait("this node is joining the cluster");
  if (!raft.is_member()) return wait("this node is not a member");
  if (snapshots.arriving != nullptr) return wait("receiving a snapshot");
  if (!catch_up.is_caught_up()) return wait("catching up with the leader");
  return std::nullopt;
}

}  // namespace keel
