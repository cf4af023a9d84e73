#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/state/runtime.hpp"
#include "node/state/small_map.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/retention.hpp"
#include "runtime/port/function_source.hpp"

namespace keel {

using Bytes = std::vector<std::byte>;

struct SnapshotSetNeeds {
  Runtime& node;
  SnapshotStore* store;
  const MachineState& state;
  Retention& retention;
  Holds& holds;
  const MachineStack& stack;
  Raft& raft = node.raft();
};

// The snapshots in this node's store: which ones can be read, which are in use, and when one may be removed.
class SnapshotSet : private SnapshotSetNeeds {
 public:
  // Called when the store cannot remove a snapshot. Returns whether the callback has reported the error.
  using RemovalFailed = std::function<bool(Index index, const Error& why)>;
  SnapshotSet(const SnapshotSetNeeds& needs, std::vector<SnapshotInfo> found, RemovalFailed removal_failed);

  // Whether there is a store, and a state machine that is not known to have no snapshots.
  [[nodiscard]] bool is_supported() const { return store != nullptr && !is_unsupported_; }
  void set_unsupported() { is_unsupported_ = true; }

  // Whether snapshots are taken only when somebody needs one: see LogTrimmer.
  [[nodiscard]] bool is_on_demand() const { return is_on_demand_; }
  void set_on_demand() { is_on_demand_ = true; }

  // Oldest first.
  [[nodiscard]] const std::vector<SnapshotInfo>& stored() const { return stored_; }
  // The index of the newest snapshot; 0: there is none.
  [[nodiscard]] Index newest() const { return stored_.empty() ? Index() : stored_.back().base.position.index; }
  [[nodiscard]] const SnapshotInfo* at(Index index) const;  // null if there is none
  [[nodiscard]] bool has(Index index) const { return at(index) != nullptr; }
  [[nodiscard]] const SnapshotInfo* find(LogPosition position) const;
  // The newest readable snapshot. If none is readable, the newest is worth another try. Requires a snapshot at
  // `first_useful` or later.
  [[nodiscard]] const SnapshotInfo& best_to_send(Index first_useful = {}) const;

  // A snapshot is unreadable after a read or a restore has failed, and unloadable after a restore has.
  [[nodiscard]] bool has_readable() const { return stored_.size() > unreadable_.size(); }
  [[nodiscard]] bool is_unreadable(Index index) const { return unreadable_.contains(index); }
  [[nodiscard]] const SmallSet<Index>& unloadable() const { return unloadable_; }
  void mark_unloadable(Index index);
  void mark_readable(Index index) { unreadable_.erase(index); }

  // The store saves one snapshot at a time. The caller adds the result if it is of use. A restored member's copy of its
  // own snapshot counts as one from a peer.
  enum class Origin : std::uint8_t { machine, peer };
  void save(Origin origin, LogBase base, FunctionSource::Read source, Completion<SnapshotInfo> done);
  // The snapshots that Keel takes for its own sake must not cost a program the entries that it reads back.
  enum class Purpose : std::uint8_t {
    routine,  // for the policy, for space or for a repair: compacts up to where the policy began to count
    caller,   // compacts up to the last routine or caller's snapshot
    release,  // at a close, or for a new release: compacts nothing, and the policy counts on
  };
  void add(const SnapshotInfo& info, Purpose purpose = Purpose::routine);
  // Half of the entries that were kept for the program before the start, until the next routine snapshot. They count for
  // a user's policy, which would otherwise never be due in a program that restarts often.
  [[nodiscard]] std::uint64_t inherited_bytes() const { return inherited_bytes_; }
  // Whether the node takes snapshots for releases without an option that asks for them.
  [[nodiscard]] bool saves_for_releases() const { return stack.records_results && stack.is_in_memory; }
  void note_received(Index index) { received_ = index; }
  // Whether a stored snapshot may have a state that differs from the majority's. One from the leader has not.
  [[nodiscard]] bool may_differ() const { return state.differs() && (stored_.size() != 1 || newest() != received_); }
  [[nodiscard]] bool is_saving() const { return saving_ == Origin::machine; }
  [[nodiscard]] bool is_receiving() const { return saving_ == Origin::peer; }

  // `done` is not called once the node has stopped.
  void read(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<Bytes> done);
  // For Node::read_snapshot.
  void read_for_caller(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<Bytes> done);
  // A peer reads this snapshot, so it stays for a while.
  void mark_served(Index index, NodeId peer);
  // A caller is about to read this snapshot, which must be stored, so it stays for a while too.
  void keep_for_reader(Index index) { served_[index] = node.now(); }
  // When a peer or a caller has last read this snapshot; Instant::min() if none has.
  [[nodiscard]] Instant last_read_of(Index index) const;
  // A caller has been given this snapshot, and will ask for its pieces.
  void mark_awaited(Index index);
  // Until when such a caller may take to ask for the next piece; Instant::min() if all have read the end.
  [[nodiscard]] Instant awaited_until(Index index) const;
  // The newest snapshot that a peer has read; 0: none.
  [[nodiscard]] Index newest_sent() const { return newest_sent_; }
  void end_all(const Error& why);

  // NodeStatus::log_holder.
  [[nodiscard]] std::string log_holder() const;
  void drop(Index index);
  void drop_old();
  // Gives up the entries and snapshots that were kept for others and are no longer needed: see Retention.
  void compact_held();
  [[nodiscard]] bool is_needed(Index entry) const { return retention.is_needed(entry); }
  void compact_to(const LogBase& base);
  // Returns whether the entry has left the log.
  bool compact_past(Index entry);
  void remove_obsolete(Index up_to);
  // Frees the place of a snapshot that was given up: a store has one snapshot per index.
  void make_way_for(Index index);
  void remove_from_store(Index index);
  [[nodiscard]] bool is_being_removed(Index index) const { return dropping_.contains(index); }
  // Whether nothing is being saved, and no compaction or removal waits for entries to be applied.
  [[nodiscard]] bool is_steady() const;
  void retry_removal();
  [[nodiscard]] std::optional<Instant> next_removal() const;
  void check_invariants() const;

 private:
  struct Awaited {
    Instant since;
    std::size_t callers = 0;  // who have not read the end
  };

  void compact_unheld();
  [[nodiscard]] bool has_users_policy() const;
  [[nodiscard]] std::uint64_t most_kept_for_program() const;
  void piece_was_read(Index index, bool is_last);
  void read_failed(Index index, const Error& why);
  [[nodiscard]] bool is_in_use(Index index) const;
  [[nodiscard]] std::optional<Instant> end_of_extra() const;

  RemovalFailed removal_failed_;
  std::vector<SnapshotInfo> stored_;
  SmallMap<Index, Instant> served_;  // when each snapshot was last read, by a peer or a caller
  SmallMap<Index, Awaited> awaited_;
  // Snapshots do not record their purpose, so those from before the start may all be for releases.
  const Index found_at_start_ = newest();
  Index asked_for_ = saves_for_releases() ? Index() : found_at_start_;  // the last routine or caller's snapshot
  std::optional<Index> kept_from_ = saves_for_releases() ? std::optional(Index(1)) : std::nullopt;  // for the program
  std::uint64_t inherited_bytes_ = 0;
  std::optional<std::uint64_t> kept_bytes_;  // of those, after that routine snapshot
  Index newest_sent_;
  Index received_;                                     // the last snapshot that has come from a leader since the start
  bool has_held_entries_ = retention.has_ever_held();  // the log may begin before the oldest snapshot
  SmallSet<Index> unreadable_;
  SmallSet<Index> unloadable_;
  SmallSet<Index> obsolete_;           // given up, and kept in the store until the state machine has their state
  SmallMap<Index, Instant> dropping_;  // being removed from the store: when to try again; max() during a try
  std::optional<Origin> saving_;
  std::map<std::uint64_t, Completion<Bytes>> readers_;  // the pending calls of `read_for_caller`, by number
  std::uint64_t last_reader_ = 0;
  bool has_extra_ = false;  // `drop_old` has left a snapshot because it was in use
  bool is_unsupported_ = false;
  bool is_on_demand_ = false;
};

}  // namespace keel
