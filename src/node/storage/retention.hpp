#pragma once

#include <cstdint>
#include <vector>

#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/holds.hpp"
#include "node/storage/receivers.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

struct RetentionNeeds {
  Runtime& node;
  const LogStore& log;
  const Holds& holds;
  const Applier& applier;
  const MachineStack& stack;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Whether the log takes more space than is left for it.
[[nodiscard]] bool is_half_full(const LogStats& log);

// Decides how much of the log stays although a snapshot, or a machine on disk, could replace it:
//
//   who holds the log                  from                  at most the last
//   ---------------------------------  --------------------  ------------------------------------------------
//   a named consumer                   the entry it needs    `max_held_log_bytes`
//   a machine on disk                  its last batch        a small part of that
//   a peer that has got a snapshot     the entry it lacks    see Receivers; as a consumer on a half-full disk
//
// Nobody holds it when space is short. The machine does because a snapshot may end in entries that the machine does not
// see. The log must still continue the machine's state then, or the next start would have to replace that.
//
// The log can then begin between two snapshots. So this class keeps what Raft forgets about applied entries: their
// configurations, and at marks between them the bytes and the time.
class Retention : private RetentionNeeds {
 public:
  // The node applies no entry up to `covered`, which its own state has. `time`: at the log's base.
  Retention(const RetentionNeeds& needs, Index covered, WallTime time);

  // Call this for each applied entry, before Raft hears of it.
  void applied(const Entry& entry);
  [[nodiscard]] bool has_ever_held() const { return holds.latest_entry() != Index(); }
  // Whether a named consumer needs the entry.
  [[nodiscard]] bool is_needed(Index entry) const { return holds.first_needed().value_or(entry.next()) <= entry; }

  // `peer` reads a piece of the snapshot at this index.
  void note_receiver(NodeId peer, Index snapshot) { receivers_.note_piece(peer, snapshot, facts_for_receivers()); }
  [[nodiscard]] bool has_receiver_behind() const { return receivers_.is_any_behind(facts_for_receivers()); }

  // The node needs no entry up to `recoverable` to get its state back. Compacts those that nobody holds, and returns
  // whether that was all of them. If not, call this again in later turns.
  bool compact(const LogBase& recoverable, bool is_short_of_space);

 private:
  // A request to keep the entries from `first` on, but only the last `max_bytes` of them.
  struct Need {
    std::optional<Index> first;
    std::uint64_t max_bytes = 0;
  };
  struct Mark {
    Index index;
    std::uint64_t bytes = 0;  // the running total of entry sizes up to `index`; only differences matter
    WallTime time;
  };

  [[gnu::cold]] void keep_configuration(const Entry& entry);
  [[gnu::cold]] void add_mark(const Entry& entry);
  void begin_at(Index index, WallTime time);
  void forget_compacted();
  [[nodiscard]] Need need_of_machine() const;
  [[nodiscard]] Index earliest_base_within(Index last, std::uint64_t max_bytes) const;
  [[nodiscard]] Index base_for(const Need& need, Index wanted) const;
  [[nodiscard]] Receivers::Facts facts_for_receivers() const;
  [[nodiscard]] Index last_unheld(Index wanted);

  Configurations configurations_;  // from the first mark to `last_`
  std::vector<Mark> marks_;        // never empty
  Mark last_;                      // the last applied entry; without a time
  Receivers receivers_;
};

}  // namespace keel
