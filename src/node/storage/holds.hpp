#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "node/identity/metadata_store.hpp"
#include "node/state/hold_table.hpp"
#include "node/state/runtime.hpp"

namespace keel {

struct HoldsNeeds {
  Runtime& node;
  MetadataStore& metadata;
  const Raft& raft = node.raft();
};

// Knows the named consumers. A caller asks for one change, and the leader appends the whole table that results. So a
// node that has missed entries needs only the latest one. The table is in the notes, because snapshots belong to the
// state machine.
class Holds : private HoldsNeeds {
 public:
  explicit Holds(const HoldsNeeds& needs) : HoldsNeeds(needs) {}

  [[nodiscard]] const HoldTable& table() const { return metadata.notes().holds; }
  // The first entry that some consumer needs.
  [[nodiscard]] std::optional<Index> first_needed() const;
  // Holds the log from `first` on, for consumers that are still in an earlier group, until that entry is lost. 0 ends the
  // hold. It is not stored.
  void inherit(Index first) { inherited_ = first; }
  // The entry with the latest table that this node has applied or proposed; 0: there has never been one.
  [[nodiscard]] Index latest_entry() const;

  // On a leader: the table after the changes in `request`. Errors: `no_leader`, `wrong_version`, `invalid`,
  // `too_large`.
  [[nodiscard]] Result<HoldTable> table_after(ByteView request) const;
  void proposed(LogPosition position, HoldTable table);

  // Call this for each applied entry of the kind `hold`.
  void applied(const Entry& entry);
  // The leader has sent the table of this committed entry with the offer of a snapshot.
  void take(Index entry, HoldTable table);
  // Writes the notes, once for all entries of a turn.
  void run();
  [[nodiscard]] bool is_steady() const { return !is_unwritten_; }
  // The entry with the latest table that this node has applied; 0: none.
  [[nodiscard]] Index applied_entry() const { return metadata.notes().holds_at; }
  // Runs `then` when the table of this entry, or a later one, is durable; at once if it is.
  void when_durable(Index entry, Task then);

 private:
  [[nodiscard]] bool has_proposed() const { return proposed_at_.index != Index() && proposed_at_.term == raft.term(); }
  void note(Index entry, HoldTable table);

  LogPosition proposed_at_;
  HoldTable proposed_;
  Index inherited_;
  bool is_unwritten_ = false;
  Index durable_at_ = metadata.notes().holds_at;
  std::vector<std::pair<Index, Task>> waiting_;  // one for each read of a snapshot that is being saved
};

}  // namespace keel
