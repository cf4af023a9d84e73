#include "node/members/redundancy.hpp"

#include <algorithm>

namespace keel {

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

}  // namespace keel
