#include "hosts/ports/storage_view.hpp"

#include <cmath>

namespace keel::multi {
namespace {

// Null if the host does not measure its disk.
const DiskReport* own_disk_of(const HostParts& host) {
  const HostReport* const report = host.reporter.report_of(host.links.self());
  return report == nullptr || report->disk.usable == 0 ? nullptr : &report->disk;
}

double used_share_of(const DiskReport& disk, std::uint64_t replica_bytes) {
  DiskLoad load(disk);
  load.add({.bytes = replica_bytes}, false);
  return std::min(load.used(), 1.0);
}

}  // namespace

void add_storage(JsonObject& json, const HostParts& host) {
  const DiskReport* const disk = own_disk_of(host);
  if (disk == nullptr) return;
  const std::uint64_t bytes = host.reporter.own_bytes();
  json.add("replica_bytes", bytes).add("disk_bytes", disk->usable);
  json.add("disk_used_percent", std::lround(100 * used_share_of(*disk, bytes)));
  if (host.common.ranges == nullptr) return;
  const RangeDatabase::Backlog& backlog = host.reporter.backlog();
  JsonObject database;
  database.add("bytes", disk->files).add("unflushed_bytes", host.common.ranges->flush_space());
  database.add("level0_files", backlog.level0_files).add("pending_compaction_bytes", backlog.pending_bytes);
  json.add("database", database.add("stalled", backlog.delays_writes));
}

void add_storage(MetricsText& out, const HostParts& host) {
  const DiskReport* const disk = own_disk_of(host);
  if (disk == nullptr) return;
  const auto number = [](std::uint64_t value) { return static_cast<double>(value); };
  const std::uint64_t bytes = host.reporter.own_bytes();
  out.gauge("keel_groups_replica_bytes", "Size of the replicas on this host.", number(bytes));
  out.gauge("keel_groups_disk_bytes", "Disk space that this host uses or could use.", number(disk->usable));
  out.gauge("keel_groups_disk_used_ratio", "The share of that space that is used or reserved.",
            used_share_of(*disk, bytes));
  out.gauge("keel_groups_catalogue_zone_risk", "1 while the loss of one zone would stop the catalogue.",
            host.placer.status().warning.empty() ? 0 : 1);
  if (host.common.ranges == nullptr) return;
  const RangeDatabase::Backlog& backlog = host.reporter.backlog();
  out.gauge("keel_ranges_database_bytes", "Size of the database's files.", number(disk->files));
  out.gauge("keel_ranges_unflushed_bytes", "Writes that the database has only in memory.",
            number(host.common.ranges->flush_space()));
  out.gauge("keel_ranges_level0_files", "Files in level 0 of the database.", number(backlog.level0_files));
  out.gauge("keel_ranges_pending_compaction_bytes", "Bytes that compactions have yet to rewrite.",
            number(backlog.pending_bytes));
  out.gauge("keel_ranges_write_stalled", "1 while the database slows down or stops writes.",
            backlog.delays_writes ? 1 : 0);
}

}  // namespace keel::multi
