#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "node/identity/messenger.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/identity/peer_formats.hpp"
#include "node/state/applier.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/outbox.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/entry_repair.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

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
  void ask_for_entry(Index index);
  void give_up_entries(Index first, const Error& why);

  EntryRepair damaged_;
  std::optional<Index> unreadable_from_;
  std::size_t entries_served_ = 0;  // reads in progress for the repair of peers
  bool repairing_ = false;          // entries are missing or damaged; RepairEnded follows
};

}  // namespace keel
