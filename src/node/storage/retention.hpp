#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/holds.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/receivers.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

struct RetentionNeeds {
  Runtime& node;
  const LogStore& log;
  const LogSpace& space;
  const Holds& holds;
  const Applier& applier;
  const MachineStack& stack;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Who holds the log. A node keeps the entries from which it can get its own state back: those after the older of its
// two snapshots, or after the last flush but one of a machine on disk. A full node checks its newest snapshot, and
// keeps only what follows that. All before those entries is `recoverable`, and stays only for these holders:
//
//   holder               keeps at most                  until
//   -------------------  -----------------------------  ------------------------------------------------------------
//   a named consumer     `max_held_log_bytes` (1 GiB)   it advances, or is removed
//   a machine on disk    1/32 of that                   it has applied another batch
//   a peer that has got  all that it lacks; as much as  it has caught up, has stored nothing for 5 to 30 election
//   a snapshot           a consumer if it falls behind  timeouts, or this node stops leading: see Receivers
//   the program          twice what is due for a        it takes snapshots of its own: see SnapshotSet::Purpose
//                        snapshot
//   an older snapshot    all after its index            no peer has read it for 4 election timeouts, no caller for 30 s
//
// All holds end under Pressure::high: when the log store is half full, or a host's disk is filling up. For a group in
// memory, the host's pressure counts only once it is critical. The snapshot of a machine on disk yields only if the log
// also exceeds `min_free_bytes` and twice the snapshot. With any other machine, the next snapshot cuts a caller's 30 s
// to the 4 timeouts. NodeStatus::log_holder names the holder. A stuck machine makes nothing recoverable: see LogRelief.
//
// The machine is a holder because a snapshot may end in entries that the machine does not see. The log must still
// continue the machine's state then, or the next start would have to replace that. An older snapshot needs no pin,
// because `recoverable` never passes a stored snapshot.
enum class LogHolder : std::uint8_t { none, consumer, machine, receiver, program };
struct LogPin {
  LogHolder holder = LogHolder::none;
  std::optional<Index> first = {};  // the first entry that the holder needs
  Index earliest_base = {};         // that its bound in bytes allows
};
struct CompactionPoint {
  Index base;
  LogHolder holder = LogHolder::none;  // who keeps `base` before `recoverable`
  bool operator==(const CompactionPoint&) const = default;
};
[[nodiscard]] CompactionPoint compaction_point(Index recoverable, std::span<const LogPin> pins, Pressure pressure);

// The only part of a node that compacts the log.
//
// A held log can begin between two snapshots. So this class keeps what Raft forgets about applied entries: their
// configurations, and at marks between them the bytes and the time.
class Retention : private RetentionNeeds {
 public:
  // The node applies no entry up to `covered`, which its own state has. `time`: at the log's base.
  Retention(const RetentionNeeds& needs, Index covered, WallTime time);

  // Call this for each applied entry, before Raft hears of it.
  void applied(const Entry& entry);
  // An estimate of the applied entries that the log has.
  [[nodiscard]] std::uint64_t applied_bytes() const { return last_.bytes - marks_.front().bytes; }
  [[nodiscard]] bool has_ever_held() const { return holds.latest_entry() != Index(); }
  // Whether a named consumer needs the entry.
  [[nodiscard]] bool is_needed(Index entry) const { return holds.first_needed().value_or(entry.next()) <= entry; }

  // `peer` reads a piece of the snapshot at this index.
  void note_receiver(NodeId peer, Index snapshot) { receivers_.note_piece(peer, snapshot, facts_for_receivers()); }
  [[nodiscard]] bool has_receiver_behind() const { return receivers_.is_any_behind(facts_for_receivers()); }

  // The node needs no entry up to `recoverable` to get its state back. Compacts those that nobody holds, and returns
  // whether that was all of them. If not, call this again in later turns. What is kept for the program needs no further
  // call: those are the entries from `kept.first` on, unless they exceed `kept.max_bytes`.
  struct ForProgram {
    std::optional<Index> first;
    std::uint64_t max_bytes;
  };
  bool compact(const LogBase& recoverable, const ForProgram& kept = {});
  // Compacts whoever holds the entries: they cannot be read or applied, or the disk is full.
  void give_up(const LogBase& base) { raft.compact(base); }
  [[nodiscard]] bool keeps_for_others() const { return space.pressure() == Pressure::low; }
  // Who has kept the log's first entry from the last compaction; empty if nobody has.
  [[nodiscard]] std::string holder() const;
  void check_invariants() const;

 private:
  struct Mark {
    Index index;
    std::uint64_t bytes = 0;  // the running total of entry sizes up to `index`; only differences matter
    WallTime time;
  };

  [[gnu::cold]] void keep_configuration(const Entry& entry);
  [[gnu::cold]] void add_mark(const Entry& entry);
  void begin_at(Index index, WallTime time);
  [[gnu::cold]] void skip_to(Index index);
  void forget_compacted();
  [[nodiscard]] LogPin pin_of_machine(Index recoverable) const;
  [[nodiscard]] Index earliest_base_within(Index last, std::uint64_t max_bytes) const;
  [[nodiscard]] LogPin pin(LogHolder holder, std::optional<Index> first, Index recoverable,
                           std::uint64_t max_bytes) const;
  [[nodiscard]] Receivers::Facts facts_for_receivers() const;
  [[nodiscard]] CompactionPoint find_point(Index recoverable, const ForProgram& kept);

  Configurations configurations_;  // from the first mark to `last_`
  std::vector<Mark> marks_;        // never empty
  Mark last_;                      // the last applied entry; without a time
  Receivers receivers_;
  CompactionPoint point_{};  // of the last compaction
};

}  // namespace keel
