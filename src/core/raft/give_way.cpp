// A leader whose heartbeats are answered, but whose entries do not arrive, gives way. Deviation: CheckQuorum (thesis
// 6.2) counts any answer, so a link that drops only large packets would keep a leader that commits nothing.
//
// Slow is not stuck. A peer stands still only if its match index does not move at all, and
//   * the same entries were sent again and again, which happens only when they are known to be lost; or
//   * nothing is known, for much longer than the slowest useful link needs for them.
// A peer that receives a snapshot does not stand still. The leader gives way only if the others can do without it.
#include <algorithm>

#include "keel/raft/raft.hpp"

namespace keel {
namespace {

constexpr unsigned vain_attempts = 4;
constexpr std::size_t slowest_link = 16u << 10;  // bytes per second
// In election timeouts:
constexpr int patience_with_losses = 5;
constexpr int patience_with_silence = 10;
constexpr int time_in_the_background = 60;

bool is_replication_stuck(const Progress& peer, const RaftOptions& options, Instant now) {
  const Standstill& standstill = peer.standstill;
  const Duration waited = now - standstill.since;
  if (standstill.attempts >= vain_attempts) return waited >= patience_with_losses * options.election_timeout;
  const std::size_t bytes = std::max(standstill.bytes, peer.inflight.empty() ? 0 : peer.inflight.front().bytes);
  const Duration on_the_way = std::chrono::seconds(bytes / slowest_link);
  return !options.peers_hold_appends && waited >= patience_with_silence * options.election_timeout + on_the_way;
}

}  // namespace

// Called with each regular heartbeat.
bool Raft::must_give_way(Leader& leader) {
  const auto is_alive = [this](const Progress& peer) { return now_ < peer.last_heard + options_.election_timeout; };
  for (Progress& peer : leader.peers) {
    const bool waits = peer.match < log_.last().index && peer.state != ReplicationState::snapshot && is_alive(peer);
    if (!waits || peer.match != peer.standstill.match || peer.standstill.since == Instant()) {
      peer.standstill = {.match = peer.match, .since = now_};
    }
  }
  const auto helps = [&](NodeId id) {
    const Progress* peer = leader.find(id);
    return id == options_.id || (peer != nullptr && is_alive(*peer) && !is_replication_stuck(*peer, options_, now_));
  };
  const auto could_serve = [&](NodeId id) {
    const Progress* peer = leader.find(id);
    return peer != nullptr && is_alive(*peer) && peer->is_fit;
  };
  return !cluster().is_quorum(helps) && cluster().is_quorum(could_serve) && best_successor() != nobody;
}

// This leader's log is now the longest, so it would win the next election. For a while it campaigns only after the
// others have had their chance, and its priority does not count.
void Raft::give_way() {
  gave_way_until_ = now_ + time_in_the_background * options_.election_timeout;
  warn(
      "the other voters answer heartbeats, but entries do not reach them: this node gives up its leadership. Check "
      "its network for lost large packets (MTU)");
  hand_over_and_step_down(StepDownReason::lost_quorum);
}

}  // namespace keel
