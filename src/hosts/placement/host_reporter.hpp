#pragma once

#include <map>
#include <string>
#include <vector>

#include "hosts/catalogue/management.hpp"
#include "hosts/placement/disk_load.hpp"
#include "hosts/placement/replica_sizes.hpp"

namespace keel::multi {

// The addresses at which clients may reach a host whose port for clients was configured as `listen`, and is bound to
// `bound`. `member` is its address for other hosts.
[[nodiscard]] std::vector<std::string> client_addresses_of(std::string_view listen, std::string_view bound,
                                                           std::string_view member, bool has_tls);

// Measures this host's disk and replicas, reports them to the other hosts, and keeps what those report. Lives on the
// host's executor.
class HostReporter {
 public:
  struct Needs : HostView {
    HostLinks& sender;
    shared::SharedLog& log;
    RangeStore* ranges;  // null without HostOptions::ranges
  };
  explicit HostReporter(const Needs& needs);

  // Call this before the first tick, with the address to which the port for clients is bound.
  void set_client_port(std::string bound, bool has_tls);
  // For the following reports. `first_held` is as in NameReport, by group.
  void set_names(std::vector<NameReport::Name> lagging, std::map<GroupId, Index> first_held);
  // Call once per heartbeat interval, before the HostHeartbeat.
  void tick();

  // The last report of this or another host, without its sizes. Null if there is none.
  [[nodiscard]] const HostReport* report_of(NodeId host) const;
  [[nodiscard]] const ReplicaSizes& sizes() const { return sizes_; }
  // The sum of this host's replicas. It takes time in proportion to them.
  [[nodiscard]] std::uint64_t own_bytes() const;
  [[nodiscard]] const RangeDatabase::Backlog& backlog() const { return backlog_; }

 private:
  // A range need not be measured again while these two stay the same: RangeTable::writes, and the size of the files.
  using Stamp = std::pair<std::uint64_t, std::uint64_t>;
  struct Measured {
    std::vector<HostReport::Size> sizes;
    RangeDatabase::Backlog backlog;
  };

  [[nodiscard]] bool reports_sizes() const { return needs_.options.placement || needs_.ranges != nullptr; }
  [[nodiscard]] bool has_whole_replica(GroupId group) const;
  [[nodiscard]] std::vector<GroupId> next_page();
  void look_at_disk();
  void measure();
  void send(std::vector<HostReport::Size> sizes);
  void take(NodeId host, HostReport report);

  const Needs needs_;
  std::string bound_;
  bool has_tls_ = false;
  DiskReport disk_;
  NameReport names_;
  std::optional<std::map<GroupId, Index>> first_held_;
  std::map<NodeId, HostReport> reports_;
  ReplicaSizes sizes_;
  std::map<GroupId, std::pair<Stamp, std::uint64_t>> measured_;  // this host's ranges
  RangeDatabase::Backlog backlog_;
  GroupId page_end_;             // 0: the next page is the first
  std::uint64_t told_runs_ = 0;  // the sum of HostHeartbeat::run of the hosts that were up at the last report
  Instant next_look_ = Instant::min();
  Instant next_measurement_ = Instant::min();
  Instant next_report_ = Instant::min();
};

}  // namespace keel::multi
