#include "hosts/placement/peer_watch.hpp"

namespace keel::multi {

void PeerWatch::begin_tick() {
  at_last_tick_ = std::exchange(unfit_since_, {});
  found_.clear();
}

// A voter whose node has failed or has not started is silent. A silent learner may just wait for its host. The time goes on
// while a replica is loading, because its host may be rebuilding it in vain.
void PeerWatch::look(HostedGroup& leader, Instant now) {
  const Raft& raft = *leader.raft();
  const SharedNode& node = *leader.shared_node();
  const auto& state = std::get<Leader>(raft.role_state());
  if (!state.ready || raft.is_asleep() || node.machine_fault() != MachineFault::none || !node.is_trusted()) return;
  for (const Progress& peer : state.peers) {
    const bool is_silent =
        now >= peer.last_heard + (2 * raft.options().election_timeout) && raft.cluster().is_voter(peer.id);
    if ((peer.is_fit && !is_silent) || !links_.is_up(peer.id)) continue;
    const Fitness fitness = is_silent ? Fitness::broken : node.fitness_of(peer.id);
    const auto before = at_last_tick_.find({leader.id(), peer.id});
    const bool is_new = before == at_last_tick_.end();
    if (fitness > (is_new ? Fitness::broken : Fitness::loading)) continue;
    const Instant since = unfit_since_[{leader.id(), peer.id}] = is_new ? now : before->second;
    if (fitness == Fitness::broken) found_.push_back({leader.id(), peer.id, now - since});
  }
}

}  // namespace keel::multi
