#pragma once

#include <optional>
#include <vector>

#include "keel/port/log_store.hpp"
#include "keel/port/snapshot_store.hpp"
#include "keel/raft/raft.hpp"
#include "node/identity/peers.hpp"

// Starting with a damaged log. What cannot be replaced entry by entry is given up, with everything after it, until the
// leader has sent it again. Meanwhile the node does not lead, and votes for no candidate that lacks the same entries.
//
//   found at the start                                     what the node starts with
//   -----------------------------------------------------  ----------------------------------------------------------
//   damage that the store can correct                      the whole log
//   a damaged entry that a snapshot contains               the whole log
//   another damaged entry                                  the whole log (EntryRepair); the log before it, if the store
//                                                          cannot replace entries
//   the store has lost entries at its end                  the log before them
//   anything else, so that the log cannot be opened        an empty log after the newest snapshot or the first entry
//   the same, on a node that is a majority by itself       nothing: it does not start
//
// If it is not known how far the log reached, the node starts with a Doubt.
namespace keel {

// What is left of a node's log.
struct FoundLog {
  Recovered recovered;
  std::optional<Error> damage;          // why entries are missing that the node may have acknowledged
  std::optional<LogBase> new_base;      // the log must be replaced by an empty one after this position
  std::optional<Error> corrected = {};  // damage that the store has undone by itself
  bool is_shortened = false;            // the store has opened without its newest entries
  bool was_alone = false;               // the node was a majority by itself, so no peer can repair its log
};

// The position of the last entry that the store has.
[[nodiscard]] LogPosition end_of(const Recovered& log);

// The first entry changes nothing in a state machine, so a log after it needs no snapshot. Errors: `corrupt`.
Result<LogBase> base_after_genesis(const Notes& notes);

// Opens the log; if it is damaged, what is left of it. Errors: those of LogStore::open.
Result<FoundLog> open_log(LogStore& store);

// Decides what to start with. `snapshots` are all that the node has, oldest first. A log that cannot be opened gets a
// `new_base`, if one is left.
void give_up_damaged(FoundLog& found, const std::vector<SnapshotInfo>& snapshots, const Notes& notes);

// Adds what the notes know about the log and the node's promises. `applied`: the state machine's last entry.
void apply_recovery_state(FoundLog& found, const Notes& notes, NodeId self, Index applied);

// The damaged entries that copies from peers are to replace, which the log then keeps. Empty if there are too many.
[[nodiscard]] std::vector<Index> take_replaceable(FoundLog& found);

// The error for a node that cannot be repaired by its peers.
[[nodiscard]] Error unrecoverable_error(Error damage);

}  // namespace keel
