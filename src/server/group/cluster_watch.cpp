#include "server/group/cluster_watch.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

namespace keel {
namespace {

std::string shown(Duration duration) {
  return fmt::format("{:.3g} s", std::chrono::duration<double>(duration).count());
}

}  // namespace

ClusterWatch::ClusterWatch(Duration patience, Duration grace, std::uint64_t min_free_bytes, Instant now)
    : patience_(patience), min_free_bytes_(min_free_bytes), leader_seen_(now + grace) {}

void ClusterWatch::look(const NodeStatus& status, Instant now, const Say& say) {
  if (status.state != NodeState::running) return;
  look_at_leader(status, now, say);
  look_at_peers(status.raft, now, say);
  check_free_bytes_of_peers(status.peer_fitness, say);
  check_free_bytes(status.log, say);
}

void ClusterWatch::look_at_leader(const NodeStatus& status, Instant now, const Say& say) {
  const RaftStatus& raft = status.raft;
  if (raft.leader != nobody) {
    leader_seen_ = now;
    if (std::exchange(is_leaderless_, false)) {
      say(LogSubject::election, fmt::format("node {} leads in term {}: this node can reach a majority again",
                                            raft.leader.value(), raft.term.value()));
    }
  } else if (!is_leaderless_ && now - leader_seen_ >= patience_) {
    is_leaderless_ = true;
    if (!status.is_member) {
      return say(LogSubject::membership,
                 fmt::format("no leader for {}: this node was removed from the cluster, or has not been added yet",
                             shown(patience_)));
    }
    say(LogSubject::election,
        fmt::format(
            "no leader for {}: this node cannot reach a majority of the cluster and serves neither commands nor "
            "linearizable reads; {}",
            shown(patience_),
            status.why_no_leader.empty() ? "check the other nodes and the network" : status.why_no_leader));
  }
}

void ClusterWatch::look_at_peers(const RaftStatus& raft, Instant now, const Say& say) {
  if (raft.role != RoleName::leader) {
    peers_.clear();
    led_term_ = Term(0);
    return;
  }
  if (led_term_ != raft.term) {
    led_term_ = raft.term;
    led_since_ = marked_ = now;
    mark_ = Index(0);
    peers_.clear();
  }
  for (const PeerStatus& peer : raft.peers)
    look_at_peer(peer, raft, now, say);
  if (now - marked_ >= patience_) {
    mark_ = raft.commit;
    marked_ = now;
  }
}

void ClusterWatch::look_at_peer(const PeerStatus& status, const RaftStatus& raft, Instant now, const Say& say) {
  Peer& peer = peers_[status.id];
  const auto report = [&](std::string_view what) {
    say(LogSubject::replication, fmt::format("node {} {}", status.id.value(), what));
  };
  const bool silent = now - std::max(status.last_heard.value_or(led_since_), led_since_) >= patience_;
  if (silent && !peer.silent) report(fmt::format("has not answered for {}", shown(patience_)));
  if (!silent && peer.silent) report("answers again");
  peer.silent = silent;
  if (silent) return;

  if (peer.behind && status.match >= mark_) {
    peer.behind = false;
    report("has caught up");
  } else if (!peer.behind && now - marked_ >= patience_ && status.match < mark_) {
    peer.behind = true;
    report(
        fmt::format("answers but lags by more than {} ({} entries): check that node's messages for a full or slow "
                    "disk, and check the network",
                    shown(patience_), raft.last - status.match));
  }
}

// A peer that has failed or is still loading does not report its free space.
void ClusterWatch::check_free_bytes_of_peers(const std::map<NodeId, Fitness>& fitness, const Say& say) {
  for (const auto& [id, told] : fitness) {
    const auto peer = peers_.find(id);
    if (peer == peers_.end() || told < Fitness::full || peer->second.full == (told == Fitness::full)) continue;
    peer->second.full = told == Fitness::full;
    say(LogSubject::log,
        fmt::format("node {} {}", id.value(),
                    peer->second.full
                        ? "has almost no space left for its log and will soon accept no more entries: see that node's "
                          "own messages for whether its disk or `WriteAheadLogOptions::max_log_bytes` is the limit, or "
                          "its state machine cannot save"
                        : "has space for its log again"));
  }
}

// Commands are refused below `min_free_bytes`; the largest are refused from twice that on.
void ClusterWatch::check_free_bytes(const LogStats& log, const Say& say) {
  if (is_full_ ? log.free_bytes < 3 * min_free_bytes_ : log.free_bytes >= 2 * min_free_bytes_) return;
  is_full_ = !is_full_;
  if (!is_full_) return say(LogSubject::log, "there is space for the log again");
  const std::string_view what = log.disk_limits ? "disk" : "log";
  const std::string_view advice = log.disk_limits
                                      ? "make room on the disk (df and df -i show what is used up)"
                                      : "restart this node with a larger limit (`WriteAheadLogOptions::max_log_bytes`)";
  say(LogSubject::log, fmt::format("this node's {} is almost full ({} bytes left for the log): commands will be "
                                   "refused; {}",
                                   what, log.left, advice));
}

}  // namespace keel
