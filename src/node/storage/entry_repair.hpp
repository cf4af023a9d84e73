#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "keel/raft/raft.hpp"

// Replacing single damaged entries by a peer's copy. The log keeps all its other entries, which may be the last intact
// copies. Equal index and term mean equal entries (Log Matching), so any member's copy will do, and no leader is
// needed.
//
//   node 1   1 2 x 4 5 6      gets 3 from node 2 or 3
//   node 2   1 2 3 x 5 6      gets 4 from node 1 or 3
//   node 3   1 2 3 4 x 6      gets 5 from node 1 or 2
//
// An entry that was never committed may exist on no other node. So while such an entry may be among the damaged ones,
// the node does not campaign, and acknowledges nothing. If there is a leader and still no copy, the node gives up the
// entry and all later ones, and gets them like any follower that lags.
namespace keel {

// The damaged entries of one log, and how long their repair has taken. The lowest is repaired first.
class EntryRepair {
 public:
  static constexpr std::size_t max_entries = 4096;  // with more it is faster to get the rest of the log

  // Returns false if the entry cannot be repaired this way: too many entries are damaged, or a copy has already failed
  // to help.
  bool add(Index index, const Error& why);
  [[nodiscard]] bool empty() const { return damaged_.empty(); }
  [[nodiscard]] Index first() const { return damaged_.begin()->first; }
  [[nodiscard]] const Error& why() const { return damaged_.begin()->second.why; }
  // Whether a damaged entry may not be committed.
  [[nodiscard]] bool has_uncommitted(const Raft& raft) const;

  // Forgets the entries that have left the log, and returns whether there were any.
  bool forget_outside(const Log& log);
  // Whether to ask the peers now. Call this once a turn.
  [[nodiscard]] bool is_time_to_ask(const Raft& raft);
  // Whether to stop waiting for a copy: a leader has been known for long enough, or has said that it has none.
  [[nodiscard]] bool is_in_vain(const Raft& raft) const;
  [[nodiscard]] std::optional<Instant> next_deadline() const;

  // Whether a copy of this entry is needed now. If so, `replaced` must follow.
  [[nodiscard]] bool take_copy(Index index);
  void replaced(Index index, bool worked);
  // A peer has no copy of the first entry. `is_compacted`: it is in that peer's snapshot, and so it is committed.
  void peer_lacks(bool is_leader, bool is_compacted);
  void give_up_first();

 private:
  struct Damage {
    Error why;
    bool is_committed = false;
    bool needs_leader = false;  // no copy is available, or the store cannot use the copy
  };
  void begin_next();

  std::map<Index, Damage> damaged_;
  bool is_writing_ = false;
  Index last_replaced_;
  Instant next_question_{};
  std::optional<Instant> leader_since_;  // since when a leader is known; reset when the first damaged entry changes
};

}  // namespace keel
