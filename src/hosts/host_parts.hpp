#pragma once

#include "hosts/backups/log_backups.hpp"
#include "hosts/backups/recoveries.hpp"
#include "hosts/backups/uploads.hpp"
#include "hosts/catalogue/change_driver.hpp"
#include "hosts/catalogue/host_versions.hpp"
#include "hosts/catalogue/imports.hpp"
#include "hosts/disk_watch.hpp"
#include "hosts/placement/placer.hpp"
#include "hosts/ports/group_status_view.hpp"
#include "hosts/ranges/range_merger.hpp"
#include "hosts/replicas/removal_watch.hpp"
#include "server/group/group_core.hpp"

namespace keel::multi {

// The parts of a host that exist once its shared log is open, and how they are connected. Each uses only what is
// declared above it.
struct HostParts {
  // As Host::groups, without a survey of the loops.
  [[nodiscard]] GroupList list(const GroupQuery& query) const;
  // Why this host as a whole should get neither leaderships nor clients; empty if it is healthy.
  [[nodiscard]] std::optional<Error> stall() const;
  // Whether this host's leaders refuse commands for lack of space, or its followers drop them.
  [[nodiscard]] bool is_full() const;
  [[nodiscard]] static Error no_space_error();
  // Gives the range with this key and up to `most` - 1 after it, valid during `done`. `needs_fresh`: the catalogue is read
  // first, which needs a majority. Errors: as for Host::find_range.
  using Ranges = std::vector<const Listing*>;
  void find_ranges(std::string key, std::size_t most, bool needs_fresh, Duration timeout, Completion<Ranges> done);
  // Whether the hosts that are up could give the catalogue a leader.
  [[nodiscard]] bool reaches_catalogue_majority() const;
  // As Host::find_range.
  void find_range(std::string key, Duration timeout, Completion<GroupStatus> done);
  // As `find_ranges`, on a host that has not read the catalogue since its start.
  void find_own_ranges(std::string key, std::size_t most, Completion<Ranges> done);
  // A replica's part of a backup.
  void save_for_backup(GroupId group, const BackupOptions& backup, Completion<BackupInfo> done);
  void read_backup(GroupId group, Index index, std::uint64_t offset, Completion<std::vector<std::byte>> done);

  Platform& platform;
  const GroupLoop::Common common;
  std::span<Executor* const> executors;
  Catalogue& catalogue;
  GroupCore& catalogue_replica;
  shared::SharedLog& log;
  std::function<void()> moved_on;
  std::function<void(LogLevel, const std::string&)> log_line;

  Executor& executor = platform.executor();
  const HostOptions& options = common.options;
  HostLinks& links = common.links;
  CallQueue& catalogue_calls = catalogue_replica.calls();
  Random random{platform.random_number()};
  DiskWatch disk_watch{log, options.heartbeat_interval};
  Loops loops{common, executor, executors, random.next()};
  ReplicaReconciler reconciler{{NodeId(options.id), common.cluster, log, catalogue, catalogue_calls, loops, random,
                                options, moved_on, common.ranges, platform.worker_kind(),
                                std::bind_front(log_line, LogLevel::warn)}};
  const HostView view{executor,   options, catalogue, catalogue_calls, catalogue_replica.node().raft(),
                      reconciler, links,   loops};
  ChangeDriver driver{{view, common.ranges, moved_on, log}};
  Management management{view};
  RemovalWatch removals{{view, links, reconciler, std::bind_front(log_line, LogLevel::warn)}};
  HostReporter reporter{{view, links, log, common.ranges}};
  Placer placer{{view, management, reporter, log_line}};
  NameKeeper names{{view, reporter}};
  RangeMerger merger{{view, management, names, log_line}};
  Imports imports{view, platform.worker_kind(), management, reconciler};
  HostVersions versions{{executor, options, catalogue, catalogue_calls, reconciler, links, loops}};
  LogBackups log_backups{options, log, reconciler, loops};
  Uploads uploads{{view, management, placer, reporter, imports, random}};
  Recoveries recoveries{{view, management, placer, reporter, imports, log_backups, log, log_line}};
  GroupStatusView status_view{view, reporter.sizes()};
};

}  // namespace keel::multi
