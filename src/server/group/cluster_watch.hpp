#pragma once

#include <functional>
#include <map>
#include <string_view>

#include "keel/node/node.hpp"
#include "keel/port/event_log.hpp"

namespace keel {

// Reports lasting problems that no single event shows: no leader, a peer that does not answer or lags, a log or disk
// that is nearly full. Each is reported once when it begins and once when it ends.
class ClusterWatch {
 public:
  // A problem is reported only after it has lasted for `patience`, so that elections and restarts are not.
  // `min_free_bytes` is NodeOptions::min_free_bytes. Until the first leader is known, `grace` is added to `patience`,
  // to let the other nodes start.
  ClusterWatch(Duration patience, Duration grace, std::uint64_t min_free_bytes, Instant now);
  void set_patience(Duration patience) { patience_ = patience; }

  using Say = std::function<void(LogSubject, std::string_view)>;
  // Call this several times within `patience`.
  void look(const NodeStatus& status, Instant now, const Say& say);

 private:
  struct Peer {
    bool silent = false;  // each flag is set while a reported problem lasts
    bool behind = false;
    bool full = false;
  };
  void look_at_leader(const NodeStatus& status, Instant now, const Say& say);
  void look_at_peers(const RaftStatus& raft, Instant now, const Say& say);
  void look_at_peer(const PeerStatus& status, const RaftStatus& raft, Instant now, const Say& say);
  void check_free_bytes_of_peers(const std::map<NodeId, Fitness>& fitness, const Say& say);
  void check_free_bytes(const LogStats& log, const Say& say);

  Duration patience_;
  std::uint64_t min_free_bytes_;
  Instant leader_seen_;         // when a leader was last known; initially, when one is expected
  bool is_leaderless_ = false;  // reported and not over yet
  bool is_full_ = false;        // reported and not over yet

  // Valid while this node leads.
  Term led_term_;
  Instant led_since_;
  std::map<NodeId, Peer> peers_;
  Index mark_;  // the commit index at `marked_`; a peer that does not have it by the next mark lags
  Instant marked_;
};

}  // namespace keel
