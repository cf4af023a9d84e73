#include "hosts/host_parts.hpp"

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "hosts/ranges/own_ranges.hpp"

namespace keel::multi {
namespace {

std::unexpected<Error> range_is_unknown(std::string_view key) {
  return fail(ErrorCode::no_leader,
              fmt::format("cannot tell which range has the key {}: the catalogue has no leader", excerpt(key)));
}

}  // namespace

GroupList HostParts::list(const GroupQuery& query) const {
  const LogStats stats = log.stats();
  const GroupLoop::Totals totals = loops.totals();
  return {.groups = status_view.page(query),
          .in_cluster = catalogue.count_in_use(),
          .here = reconciler.replicas(),
          .led_here = loops.leads(),
          .awake = totals.awake,
          .log_bytes = stats.bytes,
          .syncs = stats.syncs,
          .catalogue_problem = catalogue_replica.node().status().not_ready,
          .placement = placer.status()};
}

Error HostParts::no_space_error() {
  return {ErrorCode::overloaded,
          "this host's disk has no space left, so its groups are cut off from the other hosts: free disk space, or "
          "move or remove groups"};
}

std::optional<Error> HostParts::stall() const {
  if (links.is_cut_off()) return no_space_error();
  if (disk_watch.is_stalled()) return Error{ErrorCode::no_leader, "this host's disk is not responding"};
  return loops.stalled() > 0 ? std::optional(Loops::stall_error()) : std::nullopt;
}

bool HostParts::is_full() const {
  return !log.ledger().fits(loops.leads() > 0 ? SpaceUse::command : SpaceUse::deletion);
}

bool HostParts::reaches_catalogue_majority() const {
  const Raft& raft = view.catalogue_raft;
  return raft.leader() != nobody || raft.cluster().is_quorum([this](NodeId id) { return links.is_up(id); });
}

void HostParts::find_own_ranges(std::string key, std::size_t most, Completion<Ranges> done) {
  loops.survey(true, [this, key = std::move(key), most, done = std::move(done)]() mutable {
    const std::vector<Listing> own = ranges_without_catalogue(reconciler, catalogue, key, most);
    Ranges found;
    for (const Listing& each : own)
      found.push_back(&each);
    found.empty() ? done(range_is_unknown(key)) : done(std::move(found));
  });
}

void HostParts::find_ranges(std::string key, std::size_t most, bool needs_fresh, Duration timeout,
                            Completion<Ranges> done) {
  if (!needs_fresh && !reconciler.splits().has_caught_up())
    return find_own_ranges(std::move(key), most, std::move(done));
  if (Ranges known = catalogue.ranges().from(key, most); !known.empty() && !needs_fresh) return done(std::move(known));
  catalogue_calls.read(
      {.timeout = std::min(timeout / 2, options.election_timeout)},
      [this, key = std::move(key), most, done = std::move(done)](const Result<ReadPoint>& fresh) mutable {
        if (!fresh) return done(range_is_unknown(key));
        if (Ranges known = catalogue.ranges().from(key, most); !known.empty()) return done(std::move(known));
        done(fail(ErrorCode::not_found,
                  fmt::format("no range has the key '{}': finish the restore of its backup, or create a range",
                              excerpt(key))));
      });
}

void HostParts::find_range(std::string key, Duration timeout, Completion<GroupStatus> done) {
  const bool may_lag = !reconciler.splits().has_caught_up() || catalogue_replica.node().status().not_ready;
  find_ranges(key, 1, may_lag, timeout, [this, key, done = std::move(done)](const Result<Ranges>& found) mutable {
    auto answer = [this, done = std::move(done)](const Result<Ranges>& known) mutable {
      if (!known) return done(std::unexpected(known.error()));
      const std::uint64_t id = known->front()->origin.group.value();
      std::vector<GroupStatus> page = status_view.page({.limit = 1, .after = id - 1});
      const bool is_listed = !page.empty() && page.front().info.id == id;
      done(is_listed ? Result<GroupStatus>(std::move(page.front()))
                     : std::unexpected(catalogue.why_missing(GroupId(id))));
    };
    if (!found && !reconciler.splits().has_caught_up()) return find_own_ranges(key, 1, std::move(answer));
    const Ranges known = catalogue.ranges().from(key, 1);  // without a majority, this copy is the best there is
    known.empty() ? answer(found) : answer(known);
  });
}

void HostParts::save_for_backup(GroupId group, const BackupOptions& backup, Completion<BackupInfo> done) {
  if (backup.whole_log) return log_backups.save(group, Index(backup.last_index), std::move(done));
  loops.ask<BackupInfo>(
      group,
      [backup](HostedGroup& replica, Completion<BackupInfo> saved) {
        take_snapshot_for_backup(*replica.node(), *replica.calls().value(), backup, std::move(saved));
      },
      std::move(done));
}

void HostParts::read_backup(GroupId group, Index index, std::uint64_t offset, Completion<std::vector<std::byte>> done) {
  if (log_backups.has(group, index)) return done(log_backups.read(offset));
  loops.ask<std::vector<std::byte>>(
      group,
      [index, offset](HostedGroup& replica, Completion<std::vector<std::byte>> read) {
        replica.node()->read_snapshot(index, offset, backup_piece_bytes, std::move(read));
      },
      std::move(done));
}

}  // namespace keel::multi
