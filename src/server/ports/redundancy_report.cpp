#include "server/ports/redundancy_report.hpp"

#include <algorithm>
#include <span>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/json.hpp"
#include "keel/raft/cluster.hpp"

namespace keel {
namespace {

// By how many the voters that count exceed a majority, in the weaker half of the configuration; negative if they are
// no majority.
template <class Counts>
std::ptrdiff_t margin_of(const Cluster& cluster, Counts counts) {
  const auto margin_in = [&](std::span<const NodeId> half) {
    // `nobody` is the seat of a directory that is being replaced.
    return std::ranges::count_if(half, [&](NodeId id) { return id != nobody && counts(id); }) -
           ((std::ssize(half) / 2) + 1);
  };
  const std::ptrdiff_t incoming = margin_in(cluster.incoming());
  return cluster.joint() ? std::min(incoming, margin_in(cluster.outgoing())) : incoming;
}

std::size_t at_least_zero(std::ptrdiff_t count) { return static_cast<std::size_t>(std::max<std::ptrdiff_t>(count, 0)); }

std::string tolerance_text(const RedundancyReport& report) {
  const std::size_t failures = report.failures_tolerated;
  if (failures == 0) return report.degraded ? "no further failure is tolerated" : "no failure is tolerated";
  return fmt::format("{}{} {}{} tolerated", report.degraded ? "only " : "", failures, report.degraded ? "more " : "",
                     failures == 1 ? "failure is" : "failures are");
}

std::string why_degraded(const std::vector<std::uint64_t>& absent, const NodeStatus& status) {
  if (absent.size() == 1) return fmt::format("node {} is not connected", absent.front());
  if (!absent.empty()) return fmt::format("nodes {} are not connected", fmt::join(absent, ", "));
  return status.not_ready ? "this node is not ready" : "a voter does not answer, lags, or cannot store entries";
}

std::string why_no_voter_is_spare(const Cluster& cluster) {
  if (cluster.joint()) return "the members are being changed, and the old or the new voters are fewer than three";
  return fmt::format("the cluster has only {}, and it takes three to tolerate a failure",
                     cluster.incoming().size() == 1 ? "one voter" : "two voters");
}

}  // namespace

RedundancyReport redundancy_report(const NodeStatus& status, const TcpStats& connections,
                                   std::optional<std::size_t> groups_tolerate) {
  const Cluster cluster(*status.members);
  const NodeId self = status.raft.id;
  const auto is_present = [&](NodeId id) {
    if (id == self) return !status.not_ready;
    const auto peer = std::ranges::find(connections.peers, id, &TcpPeerStats::peer);
    return peer != connections.peers.end() && peer->connected;
  };
  RedundancyReport report;
  report.estimated = !status.redundancy;
  for (const NodeId id : cluster.members()) {
    if (id != self && (groups_tolerate || cluster.is_voter(id)) && !is_present(id)) report.absent.push_back(id.value());
  }
  if (!cluster.incoming().empty())
    report.needed = at_least_zero(-margin_of(cluster, [&](NodeId id) { return id == self || is_present(id); }));
  if (status.raft.leader == nobody || cluster.incoming().empty()) {
    report.degraded = true;
    report.summary = "this node is not in touch with a working majority";
    report.reason = why_degraded(report.absent, status);
    return report;
  }

  const std::size_t at_best = at_least_zero(margin_of(cluster, [](NodeId) { return true; }));
  std::size_t spare = at_least_zero(margin_of(cluster, is_present));
  if (status.redundancy) spare = std::min(spare, status.redundancy->failures_tolerated);
  report.failures_tolerated = std::min(spare, groups_tolerate.value_or(spare));
  report.degraded = spare < at_best || !report.absent.empty();
  report.summary = tolerance_text(report);
  if (report.degraded) {
    report.reason = why_degraded(report.absent, status);
  } else if (at_best == 0) {
    report.reason = why_no_voter_is_spare(cluster);
  } else if (report.failures_tolerated == 0) {
    report.reason = "a group has no voter to spare, or is being changed";
  }
  return report;
}

std::string to_json(const RedundancyReport& report) {
  return JsonObject()
      .add("failures_tolerated", report.failures_tolerated)
      .add("estimated", report.estimated)
      .add("degraded", report.degraded)
      .add("absent", report.absent)
      .add("summary", report.summary)
      .add("reason", report.reason)
      .add("needed", report.needed)
      .text();
}

}  // namespace keel
