#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "keel/base/time.hpp"
#include "keel/wire/peer_message.hpp"
#include "node/identity/messenger.hpp"
#include "node/snapshots/offer_members.hpp"
#include "node/snapshots/snapshotter.hpp"
#include "node/state/machine_reports.hpp"
#include "node/state/runtime.hpp"
#include "node/state/small_map.hpp"
#include "node/storage/holds.hpp"
#include "node/storage/snapshot_set.hpp"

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

  SmallMap<NodeId, std::deque<SnapshotRequest>> waiting_;  // no queue is empty
  SmallSet<NodeId> reading_;
  NodeId last_served_{};
  Instant next_answer_{};
};

struct SnapshotSenderNeeds {
  Runtime& node;
  SnapshotStore* store;
  Messenger& messenger;
  const MachineReports& reports;
  SnapshotSet& snapshot_set;
  Snapshotter& snapshotter;
  const Holds& holds;
  LogTrimmer& trimmer;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Sends snapshots to peers that need entries which this log no longer has.
//
//   leader    SnapshotOffer      with each heartbeat, as long as the peer needs one
//   receiver  SnapshotRequest    for several pieces at a time (SnapshotWindow); repeated if no answer comes
//   leader    SnapshotPart
//
// A node that has lost its state, but not its log, asks for an offer first: with a request for no bytes.
//
// The receiver decides the pace and remembers how far it got, so the sender keeps only open requests, any number of
// peers can read the same snapshot, and a transfer continues after a broken connection.
class SnapshotSender : private SnapshotSenderNeeds {
 public:
  explicit SnapshotSender(const SnapshotSenderNeeds& needs) : SnapshotSenderNeeds(needs) {}

  void handle_request(NodeId from, const SnapshotRequest& request);
  void run();
  [[nodiscard]] bool is_steady() const { return !is_snapshot_needed(); }
  [[nodiscard]] std::optional<Instant> next_deadline() const;

 private:
  [[nodiscard]] bool is_snapshot_needed() const;
  void offer_snapshots();
  [[nodiscard]] OfferedHolds holds_to_offer() const;
  void offer_on_request(NodeId peer, Index first_useful);
  void answer_requests();
  void read_part(NodeId to, const SnapshotRequest& request, Bytes so_far, int reads_left);
  void send_part(NodeId to, const SnapshotRequest& request, ByteView bytes);

  SnapshotRequests requests_;
  Instant next_offer_{};
};

}  // namespace keel
