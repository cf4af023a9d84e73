#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "node/commands/submitter.hpp"
#include "node/identity/messenger.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/members/member_changes.hpp"
#include "node/snapshots/log_relief.hpp"
#include "node/snapshots/snapshot_data.hpp"
#include "node/snapshots/snapshot_pruner.hpp"
#include "node/snapshots/snapshot_window.hpp"
#include "node/snapshots/snapshotter.hpp"
#include "node/state/applier.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/runtime.hpp"
#include "node/state/snapshot_space.hpp"
#include "node/storage/holds.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/progress_watch.hpp"
#include "node/storage/restorer.hpp"
#include "node/storage/snapshot_digests.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

// A snapshot that another member sends. The store saves it like any other source, whose reads are served from the
// window. So it arrives no faster than it can be stored, and needs memory for one window.
struct SnapshotTransfer {
  SnapshotOffer offer;
  NodeId from;
  SnapshotWindow window;
  std::uint64_t offset = 0;             // of the next byte for the store
  std::size_t wanted_bytes = 0;         // the most that the store takes
  Completion<Bytes> waiting = nullptr;  // the store's pending read; empty while it writes the previous piece
  std::optional<Error> given_up = {};   // the store's next read gets this error
  Instant requested_at{};               // the last request
  std::uint64_t offset_at_request = 0;
  bool overtaken = false;  // the commit index has reached the snapshot during the transfer
  // Set while the gate gets the snapshot's data. The store is not told that the snapshot has ended until then.
  std::shared_ptr<SnapshotData> data = nullptr;
};

struct SnapshotReceiverNeeds {
  Runtime& node;
  SnapshotStore* store;
  MetadataStore& metadata;
  Messenger& messenger;
  LogClock& clock;
  Applier& applier;
  const SnapshotSpace& room;
  MachineState& state;
  SnapshotSet& snapshot_set;
  SnapshotDigests& digests;
  Restorer& restorer;
  SnapshotPruner& pruner;
  Snapshotter& snapshotter;
  MemberChanges& member_changes;
  Submitter& submitter;
  Holds& holds;
  const ProgressWatch& progress;
  LogRelief& relief;
  AppendGate* user_gate;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Fetches the snapshot that a leader offers (see SnapshotSender), and puts it in place of this node's log or state.
class SnapshotReceiver : private SnapshotReceiverNeeds {
 public:
  explicit SnapshotReceiver(const SnapshotReceiverNeeds& needs) : SnapshotReceiverNeeds(needs) {}

  void handle_offer(NodeId from, const SnapshotOffer& offer);
  void handle_part(NodeId from, const SnapshotPart& part);
  void run();
  [[nodiscard]] bool is_steady() const { return arriving_ == nullptr; }
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  // The transfer in progress; null if no snapshot is being received.
  [[nodiscard]] const SnapshotTransfer* transfer() const { return arriving_.get(); }
  // Whether a snapshot at this index must wait until the state machine has loaded an earlier one.
  [[nodiscard]] bool waits_for_restore(Index offered) const;
  // Call this when a snapshot that this node's machine has not made is durable here.
  void snapshot_arrived(const SnapshotInfo& info);

 private:
  void ask_for_snapshot();
  void receive_snapshot(NodeId from, const SnapshotOffer& offer, LogBase base);
  void snapshot_received(const SnapshotTransfer& transfer, const SnapshotInfo& saved);
  void receipt_failed(const SnapshotTransfer& transfer, const Error& why);
  void continue_transfer();
  void end_transfer(Error why);

  std::shared_ptr<SnapshotTransfer> arriving_;
  Instant next_question_{};  // the earliest time to ask the leader for an offer again
  Instant next_receipt_{};   // the earliest time to accept an offer after a failed transfer
};

}  // namespace keel
