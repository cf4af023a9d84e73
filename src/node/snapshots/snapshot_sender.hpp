#pragma once

#include <optional>

#include "node/identity/messenger.hpp"
#include "node/snapshots/offer_members.hpp"
#include "node/snapshots/snapshot_requests.hpp"
#include "node/snapshots/snapshotter.hpp"
#include "node/state/machine_reports.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/holds.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

struct SnapshotSenderNeeds {
  Runtime& node;
  SnapshotStore* store;
  Messenger& messenger;
  const MachineReports& reports;
  const MachineState& state;
  SnapshotSet& snapshot_set;
  Snapshotter& snapshotter;
  const Holds& holds;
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
  [[nodiscard]] std::optional<Instant> next_deadline() const;

 private:
  void offer_snapshots();
  [[nodiscard]] OfferedNames names_to_offer() const;
  void offer_on_request(NodeId peer, Index first_useful);
  void answer_requests();
  void read_part(NodeId to, const SnapshotRequest& request, Bytes so_far, int reads_left);
  void send_part(NodeId to, const SnapshotRequest& request, ByteView bytes);

  SnapshotRequests requests_;
  Instant next_offer_{};
};

}  // namespace keel
