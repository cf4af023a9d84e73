#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "hosts/catalogue/idle_watch.hpp"
#include "keel/base/ids.hpp"
#include "keel/replica/groups.hpp"

namespace keel::multi {

// Decides which of a loop's replicas on disk may save a snapshot for a peer. After a long absence a host needs a snapshot
// of every group. Without a limit, their leaders would copy all their state into the log at once.
//
// A host that is short of space leaves its snapshots unread, and needs new ones again and again. So each host may have one
// snapshot beyond the limit, and cannot hold up the others, or the moves that relieve it.
class SnapshotSlots {
 public:
  static constexpr std::size_t max_saving = 2;

  using Receivers = std::vector<NodeId>;  // the hosts that wait for a replica's snapshot
  struct Use {
    std::optional<std::uint64_t> bytes;  // of the replica's snapshots; empty while it saves one
    std::uint64_t reads = 0;             // rises while a save makes progress
    Receivers receivers = {};
  };

  explicit SnapshotSlots(const HostOptions& options) : options_(options) {}

  // After true, the replica must begin a snapshot. After false, it keeps its place as long as it keeps asking.
  [[nodiscard]] bool admit(GroupId group, Receivers receivers, Instant now);
  void remove(GroupId group);
  // Frees the slots that are no longer used.
  void tick(Instant now, const std::function<Use(GroupId)>& use_of);

 private:
  struct Wait {
    Instant since;
    Instant asked_at;
    Receivers receivers = {};
  };

  [[nodiscard]] bool has_unserved(const Receivers& receivers) const;

  const HostOptions& options_;
  std::map<GroupId, IdleWatch> slots_;  // with the progress of their saves
  std::map<GroupId, Wait> waiting_;
  std::set<NodeId> served_;  // the receivers of all slots
  std::size_t saving_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace keel::multi
