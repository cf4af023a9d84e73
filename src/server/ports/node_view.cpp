#include "server/ports/node_view.hpp"

#include <algorithm>

#include "server/admin/directory_text.hpp"
#include "server/admin/role_names.hpp"
#include "server/admin/settings_text.hpp"

namespace keel {
namespace {

std::uint64_t milliseconds(Duration duration) {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

// The report omits the buckets' bounds, which are always the same.
TimesReport report_of(const LatencyHistogram& times) {
  const auto sum = std::chrono::duration_cast<std::chrono::microseconds>(times.sum()).count();
  return {static_cast<std::uint64_t>(sum), {times.counts().begin(), times.counts().end()}};
}

std::optional<bool> can_stop(NodeId member, const NodeStatus& status) {
  if (!status.redundancy) return std::nullopt;
  return std::ranges::count(status.redundancy->can_stop, member) > 0;
}

MemberReport report_of(const Member& member, const NodeView& view) {
  MemberReport report{.id = member.id.value(),
                      .role = std::string(member.role == MemberRole::none ? "leaving" : name_of(member.role)),
                      .address = member.address,
                      .priority = member.priority,
                      .connected = {},
                      .replication = {},
                      .match = {},
                      .lag = {},
                      .silent_ms = {},
                      .can_stop = can_stop(member.id, view.status)};
  if (member.directory != Incarnation()) report.directory = directory_text(member.directory);
  if (member.wanted_role != MemberRole::none) report.wanted_role = name_of(member.wanted_role);
  if (const auto& check = view.status.check) {
    const auto checked = std::ranges::find(check->members, member.id, &MemberCheck::id);
    if (checked != check->members.end()) report.verdict = to_string(checked->verdict);
  }
  const auto& connections = view.connections.peers;
  const auto connection = std::ranges::find(connections, member.id, &TcpPeerStats::peer);
  if (connection != connections.end()) report.connected = connection->connected;
  if (report.connected.value_or(false) && view.certificate_expires) report.encrypted = connection->encrypted;
  const auto& peers = view.status.raft.peers;
  const auto peer = std::ranges::find(peers, member.id, &PeerStatus::id);
  if (peer == peers.end()) return report;
  report.replication = to_string(peer->state);
  report.match = peer->match.value();
  report.lag = lag_of(view.status.raft, *peer);
  if (peer->last_heard) report.silent_ms = milliseconds(view.now - *peer->last_heard);
  return report;
}

}  // namespace

NodeReport report_of(const NodeView& view) {
  const NodeStatus& status = view.status;
  const RaftStatus& raft = status.raft;
  NodeReport report;
  report.cluster = view.cluster;
  report.id = raft.id.value();
  report.version = view.version;
  report.state = to_string(status.state);
  report.ready = view.not_ready.empty();
  if (!report.ready) report.not_ready = view.not_ready;
  if (status.failure) report.failure = status.failure->message;
  report.role = to_string(raft.role);
  report.term = raft.term.value();
  report.leader = raft.leader.value();
  report.commit = raft.commit.value();
  report.applied = raft.applied.value();
  report.first = raft.first.value();
  report.last = raft.last.value();
  report.log_bytes = status.log.bytes;
  report.log_free_bytes = status.log.left;
  report.snapshot = status.snapshot.value();
  report.snapshot_bytes = status.snapshot_bytes;
  report.memory_bytes = view.memory;
  report.uptime_ms = milliseconds(view.now - view.started);
  report.time_ms = static_cast<std::uint64_t>(view.wall_now.time_since_epoch().count());
  report.commit_times = report_of(status.commit_times);
  report.sync_times = report_of(status.log.sync_times);
  report.format_level = status.members->format_level;
  report.settings = texts_of(view.options);
  report.shared_settings = texts_of(status.members->settings);
  if (status.redundancy) report.failures_tolerated = status.redundancy->failures_tolerated;
  report.can_stop = can_stop(raft.id, status);
  report.directory = directory_text(status.directory);
  if (status.history.id.number != 0) report.history = hex_number(status.history.id.number);
  report.machine_version = status.machine_version;
  report.cluster_machine_version = status.members->machine_version;
  if (status.check) report.check_index = status.check->index.value();
  if (status.check) report.check_outcome = to_string(status.check->outcome);
  if (status.differs_at != Index()) report.differs_at = status.differs_at.value();
  if (view.certificate_expires) {
    report.tls = view.requires_tls ? "required" : "optional";
    report.certificate_expires_ms = static_cast<std::uint64_t>(view.certificate_expires->time_since_epoch().count());
  }
  report.members_index = status.members_index.value();
  for (const Member& member : status.members->members)
    report.members.push_back(report_of(member, view));
  return report;
}

}  // namespace keel
