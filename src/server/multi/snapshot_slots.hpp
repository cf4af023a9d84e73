#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "keel/base/ids.hpp"
#include "keel/replica/groups.hpp"
#include "server/multi/progress_watch.hpp"

namespace keel::multi {

// Decides which of a loop's replicas on disk may save a snapshot for a peer. After a long absence a host needs a snapshot
// of every group. Without a limit, their leaders would copy all their state into the log at once.
//
// A full host may leave its snapshots unread, and then needs new ones again and again. So those snapshots never hold up
// the ones for other hosts, among which are the moves that relieve it.
class SnapshotSlots {
 public:
  static constexpr std::size_t max_saving = 2;

  struct Use {
    std::optional<std::uint64_t> bytes;  // of the replica's snapshots; empty while it saves one
    std::uint64_t reads = 0;             // rises while a save makes progress
  };

  explicit SnapshotSlots(const HostOptions& options) : options_(options) {}

  // After true, the replica must begin a snapshot. After false, it keeps its place as long as it keeps asking.
  [[nodiscard]] bool admit(GroupId group, bool is_for_full_host, Instant now);
  void remove(GroupId group);
  // Frees the slots that are no longer used.
  void tick(Instant now, const std::function<Use(GroupId)>& use_of);

 private:
  struct Slot {
    ProgressWatch save;
    bool is_for_full_host = false;
  };
  struct Wait {
    Instant since;
    Instant asked_at;
    bool is_for_full_host = false;
  };
  struct Load {
    std::size_t saving = 0;
    std::uint64_t bytes = 0;
  };

  void count(const Slot& slot, const Load& load);

  const HostOptions& options_;
  std::map<GroupId, Slot> slots_;
  std::map<GroupId, Wait> waiting_;
  Load of_all_;
  Load of_hosts_with_space_;
};

}  // namespace keel::multi
