// What a step gives to a node, and what comes of it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "keel/raft/raft.hpp"

namespace keel::check {

// The kinds of steps.
enum class Kind : std::uint8_t {
  deliver,
  deliver_late,  // a vote request that arrives when the node has heard no leader for an election timeout
  lose,          // a message is lost; no node changes
  persist,       // the node's oldest write becomes durable
  election,      // this timer expires, like the next four
  heartbeat,
  check_quorum,
  stall,
  transfer_ends,
  step_down,
  unreachable,  // peer `operand` is reported unreachable
  read,         // read number `operand` is requested
  propose,      // command number `operand` is proposed
  transfer,     // leadership transfer to node `operand` is requested
  crash,        // power cut and restart; `operand` is a packed Cut
  late_notice,  // the notice for the write before the last durable one comes again
  lost_tail,    // power cut and restart; the last durable entry is lost
  lost_entry,   // the last durable entry, which is not applied yet, cannot be read any more
  compact,      // a snapshot of everything applied is durable, and replaces these entries of the log
  install,      // a snapshot from another node is durable here; `operand` is its number
  change,       // a change of the members begins; `operand` is the packed changes
};

struct Input {
  Kind kind = Kind::deliver;
  unsigned operand = 0;
  const Message* message = nullptr;  // the message delivered, if any
};

// Where a power cut interrupts the pending writes: `writes` of them are complete on disk, and `parts` parts of the next
// (see Disk::write_torn).
struct Cut {
  unsigned writes = 0;
  unsigned parts = 0;
  [[nodiscard]] unsigned packed() const { return writes << 8 | parts; }
  static Cut of(unsigned packed) { return {packed >> 8, packed & 0xff}; }
};

// Changes of members, as an operand: two bits per node.
[[nodiscard]] std::vector<MemberChange> unpacked_changes(unsigned changes);
// All changes that this leader accepts now. None change addresses, and none make witnesses.
[[nodiscard]] std::vector<unsigned> possible_changes(const Raft& leader, unsigned nodes);

// The result of a step.
struct Turn {
  std::vector<Message> left;          // messages sent
  unsigned fetches = 0;               // log reads from disk, answered within the step
  std::vector<ReadReady> reads;       // reads answered, or lost in a crash
  std::vector<NodeId> lagging;        // peers that this node was asked to send a snapshot
  std::optional<std::string> broken;  // the broken rule, as a sentence
};

}  // namespace keel::check
