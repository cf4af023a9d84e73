#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "keel/raft/raft.hpp"
#include "node/identity/messenger.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/identity/peer_formats.hpp"
#include "node/state/applier.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/outbox.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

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
// entry and all later ones, and gets them like any follower that lags. A leader does that only once a peer that can lead
// has all committed entries.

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
  [[nodiscard]] bool should_give_up_on_copy(const Raft& raft) const;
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

struct LogRepairNeeds {
  Runtime& node;
  LogStore& log;
  MetadataStore& metadata;
  Outbox& outbox;
  Messenger& messenger;
  const PeerFormats& formats;
  LogClock& clock;
  Applier& applier;
  const MachineState& state;
  const SnapshotSet& snapshot_set;
  DataGate& gate;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Gets back what this node's log has lost, entry by entry (EntryRepair) or from the leader, and helps peers to do the
// same.
class LogRepair : private LogRepairNeeds {
 public:
  explicit LogRepair(const LogRepairNeeds& needs) : LogRepairNeeds(needs) {}

  // Call this before the first turn. `damaged`: the entries that a peer's copy is to replace.
  void start(const std::vector<Index>& damaged, const std::optional<Error>& damage);
  void run();
  [[nodiscard]] bool is_steady() const { return damaged_.empty() && !repairing_ && !unreadable_from_; }
  [[nodiscard]] std::optional<Instant> next_deadline() const { return damaged_.next_deadline(); }

  void begin(const std::optional<Error>& damage);
  void entries_lost(const EntriesLost& event);
  // The applier cannot read this committed entry.
  void committed_entry_unreadable(Index first, Error error);
  void entry_unreadable(Index index, const Error& why);
  // An applied entry that cannot be read. A lagging peer may need it.
  [[nodiscard]] std::optional<Index> unreadable_from() const { return unreadable_from_; }
  [[nodiscard]] bool seeks_copies() const { return !damaged_.empty(); }
  // The entry can be read again, or is not needed any more.
  void forget_unreadable(Index index);
  // While an entry that may not be committed is damaged, the node acknowledges nothing.
  [[nodiscard]] bool refuses_appends() const { return damaged_.has_uncommitted(raft); }

  // Both handlers return whether the message belongs to the repair of an entry.
  bool handle_request(NodeId from, const DataRequest& request);
  bool handle_part(NodeId from, const DataPart& part);

 private:
  bool repair_entry(Index index, const Error& why);
  void replace_entries();
  [[nodiscard]] bool may_have_last_copies() const;
  void ask_for_entry(Index index);
  void give_up_entries(Index first, const Error& why);

  EntryRepair damaged_;
  std::optional<Index> unreadable_from_;
  std::size_t entries_served_ = 0;  // reads in progress for the repair of peers
  bool repairing_ = false;          // entries are missing or damaged; RepairEnded follows
};

}  // namespace keel
