#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>

#include "keel/base/time.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel {

// The sender's side of snapshot transfers: the requests that wait for the store or for the limit on bytes per second.
// Peers take turns. Each gets its answers in the order of its requests, because it repeats a request that was
// overtaken.
class SnapshotRequests {
 public:
  struct Due {
    NodeId peer;
    SnapshotRequest request;  // `max_bytes` is what to send
  };
  static constexpr std::size_t max_per_peer = 256;  // further requests are dropped

  // A repeated request replaces the waiting one. A request for another snapshot replaces all requests of that peer.
  void add(NodeId peer, const SnapshotRequest& request);
  // The next request to answer, if the limit allows it; a limit of 0 means none. Its peer gets no other turn before
  // `answered`.
  [[nodiscard]] std::optional<Due> take(Instant now, std::uint64_t bytes_per_second);
  void answered(NodeId peer) { reading_.erase(peer); }
  // When `take` has another request. Empty if none waits, or all wait for the store.
  [[nodiscard]] std::optional<Instant> next_deadline() const;

 private:
  [[nodiscard]] std::optional<NodeId> next_peer() const;

  std::map<NodeId, std::deque<SnapshotRequest>> waiting_;  // no queue is empty
  std::set<NodeId> reading_;
  NodeId last_served_{};
  Instant next_answer_{};
};

}  // namespace keel
