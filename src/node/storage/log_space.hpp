#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "node/state/runtime.hpp"
#include "node/state/snapshot_space.hpp"
#include "node/storage/shared_space.hpp"

namespace keel {

struct LogSpaceNeeds {
  Runtime& node;
  LogStore& log;
  const StateMachine& machine;
  SnapshotSpace& room;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Decides which commands still fit into the log, on a leader and on a follower.
class LogSpace : private LogSpaceNeeds {
 public:
  explicit LogSpace(const LogSpaceNeeds& needs) : LogSpaceNeeds(needs) {}

  [[nodiscard]] std::uint64_t free_bytes();
  // The free bytes without the space that is kept for a snapshot.
  [[nodiscard]] std::uint64_t free_bytes_for_commands() { return room.allowed(free_bytes()); }
  [[nodiscard]] bool has_reserve() { return free_bytes() >= options.min_free_bytes; }
  [[nodiscard]] bool is_shared() const { return shared_ != nullptr; }
  void end_turn();

  // Why a leader must not append this command.
  [[nodiscard]] std::optional<Error> check_command(EntryKind kind, ByteView command);
  // Why a leader must not append a configuration with this access list.
  [[nodiscard]] std::optional<Error> check_configuration(const AccessList& access) const;
  void appended(std::uint64_t bytes);
  // Whether Raft gets this message. An append request that does not fit is stripped of its entries.
  bool admits(Message& message);

  // Whether the log store is full, as last reported by StorageFull.
  [[nodiscard]] bool is_full() const { return disk_full_; }
  // Whether the last append request with commands did not fit.
  [[nodiscard]] bool drops_entries() const;
  bool has_space_to_lead();
  void check_free_bytes();

 private:
  [[nodiscard]] std::optional<Error> check_own_space(EntryKind kind, ByteView command);
  [[nodiscard]] bool has_left(std::uint64_t bytes) const;
  [[nodiscard]] std::uint64_t bytes_beyond_reserve(const AppendRequest& append) const;
  bool refuse_entries(AppendRequest& append);
  [[nodiscard]] std::uint64_t free_bytes_for(const AppendRequest& append, std::uint64_t bytes);
  bool has_deletion(const AppendRequest& append);
  Purpose purpose_of(EntryKind kind, ByteView command);
  [[nodiscard]] std::uint64_t kept_by(Purpose purpose) const;
  [[nodiscard]] std::uint64_t free_bytes_to_lead() const;
  void set_full(bool now_full);

  // Other stores are not cast, because a program's own store may have been compiled with -fno-rtti.
  SharedSpace* const shared_ = options.shares_space ? dynamic_cast<SharedSpace*>(&log) : nullptr;
  std::optional<std::uint64_t> free_bytes_left_;  // in this turn
  // The free bytes that the last dropped append request needs; no request is answered before they are free.
  std::uint64_t free_bytes_wanted_ = 0;
  std::pair<Term, LogPosition> refused_at_;  // this node's term and last entry when it dropped a request
  bool disk_full_ = false;
};

}  // namespace keel
