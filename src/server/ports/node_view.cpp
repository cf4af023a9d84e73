#include "server/ports/node_view.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "server/admin/configuration_text.hpp"
#include "server/admin/hex.hpp"
#include "server/ports/admin_port.hpp"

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
  // A new leader knows nothing about a peer's log until that peer has answered.
  if (peer->match != Index() || peer->state != ReplicationState::probe) report.lag = lag_of(view.status.raft, *peer);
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
  report.space = status.space;
  if (!status.log_holder.empty()) report.log_holder = status.log_holder;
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
  if (status.members->unused_versions != 0) report.used_machine_version = status.members->used_version();
  if (status.check) report.check_index = status.check->index.value();
  if (status.check) report.check_outcome = to_string(status.check->outcome);
  if (status.differs_at != Index()) report.differs_at = status.differs_at.value();
  if (!status.release_difference.empty()) report.results_changed = status.release_difference;
  if (view.certificate_expires) {
    report.tls = view.requires_tls ? "required" : "optional";
    report.certificate_expires_ms = static_cast<std::uint64_t>(view.certificate_expires->time_since_epoch().count());
  }
  for (const NodeId id : status.members->access.held_ids())
    (report.held ? *report.held : report.held.emplace()).push_back(id.value());
  report.members_index = status.members_index.value();
  for (const Member& member : status.members->members)
    report.members.push_back(report_of(member, view));
  return report;
}

// What GET /metrics tells about a replica. docs/reference/admin.md has a table of it.

namespace {

double in_seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }
double number(std::uint64_t value) { return static_cast<double>(value); }

void add_raft(const NodeView& view, MetricsText& out) {
  const RaftStatus& raft = view.status.raft;
  for (const RoleName role : {RoleName::follower, RoleName::candidate, RoleName::leader})
    out.gauge("keel_role", "1 for the role that this node has.", raft.role == role ? 1 : 0,
              {{"role", to_string(role)}});
  out.gauge("keel_ready", "1 if this node can serve.", view.not_ready.empty() ? 1 : 0);
  out.gauge("keel_leader", "The id of the leader that this node knows; 0: none.", number(raft.leader.value()));
  out.gauge("keel_term", "Raft's term.", number(raft.term.value()));
  out.gauge("keel_commit_index", "The last entry known to be committed.", number(raft.commit.value()));
  out.gauge("keel_applied_index", "The last entry that was applied.", number(raft.applied.value()));
  out.gauge("keel_last_index", "The last entry in the log.", number(raft.last.value()));
}

// The samples are grouped by metric, as the Prometheus text format requires.
void add_peers(const NodeView& view, MetricsText& out) {
  const RaftStatus& raft = view.status.raft;
  const auto id = [](NodeId peer) { return fmt::format("{}", peer.value()); };
  for (const PeerStatus& peer : raft.peers)
    out.gauge("keel_peer_lag_entries", "Entries that this peer lacks; only the leader knows.",
              number(lag_of(raft, peer)), {{"peer", id(peer.id)}});
  for (const PeerStatus& peer : raft.peers) {
    if (!peer.last_heard) continue;
    out.gauge("keel_peer_silence_seconds", "Time since this peer last answered the leader.",
              in_seconds(view.now - *peer.last_heard), {{"peer", id(peer.id)}});
  }
  const auto for_each = [&](auto add) {
    for (const TcpPeerStats& peer : view.connections.peers) {
      if (peer.peer != nobody) add(peer, id(peer.peer));
    }
  };
  for_each([&](const TcpPeerStats& peer, const std::string& name) {
    out.gauge("keel_peer_connected", "1 if messages can be sent to this peer.", peer.connected ? 1 : 0,
              {{"peer", name}});
  });
  for_each([&](const TcpPeerStats& peer, const std::string& name) {
    out.counter("keel_peer_sent_bytes_total", "Bytes sent to this peer.", peer.sent_bytes, {{"peer", name}});
  });
  for_each([&](const TcpPeerStats& peer, const std::string& name) {
    out.counter("keel_peer_sent_messages_total", "Messages sent to this peer.", peer.sent_messages, {{"peer", name}});
  });
  for_each([&](const TcpPeerStats& peer, const std::string& name) {
    out.counter("keel_peer_received_bytes_total", "Bytes received from this peer.", peer.received_bytes,
                {{"peer", name}});
  });
  for_each([&](const TcpPeerStats& peer, const std::string& name) {
    out.counter("keel_peer_dropped_messages_total", "Messages to this peer that were dropped or lost.",
                peer.dropped_messages, {{"peer", name}});
  });
}

void add_redundancy(const NodeStatus& status, MetricsText& out) {
  if (!status.redundancy) return;
  out.gauge("keel_failures_tolerated", "How many more voters may fail; only the leader knows.",
            number(status.redundancy->failures_tolerated));
  for (const Member& member : status.members->members) {
    out.gauge("keel_member_can_stop", "1 if the cluster can do without this member now; only the leader knows.",
              std::ranges::count(status.redundancy->can_stop, member.id) > 0 ? 1 : 0,
              {{"member", fmt::format("{}", member.id.value())}});
  }
}

void add_machine(const NodeStatus& status, MetricsText& out) {
  out.gauge("keel_timers", "Timers of the state machine that have not fired yet.", number(status.timers));
  const bool differ = status.differs_at != Index() || (status.check && status.check->outcome == CheckOutcome::differ);
  out.gauge("keel_states_differ", "1 if the latest check has found members with different states.", differ ? 1 : 0);
  out.gauge("keel_own_state_differs", "1 if this node serves no more because its state differs.",
            status.differs_at != Index() ? 1 : 0);
  out.gauge("keel_release_differs",
            "1 if this node's release has given other results or another state than the leader's.",
            status.release_difference.empty() ? 0 : 1);
  out.gauge("keel_check_index", "The entry of the latest check; 0: none since this node started.",
            number(status.check ? status.check->index.value() : 0));
  out.gauge("keel_machine_version", "The version of this node's state machine.", status.machine_version);
  out.gauge("keel_cluster_machine_version", "The version that commands may need.", status.members->machine_version);
}

void add_storage(const NodeStatus& status, MetricsText& out) {
  out.gauge("keel_log_bytes", "Size of the log on disk.", number(status.log.bytes));
  out.gauge("keel_log_free_bytes", "How much the log can still grow.", number(status.log.left));
  out.counter("keel_log_written_bytes_total", "Bytes written to the log.", status.log.bytes_written);
  out.gauge("keel_snapshot_index", "The last entry in the newest snapshot; 0: there is none.",
            number(status.snapshot.value()));
  out.gauge("keel_snapshot_bytes", "Size of the newest snapshot.", number(status.snapshot_bytes));
  out.histogram("keel_log_sync_seconds", "Time from a write to the log until it was durable.", status.log.sync_times);
  out.histogram("keel_commit_seconds", "Time from an entry's addition to the leader's log until its commit.",
                status.commit_times);
}

void add_errors(const NodeView& view, MetricsText& out) {
  for (std::size_t reason = 0; reason < view.status.rejected.size(); ++reason) {
    out.counter("keel_rejected_messages_total", "Messages of peers that were ignored.", view.status.rejected[reason],
                {{"reason", to_string(static_cast<RejectReason>(reason))}});
  }
  out.counter("keel_refused_connections_total", "Connections to the peer port that were refused.",
              view.connections.refused);
  out.counter("keel_caught_exceptions_total", "Exceptions of callbacks that were caught.",
              view.status.caught_exceptions);
}

}  // namespace

void add_metrics(const NodeView& view, const EventRecord& events, MetricsText& out) {
  out.gauge("keel_info", "Always 1.", 1, {{"cluster", view.cluster}, {"version", view.version}});
  add_raft(view, out);
  out.counter("keel_elections_total", "Elections that this node has started.", events.elections());
  out.counter("keel_leader_changes_total", "Leaders that this node has seen take over.", events.leader_changes());
  add_peers(view, out);
  add_redundancy(view.status, out);
  add_machine(view.status, out);
  add_storage(view.status, out);
  out.gauge("keel_waiting_commands", "Commands that have no result yet.", number(view.status.commands_waiting));
  out.gauge("keel_waiting_reads", "Reads that wait to be confirmed.", number(view.status.reads_waiting));
  out.gauge("keel_peer_connections", "Accepted connections from peers.", number(view.connections.connections));
  add_errors(view, out);
  out.gauge("process_resident_memory_bytes", "Memory of the process.", number(view.memory));
}

}  // namespace keel
