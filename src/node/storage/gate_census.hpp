#pragma once

#include <map>
#include <utility>

#include "keel/base/time.hpp"
#include "keel/raft/cluster.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel {

// Which members have an AppendGate. A leader without one cannot tell whether anybody has the data of a command. If
// nobody has, the members with a gate would wait at that entry forever, so such a leader accepts no commands.
//
// A node with a gate announces it with a DataPart that answers no request. Releases that do not know this ignore it.
class GateCensus {
 public:
  [[nodiscard]] static DataPart announcement() { return {.tag = 0, .size = 0, .gone = true, .bytes = {}}; }

  // Call this for every message of a peer. An announcement holds until the peer restarts.
  void observe(const PeerMessage& message) {
    const auto* part = std::get_if<DataPart>(&message.body);
    if (part != nullptr && *part == announcement()) {
      gated_[message.from] = message.sender.run;
    } else if (const auto known = gated_.find(message.from); known != gated_.end()) {
      if (known->second != message.sender.run) gated_.erase(known);
    }
  }
  // A voter with a gate that can lead, or `nobody`.
  [[nodiscard]] NodeId gated_voter(const Cluster& cluster) const {
    for (const auto& [peer, run] : gated_) {
      if (cluster.can_lead(peer)) return peer;
    }
    return nobody;
  }

  // Whether this node's own announcement is due. If so, the next one is due after `interval`.
  [[nodiscard]] bool take_announcement(Instant now, Duration interval) {
    if (now < next_announcement_) return false;
    next_announcement_ = now + interval;
    return true;
  }
  [[nodiscard]] Instant next_announcement() const { return next_announcement_; }
  void announce_soon() { next_announcement_ = {}; }

 private:
  std::map<NodeId, Run> gated_;  // the start in which each peer has announced its gate
  Instant next_announcement_{};
};

}  // namespace keel
