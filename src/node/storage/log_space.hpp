#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "node/state/runtime.hpp"
#include "node/state/shared_parts.hpp"
#include "node/state/snapshot_space.hpp"

namespace keel {

struct LogSpaceNeeds {
  Runtime& node;
  LogStore& log;
  const StateMachine& machine;
  SnapshotSpace& room;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Holds a node's entries against the floors in disk_space.hpp, on a leader and on a follower. A node with its own log
// store has its ledger here, and the groups of a host ask the host's.
class LogSpace : private LogSpaceNeeds {
 public:
  explicit LogSpace(const LogSpaceNeeds& needs) : LogSpaceNeeds(needs) {}

  // LogStats::free_bytes, less what this turn has accepted.
  [[nodiscard]] std::uint64_t free_bytes();
  [[nodiscard]] std::uint64_t floor(SpaceUse use) const {
    return floor_of(use, ReplicaDisk{options.min_free_bytes, options.raft.max_entry_bytes});
  }
  [[nodiscard]] bool fits(SpaceUse use, std::uint64_t bytes = 0) { return shortage(use, bytes) == Shortage::none; }
  // Whether commands would fit if no space were kept for a snapshot.
  [[nodiscard]] bool has_reserve() {
    return is_shared() ? fits(SpaceUse::command) : free_bytes() >= floor(SpaceUse::command);
  }
  [[nodiscard]] Pressure pressure() const;
  // NodeStatus::space.
  [[nodiscard]] std::vector<SpaceRow> rows(const LogStats& stats) const;
  [[nodiscard]] bool is_shared() const { return shared_ != nullptr; }
  void end_turn();

  // Why a leader must not append this command.
  [[nodiscard]] std::optional<Error> check_command(EntryKind kind, ByteView command);
  [[nodiscard]] bool takes_ordinary_command(std::size_t bytes) {
    return !room.is_unsaved_too_long() && has_room_for(bytes);
  }
  // Whether a command that `check_command` has just accepted frees space. The state machine is not asked a second time,
  // because one on a busy thread says yes only once.
  [[nodiscard]] bool is_admitted_deletion(EntryKind kind, ByteView command) {
    return !takes_ordinary_command(command.size()) || use_of(kind, command) == SpaceUse::deletion;
  }
  // Why a leader must not append a configuration with this access list.
  [[nodiscard]] std::optional<Error> check_configuration(const AccessList& access) const;
  void appended(std::uint64_t bytes);
  // Whether Raft gets this message. An append request that does not fit is stripped of its entries.
  bool admits(Message& message);

  // Whether the log store is full, as last reported by StorageFull.
  [[nodiscard]] bool is_full() const { return disk_full_; }
  // Whether the state machine has failed to save, and the log has nearly or fully reached its bound since.
  [[nodiscard]] bool is_unsaved_nearly_too_long() const;
  [[nodiscard]] bool is_unsaved_too_long() const { return room.is_unsaved_too_long(); }
  // Whether the last append request with commands did not fit.
  [[nodiscard]] bool drops_entries() const;
  bool has_space_to_lead();
  void check_free_bytes();

 private:
  struct Demand {
    SpaceUse use;
    std::uint64_t bytes;
  };

  // A leader's ways to free space may take what is kept for a snapshot.
  [[nodiscard]] std::uint64_t usable_by(SpaceUse use, std::uint64_t free) const {
    return use >= SpaceUse::split && use <= SpaceUse::deletion ? free : room.allowed(free);
  }
  [[nodiscard]] Shortage shortage(SpaceUse use, std::uint64_t bytes) {
    if (shared_ != nullptr) return shared_->shortage(use, bytes);
    const std::uint64_t free = free_bytes();
    if (fits_above(usable_by(use, free), floor(use), bytes)) return Shortage::none;
    return fits_above(free, floor(use), bytes) ? Shortage::snapshot : Shortage::log_store;
  }
  [[nodiscard]] bool has_room_for(std::size_t command_bytes) {
    return fits(SpaceUse::command, command_bytes) &&
           (!is_shared() || shared_->majority_stores(SpaceUse::command, command_bytes));
  }
  [[nodiscard, gnu::cold]] std::optional<Error> check_reserves(EntryKind kind, ByteView command);
  [[nodiscard]] bool has_left(std::uint64_t bytes) const;
  [[nodiscard]] std::uint64_t bytes_beyond_reserve(const AppendRequest& append) const;
  [[nodiscard]] bool has_space_for_dropped() { return !dropped_ || fits(dropped_->use, dropped_->bytes); }
  bool refuse_entries(AppendRequest& append);
  bool has_deletion(const AppendRequest& append);
  SpaceUse use_of(EntryKind kind, ByteView command);
  void set_full(bool now_full);

  // Other stores are not cast, because a program's own store may have been compiled with -fno-rtti.
  SharedSpace* const shared_ = policy_of(options).owns_disk ? nullptr : dynamic_cast<SharedSpace*>(&log);
  std::optional<std::uint64_t> free_bytes_left_;  // in this turn
  std::optional<Demand> dropped_;            // the last dropped append request; no request is answered before it fits
  std::pair<Term, LogPosition> refused_at_;  // this node's term and last entry when it dropped a request
  bool disk_full_ = false;
};

}  // namespace keel
