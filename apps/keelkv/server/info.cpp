#include "keelkv/server/info.hpp"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <span>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/base/text.hpp"
#include "keelkv/commands/command.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/resident_limit.hpp"

namespace keelkv {

namespace {

using Text = std::back_insert_iterator<std::string>;

std::string hash_text(std::uint64_t hash) { return fmt::format("{:016x}", hash); }

bool redirects(const KvServer& server) { return server.settings().on_follower == OnFollower::moved; }

void server_section(const KvServer& server, Text out) {
  const auto uptime = std::chrono::duration_cast<std::chrono::seconds>(server.executor().now() - server.started());
  fmt::format_to(out, "redis_version:{}\r\nredis_mode:{}\r\nkeelkv_version:{}\r\n", redis_version,
                 redirects(server) ? "cluster" : "standalone", KEEL_VERSION);
  fmt::format_to(out, "arch_bits:{}\r\nmultiplexing_api:epoll\r\nprocess_id:{}\r\n", 8 * sizeof(void*), ::getpid());
  fmt::format_to(out, "tcp_port:{}\r\nuptime_in_seconds:{}\r\nuptime_in_days:{}\r\n", server.address().port,
                 uptime.count(), uptime.count() / 86400);
  fmt::format_to(out, "config_file:{}\r\n", escape_controls(server.settings().config_file));
}

void clients_section(const KvServer& server, Text out) {
  const auto subscribes = [](const auto& each) { return !each.second->subscriptions().empty(); };
  fmt::format_to(out, "connected_clients:{}\r\nmaxclients:{}\r\nblocked_clients:{}\r\nclient_buffer_bytes:{}\r\n",
                 server.connections().size(), server.settings().max_clients, server.waiting_room().blocked(),
                 server.memory());
  fmt::format_to(out, "pubsub_clients:{}\r\n", std::ranges::count_if(server.connections(), subscribes));
  const WriteAdmissionQueue& line = server.write_line();
  fmt::format_to(out, "clients_waiting_to_write:{}\r\nwrite_bytes_under_way:{}\r\nwrite_bytes_allowed:{}\r\n",
                 line.waiting(), line.window().bytes(), line.window().allowed_bytes());
}

// "1.50M", in Redis's format.
std::string human_size(std::uint64_t bytes) {
  constexpr std::string_view units = "BKMGTPE";
  auto size = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; size >= 1024; size /= 1024)
    ++unit;
  return unit == 0 ? fmt::format("{}B", bytes) : fmt::format("{:.2f}{}", size, units[unit]);
}

void memory_section(const KvServer& server, Text out) {
  const std::uint64_t used = server.machine().applied_memory();
  const std::uint64_t resident = resident_memory().total;
  const std::uint64_t total = machine_memory();
  const std::uint64_t most = max_memory(server.settings());
  fmt::format_to(out, "used_memory:{}\r\nused_memory_human:{}\r\n", used, human_size(used));
  fmt::format_to(out, "used_memory_rss:{}\r\nused_memory_rss_human:{}\r\n", resident, human_size(resident));
  fmt::format_to(out, "used_memory_dataset:{}\r\nmem_clients_normal:{}\r\n", used, server.memory());
  fmt::format_to(out, "number_of_cached_scripts:{}\r\n", server.machine().store().scripts().size());
  fmt::format_to(out, "total_system_memory:{}\r\ntotal_system_memory_human:{}\r\n", total, human_size(total));
  fmt::format_to(out, "maxmemory:{}\r\nmaxmemory_human:{}\r\nmaxmemory_policy:noeviction\r\n", most, human_size(most));
}

void persistence_section(const KvServer& server, Text out) {
  const NodeStatus status = server.replica().status();
  const bool loading = server.gate().loading() || !server.machine().is_whole();
  fmt::format_to(out, "loading:{}\r\naof_enabled:1\r\nlog_bytes:{}\r\nlog_room:{}\r\nlog_syncs:{}\r\n", loading ? 1 : 0,
                 status.log.bytes, status.log.left, status.log.syncs);
  const KvSaves saves = server.replica().saves();
  const Index applied = server.applied();
  fmt::format_to(out, "rdb_changes_since_last_save:{}\r\nrdb_bgsave_in_progress:{}\r\nrdb_last_save_time:{}\r\n",
                 applied > status.snapshot ? applied - status.snapshot : 0, status.saving_snapshot ? 1 : 0,
                 saves.seconds());
  fmt::format_to(out, "rdb_last_bgsave_status:{}\r\nrdb_saves:{}\r\nsnapshot_index:{}\r\nsnapshot_bytes:{}\r\n",
                 saves.last_failed ? "err" : "ok", saves.count, status.snapshot.value(), status.snapshot_bytes);
}

void stats_section(const KvServer& server, Text out) {
  const KvCounters& counters = server.counters();
  fmt::format_to(out, "total_connections_received:{}\r\nrejected_connections:{}\r\n", counters.connections,
                 counters.refused_connections);
  fmt::format_to(out, "total_commands_processed:{}\r\nprotocol_errors:{}\r\n", counters.requests,
                 counters.protocol_errors);
  fmt::format_to(out, "writes_acknowledged:{}\r\nwrites_not_appended:{}\r\nwrites_unknown:{}\r\n",
                 counters.acknowledged, counters.not_appended, counters.unknown);
  fmt::format_to(out, "closed_for_output:{}\r\nclosed_for_memory:{}\r\nclosed_for_idleness:{}\r\n",
                 counters.closed_for_output, counters.closed_for_memory, counters.closed_for_idleness);
  fmt::format_to(out, "closed_for_outage:{}\r\n", counters.closed_for_outage);
  fmt::format_to(out, "acl_access_denied_cmd:{}\r\nacl_access_denied_key:{}\r\n", counters.denied_commands,
                 counters.denied_keys);
  fmt::format_to(out, "acl_access_denied_auth:{}\r\nrefused_for_memory:{}\r\n", counters.wrong_passwords,
                 counters.refused_for_memory);
  fmt::format_to(out, "acl_access_denied_channel:{}\r\npops_put_back:{}\r\n", counters.denied_channels,
                 server.attempts().returns());
  const auto topics = [&](TopicKind kind) { return std::ranges::distance(server.messages().counts().of_kind(kind)); };
  fmt::format_to(out, "pubsub_channels:{}\r\npubsub_patterns:{}\r\npubsubshard_channels:{}\r\n",
                 topics(TopicKind::channel), topics(TopicKind::pattern), topics(TopicKind::shard_channel));
}

// Like Redis, this omits replicas that do not answer.
void replicas_lines(std::span<const RosterEntry> nodes, Text out) {
  const auto is_there = [](const RosterEntry& node) { return !node.leads && node.alive; };
  fmt::format_to(out, "role:master\r\nconnected_slaves:{}\r\n", std::ranges::count_if(nodes, is_there));
  int number = 0;
  for (const RosterEntry& node : nodes) {
    if (!is_there(node)) continue;
    fmt::format_to(out, "slave{}:ip={},port={},state={},offset={},lag={}\r\n", number++,
                   node.client ? node.client->host : "", node.client ? node.client->port : 0,
                   node.client ? "online" : "wait_bgsave", node.replicated.value(), node.silent.count());
  }
}

// A node that forwards accepts reads and writes, so to Redis clients it is a master on its own. The `raft` section
// shows its real role.
void replication_section(const KvServer& server, Text out) {
  const auto nodes = roster_of(server);
  const auto self = std::ranges::find_if(nodes, &RosterEntry::is_self);
  if (!redirects(server) || self == nodes.end()) {
    fmt::format_to(out, "role:master\r\nconnected_slaves:0\r\n");
  } else if (self->leads) {
    replicas_lines(nodes, out);
  } else {
    const bool is_led = nodes.front().leads && nodes.front().client;
    const HostPort master = is_led ? *nodes.front().client : HostPort{};
    fmt::format_to(out, "role:slave\r\nmaster_host:{}\r\nmaster_port:{}\r\nmaster_link_status:{}\r\n", master.host,
                   master.port, is_led ? "up" : "down");
    fmt::format_to(out, "master_sync_in_progress:0\r\nslave_repl_offset:{}\r\nslave_read_only:1\r\n",
                   self->replicated.value());
  }
}

void cluster_section(const KvServer& server, Text out) {
  fmt::format_to(out, "cluster_enabled:{}\r\n", redirects(server) ? 1 : 0);
}

void raft_section(const KvServer& server, Text out) {
  const NodeStatus status = server.replica().status();
  const RaftStatus& raft = status.raft;
  fmt::format_to(out, "raft_id:{}\r\nraft_state:{}\r\nraft_role:{}\r\nraft_term:{}\r\n", raft.id.value(),
                 to_string(status.state), to_string(raft.role), raft.term.value());
  const HostPort* const client = server.roster().find(raft.leader);
  fmt::format_to(out, "raft_ready:{}\r\nraft_leader_client:{}\r\n", raft.ready ? 1 : 0,
                 client == nullptr ? "" : to_string(*client));
  fmt::format_to(out, "raft_leader:{}\r\nraft_leader_address:{}\r\n", raft.leader.value(), status.leader_address);
  fmt::format_to(out, "raft_commit:{}\r\nraft_applied:{}\r\nraft_stable:{}\r\nraft_last:{}\r\nraft_first:{}\r\n",
                 raft.commit.value(), raft.applied.value(), raft.stable.value(), raft.last.value(), raft.first.value());
  fmt::format_to(out, "raft_commands_waiting:{}\r\nraft_reads_waiting:{}\r\nraft_peers_met:{}\r\n",
                 status.commands_waiting, status.reads_waiting, status.peers_met);
  for (const PeerStatus& peer : raft.peers) {
    fmt::format_to(out, "raft_peer_{}:state={},match={},lag={}\r\n", peer.id.value(), to_string(peer.state),
                   peer.match.value(), lag_of(raft, peer));
  }
  const KvMachine& machine = server.machine();
  fmt::format_to(out, "state_index:{}\r\nstate_hash:{}\r\n", server.applied().value(),
                 hash_text(machine.applied_hash()));
  fmt::format_to(out, "state_version:{}\r\nstate_differs_at:{}\r\n", status.members->machine_version,
                 status.differs_at.value());
  if (!status.check) return;
  fmt::format_to(out, "state_check:{}\r\n", to_string(status.check->outcome));
  for (const MemberCheck& member : status.check->members) {
    if (member.id == raft.id && member.digest)
      fmt::format_to(out, "state_hash_{}:{}\r\n", status.check->index.value(), hash_text(member.digest->value));
  }
}

void keyspace_section(const KvServer& server, Text out) {
  const KvStore& store = server.machine().store();
  for (DatabaseNumber number = 0; number < database_count; ++number) {
    const KvStore::Selection selection(store, number);
    if (store.keys().empty()) continue;
    fmt::format_to(out, "db{}:keys={},expires={},avg_ttl=0\r\n", number, store.keys().size(), store.expiring());
  }
}

struct Section {
  std::string_view title;
  void (*write)(const KvServer& server, Text out);
};
constexpr Section sections_in_order[] = {
    {"Server", server_section},     {"Clients", clients_section},
    {"Memory", memory_section},     {"Persistence", persistence_section},
    {"Stats", stats_section},       {"Replication", replication_section},
    {"Raft", raft_section},         {"Cluster", cluster_section},
    {"Keyspace", keyspace_section},
};

bool shows_section(std::span<const std::string_view> sections, std::string_view title) {
  const auto named = [&](std::string_view name) {
    return std::ranges::any_of(sections, [&](std::string_view word) { return equal_ignoring_case(word, name); });
  };
  return sections.empty() || named("all") || named("default") || named("everything") || named(title);
}

}  // namespace

bool shows_keyspace(std::span<const std::string_view> sections) { return shows_section(sections, "Keyspace"); }

std::string info_text(const KvServer& server, std::span<const std::string_view> sections) {
  std::string text;
  for (const auto& [title, write] : sections_in_order) {
    if (!shows_section(sections, title)) continue;
    fmt::format_to(std::back_inserter(text), "{}# {}\r\n", text.empty() ? "" : "\r\n", title);
    write(server, std::back_inserter(text));
  }
  return text;
}

std::string status_json(const KvServer& server) {
  const NodeStatus status = server.replica().status();
  const RaftStatus& raft = status.raft;
  const KvMachine& machine = server.machine();
  std::vector<JsonObject> peers;
  peers.reserve(raft.peers.size());
  for (const PeerStatus& peer : raft.peers) {
    peers.push_back(JsonObject()
                        .add("id", peer.id.value())
                        .add("state", to_string(peer.state))
                        .add("match", peer.match.value())
                        .add("lag", lag_of(raft, peer)));
  }
  JsonObject all;
  all.add("id", raft.id.value()).add("state", to_string(status.state)).add("role", to_string(raft.role));
  all.add("ready", raft.ready).add("term", raft.term.value()).add("leader", raft.leader.value());
  all.add("leader_address", status.leader_address).add("commit", raft.commit.value());
  all.add("applied", server.applied().value()).add("last", raft.last.value()).add("peers_met", status.peers_met);
  all.add("state_hash", hash_text(machine.applied_hash())).add("keys", machine.applied_keys());
  all.add("acknowledged", server.counters().acknowledged).add("not_appended", server.counters().not_appended);
  all.add("unknown", server.counters().unknown).add("clients", server.connections().size());
  all.add("log_bytes", status.log.bytes).add("peers", peers);
  if (status.failure) all.add("failure", status.failure->message);
  return all.text();
}

namespace {

double number(std::uint64_t value) { return static_cast<double>(value); }

}  // namespace

void add_metrics(const KvServer& server, MetricsText& out) {
  out.gauge("keelkv_keys", "Keys in the data.", number(server.machine().applied_keys()));
  out.gauge("keelkv_data_bytes", "Memory that the data takes.", number(server.machine().applied_memory()));
  out.gauge("keelkv_max_data_bytes", "Above this, writes are refused; 0: no limit.", number(server.max_memory()));

  const KvCounters& counters = server.counters();
  out.gauge("keelkv_clients", "Connected clients.", number(server.connections().size()));
  out.gauge("keelkv_client_bytes", "Memory that client connections take.", number(server.memory()));
  out.counter("keelkv_client_connections_total", "Clients that were accepted.", counters.connections);
  out.counter("keelkv_requests_total", "Requests of clients.", counters.requests);
  out.counter("keelkv_writes_total", "Writes that were acknowledged.", counters.acknowledged);

  const auto errors = [&](std::string_view reason, std::uint64_t count) {
    out.counter("keelkv_errors_total", "Requests and clients that failed or were refused.", count,
                {{"reason", reason}});
  };
  errors("not_appended", counters.not_appended);
  errors("unknown_outcome", counters.unknown);
  errors("out_of_memory", counters.refused_for_memory);
  errors("protocol", counters.protocol_errors);
  errors("wrong_password", counters.wrong_passwords);
  errors("no_permission", counters.denied_commands + counters.denied_keys + counters.denied_channels);
  errors("connection_refused", counters.refused_connections);
  errors("closed_for_output", counters.closed_for_output);
  errors("closed_for_memory", counters.closed_for_memory);
  errors("closed_for_idleness", counters.closed_for_idleness);
  errors("closed_for_outage", counters.closed_for_outage);
}

}  // namespace keelkv
