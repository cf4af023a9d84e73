#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"
#include "keel/raft/message.hpp"

namespace keel {

// A command that a node forwards to the leader for one of its callers. It is appended at most once: Keel never resends
// it, the leader drops duplicates, and it is appended only in the expected term.
struct ForwardRequest {
  std::uint64_t tag = 0;  // chosen by the sender; returned in the reply and in the entry's envelope
  std::uint64_t session = 0;
  std::uint64_t sequence = 0;
  Term expected_term;  // 0: any
  Payload command;
  EntryKind kind = EntryKind::command;
  bool operator==(const ForwardRequest&) const = default;
};

// Where the command was appended, or why it was not. The command's result comes from the sender's own state machine,
// when it applies the entry with this tag.
struct ForwardReply {
  std::uint64_t tag = 0;
  LogPosition position;  // index 0: refused, see `refusal`
  ErrorCode refusal = ErrorCode::no_leader;
  NodeId leader{};  // the current leader, if `refusal` is `not_leader`
  bool operator==(const ForwardReply&) const = default;
};

// Asks the leader to change the members, or to hand over its leadership, for one of the sender's callers. Repeated
// until there is a reply. The leader carries it out at most once, and only in `term`.
struct ChangeRequest {
  std::uint64_t tag = 0;  // chosen by the sender; returned in the reply
  Term term = {};         // in which the sender knew the receiver as the leader
  Index expected = {};    // ChangeOptions::expected; 0: any
  Duration timeout{};     // ChangeOptions::timeout
  NodeId successor{};     // the next leader if there are no `changes`; `nobody`: the leader chooses
  Payload changes = {};   // of the members, encoded; empty: a transfer of the leadership
  bool operator==(const ChangeRequest&) const = default;
};
// A transfer that succeeds has no reply: the new leader's first message shows it.
struct ChangeReply {
  std::uint64_t tag = 0;
  Index members = {};  // the entry that contains the new members; 0: refused, see `refusal`
  ErrorCode refusal = ErrorCode::no_leader;
  NodeId leader{};   // the current leader, if `refusal` is `not_leader`
  Payload why = {};  // the refusal in words
  bool operator==(const ChangeReply&) const = default;
};

// Identifies one start of a node: a counter that rises with each start, and a random number, because a log restored
// from an older copy repeats the counter.
struct Run {
  std::uint32_t count = 0;
  std::uint32_t drawn = 0;
  bool operator==(const Run&) const = default;
};

// Tells a peer who the sender is and how it knows the receiver; all of that is in `Sender`. Sent when a node starts,
// and to a peer that sends messages without being known or that is refused.
struct Introduction {
  // Asks for an introduction in return, and is repeated until one arrives. An answer never asks for one.
  bool wants_answer = false;
  // In an answer: the start of the sender that the receiver remembered when it asked (its Sender::peer_run). The sender
  // confirms that its log store has this start in its history. A copy made before that start cannot.
  Run confirmed = {};
  bool operator==(const Introduction&) const = default;
};

// Identifies the state in a snapshot.
struct SnapshotId {
  LogPosition position;        // of the last entry that it contains
  std::uint64_t checksum = 0;  // of the state
  bool operator==(const SnapshotId&) const = default;
};

// A leader offers its newest snapshot to a peer that needs entries which the leader has dropped. Repeated with each
// heartbeat until the peer's log has them. The peer then asks for the state, piece by piece, at its own speed.
struct SnapshotOffer {
  SnapshotId id;
  std::uint64_t bytes = 0;  // of the state
  WallTime time{};          // the log's time at `id.position`
  std::uint32_t genesis_bytes = 0;
  Payload members;  // the encoded genesis, then the encoded configuration at `id.position`
  bool operator==(const SnapshotOffer&) const = default;
};
// Asks the leader for the next piece of the state, from `offset` on. If `max_bytes` is 0, it asks for an offer: the
// sender has lost its state, and needs that at `id.position` or later.
struct SnapshotRequest {
  SnapshotId id;
  std::uint64_t offset = 0;
  std::uint32_t max_bytes = 0;
  bool operator==(const SnapshotRequest&) const = default;
};
// The answer. `gone`: the sender no longer has this snapshot, or cannot read it.
struct SnapshotPart {
  SnapshotId id;
  std::uint64_t offset = 0;
  bool gone = false;
  Payload bytes;
  bool operator==(const SnapshotPart&) const = default;
};

// Asks a member's gate for data that is kept outside the log (AppendGate::read).
struct DataRequest {
  std::uint64_t tag = 0;  // chosen by the sender; returned in the answer
  std::uint64_t offset = 0;
  std::uint32_t max_bytes = 0;
  Payload name;
  bool operator==(const DataRequest&) const = default;
};
// The answer.
struct DataPart {
  std::uint64_t tag = 0;
  std::uint64_t size = 0;  // of the whole data
  bool gone = false;       // the sender does not have it, or cannot read it
  Payload bytes;
  bool operator==(const DataPart&) const = default;
};

// What a member tells the others about its state machine, from format level 2 on: see "Checks and versions" in
// docs/internals/architecture.md. Sent when it changes, and repeated to a member until that has confirmed it.
struct MachineReport {
  // A StateDigest, and the entry after which the sender's state had it. Index 0: there is none.
  struct Digest {
    Index index = {};
    std::uint32_t method = 0;  // see `hash_of_snapshot` and `no_digest`
    std::uint64_t value = 0;
    bool operator==(const Digest&) const = default;
  };
  static constexpr std::uint32_t no_digest = 0;                   // the sender has passed the entry, but cannot tell
  static constexpr std::uint32_t hash_of_snapshot = 0xffff'ffff;  // equal states may give different values

  // The contents. An index is 0 where there is nothing to tell.
  struct Facts {
    std::uint32_t version = 1;     // StateMachine::machine_version
    bool is_applying = true;       // false: the sender will reach no further check for now
    Digest check = {};             // at the latest check that the sender has digested
    Digest snapshot = {};          // of its newest snapshot
    Index restored_at = {};        // it has passed this entry without looking for checks
    Index wants_check_after = {};  // asks the leader for a check after this entry
    Index differs_at = {};         // the check that has taken the sender out of service
    Index held_at = {};            // it waits before this entry, which it is to skip
    std::uint64_t schema = 0;      // the hash of a typed machine's schema, from format level 4 on
    bool operator==(const Facts&) const = default;
  };

  std::uint64_t number = 0;     // rises with each change of the facts, within one start of the sender
  std::uint64_t confirmed = 0;  // the last number that the sender has of the receiver
  bool wants_answer = false;    // the receiver has not confirmed `number`
  Facts facts = {};
  bool operator==(const MachineReport&) const = default;
};

// Identifies the sender of a message, and the receiver as the sender knows it. Part of every message, so that the
// receiving node can check it whatever transport delivered it: see "Identity" in docs/reference/guarantees.md.
struct Sender {
  ClusterId cluster;
  Incarnation incarnation;
  Run run;
  Incarnation peer;                 // the receiver's, as the sender remembers it; 0: they never exchanged messages
  Run peer_run;                     // the receiver's last run known to the sender
  Index added = {};                 // the sender's Member::added, as its own log has it
  std::uint16_t newest_format = 0;  // that the sender can read
  // The random number in the cluster's first committed entry after the genesis; 0 if the sender does not know it yet.
  // It tells apart clusters that began with the same genesis.
  std::uint64_t founding = 0;
  bool operator==(const Sender&) const = default;
};

// A message from one node to another about one group: Raft's own, or one of the node layer.
struct PeerMessage {
  GroupId group;
  NodeId from;
  NodeId to;
  std::variant<Message, ForwardRequest, ForwardReply, Introduction, SnapshotOffer, SnapshotRequest, SnapshotPart,
               ChangeRequest, ChangeReply, DataRequest, DataPart, MachineReport>
      body;
  Sender sender = {};  // filled in by the node
  bool operator==(const PeerMessage&) const = default;
};

}  // namespace keel
