#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "keel/base/error.hpp"
#include "keel/base/time.hpp"
#include "keel/raft/event.hpp"
#include "keel/raft/write.hpp"

namespace keel {

// The node's own events; those of the protocol are in keel/raft/event.hpp.
struct NodeStarted {
  Term term;
  Index last;
};
// When the log store opened, it removed an unfinished write from the end of the log. Normal after a power failure, but
// worth a line in a log: damage can look the same, and no other event reports it.
struct LogTailCut {
  TornTail tail;
};
// Something that this node had stored is damaged or lost. The node goes on, and replaces it.
struct RepairStarted {
  Error error;
  bool lacks_entries;  // some that the node may have acknowledged: until RepairEnded it does not lead
};
// The log is complete again, and every entry in it can be read as far as known.
struct RepairEnded {
  Index last;
};
// The node has stopped permanently, for this reason. To recover, fix the cause and start a new Node on the same data.
struct NodeFailed {
  Error error;
};
// The state machine returned an error or threw: no more commands are applied.
struct MachineFailed {
  Index index;  // of the first command of the batch that failed
  Error error;
};
// The log store is almost full. A leader refuses commands, and hands over leadership if another node has space; a
// follower drops the commands it is sent, but still votes. `full` is false once there is space again.
struct StorageFull {
  bool full;
  std::uint64_t free_bytes = 0;  // bytes that the log store can still take
};
// An entry of a kind that this build does not know, or a command that the cluster skips (NodeOptions::skip_entry). It
// stays in the log, but the state machine does not see it.
struct EntrySkipped {
  Index index;
  EntryKind kind;
  bool on_request = false;  // the cluster skips it
};
// This node ignores messages from that peer, because the peer belongs to another cluster or has lost votes and entries
// that it had acknowledged. Reported once each time the peer starts.
struct PeerRefused {
  NodeId peer;
  Error error;
};
// That peer ignores messages from this node, for one of the same reasons. If most voters do, this node fails.
struct RefusedByPeer {
  NodeId peer;
  Error error;
};
// A clock differs by more than ten seconds from the clocks of most voters. Reported by the leader. The log's time
// follows the majority.
struct ClockDiffers {
  NodeId node;               // whose clock; `nobody`: the log's own time, which stands still until the clocks catch up
  WallTime::duration ahead;  // 0: it agrees again
};
// Options that are allowed but have a cost that is easily missed. Reported at the start.
struct OptionsWarning {
  std::string what;
  bool machine_hung = false;  // reported at any time: the state machine has exceeded NodeOptions::max_machine_stall
};
// A snapshot of this node's state machine is durable.
struct SnapshotSaved {
  Index index;  // of the last entry that it contains
  std::uint64_t bytes = 0;
};
// The state machine was restored from a snapshot, at the start or because the leader's log no longer had what this node
// needed.
struct SnapshotRestored {
  Index index;
  std::uint64_t bytes = 0;
};
// A snapshot could not be taken, stored, received or read. The node goes on, and tries again later.
struct SnapshotFailed {
  Error error;
};
// An entry from the log or the leader, or an arriving snapshot that ends at `index`, refers to data that this node
// could not get (AppendGate). It tries again. Reported once for each entry or snapshot.
struct DataMissing {
  Index index;
  Error error;
};
// This node was removed from the cluster. It keeps running, but takes no part any more.
struct LeftCluster {
  Index index;  // of the configuration without it, or of a later entry if it was away when it was removed
};
struct NodeStopped {};
// A check has found that members have different states. Reported by every node, at each check until that is repaired.
struct StatesDiffer {
  Index index;    // of the check
  NodeId member;  // differs from a majority of the voters; `nobody`: no state has a majority
  bool
      // That member stops serving. False if only hashes of snapshots were compared, which may differ for equal states.
      stops;
};

// Everything that a node reports.
using NodeEvent =
    std::variant<RaftEvent, NodeStarted, LogTailCut, RepairStarted, RepairEnded, NodeFailed, MachineFailed, StorageFull,
                 EntrySkipped, PeerRefused, RefusedByPeer, ClockDiffers, OptionsWarning, SnapshotSaved,
                 SnapshotRestored, SnapshotFailed, LeftCluster, NodeStopped, DataMissing, StatesDiffer>;

// One event of a node, with its place in the order of events.
struct Event {
  std::uint64_t number = 0;  // 1, 2, 3, …: without gaps across all events of a run
  Instant at;
  NodeEvent what;
};

// One line: number, time, name, fields.
[[nodiscard]] std::string describe(const Event& event);
// The same without number and time.
[[nodiscard]] std::string describe_what(const NodeEvent& what);
// Whether the event should never occur in a healthy cluster: a failure, a full or stalled disk, or a message that no
// correct node sends. Tests fail when they see one that they did not provoke.
[[nodiscard]] bool is_error(const NodeEvent& what);

// Receives all events, in order. Called on the node's executor at the end of each turn. Exceptions it throws are caught
// and counted.
class Observer {
 public:
  virtual ~Observer() = default;
  // Which of the protocol's events to report to this observer; node events are always reported. Read each time the
  // observer is added.
  [[nodiscard]] virtual EventMask wants() const { return all_events; }
  virtual void on_event(const Event& event) = 0;
};

}  // namespace keel
