// One row for each setting: its name, its help, and what values it takes.
#include <fmt/format.h>

#include "keelkv/config/setting_values.hpp"
#include "keelkv/config/settings.hpp"

namespace keelkv {
namespace {

std::vector<Setting> make_table() {
  using namespace std::chrono_literals;
  using namespace setting_values;
  using S = KvSettings;
  constexpr std::uint64_t kb = 1u << 10;
  constexpr std::uint64_t mb = 1u << 20;
  constexpr std::uint64_t gb = 1u << 30;
  using enum SettingKind;
  return {
      {"id", "ID",
       "This node's id, one of those in --cluster; or a host name, such as kv-0 for id 1; or 'hostname' for this "
       "machine's",
       required, set_id, [](const S& s) { return fmt::format("{}", s.id.value()); }},
      {"cluster", "LIST",
       "The initial voters and their peer addresses: 1=HOST:PORT,2=HOST:PORT,... or kv-0:PORT,kv-1:PORT,...; the same "
       "on every node",
       required, members_in(&S::cluster), [](const S& s) { return list_of(s.cluster); }},
      {"start", "join-or-found|new|existing",
       "What a node with an empty data directory may do. It founds a cluster only if all nodes in --cluster and --join "
       "are empty too, and otherwise joins; 'new' may only found, and 'existing' may only join",
       usual, set_start, show_start},
      {"first-cluster", "LIST",
       "The value of --cluster at the cluster's first start; needed for a new data directory if addresses have changed "
       "since",
       usual, members_in(&S::first_cluster), [](const S& s) { return list_of(s.first_cluster); }},
      {"join", "HOST:PORT,...",
       "The admin ports of other nodes, or of all; needed to join under a new id, at a new address, or after a "
       "removal. A node that has only itself in --cluster and only others here never founds a cluster",
       usual, set_join, show_join},
      {"own-address", "HOST:PORT", "Where peers reach this node, if it is not in --cluster; it then needs --join",
       usual, set_own_address, [](const S& s) { return s.own_address ? to_string(*s.own_address) : std::string(); }},
      {"bind", "HOST:PORT",
       "Where to listen for peers, if not on this node's address in --cluster (behind NAT, in a container)", usual,
       set_bind, [](const S& s) { return s.bind ? to_string(*s.bind) : std::string(); }},
      {"listen", "HOST:PORT", "Where to listen for clients; port 0 picks a free port", required, set_listen,
       [](const S& s) { return to_string(s.listen); }},
      {"advertise", "HOST:PORT",
       "Where clients reach this node, if not on --listen; other nodes redirect clients to this address", usual,
       set_advertise, [](const S& s) { return s.advertise ? to_string(*s.advertise) : std::string(); }},
      {"admin", "HOST:PORT",
       "Where to listen for operators: health, metrics, keelctl, and a page to watch the cluster. Use 127.0.0.1, or "
       "set --admin-token-file or --tls-dir too",
       usual, set_admin, [](const S& s) { return s.admin ? to_string(*s.admin) : std::string(); }},
      {"admin-token-file", "FILE", "File with the token that requests to --admin must carry; also used for --join",
       usual, file_name(&S::admin_token_file), [](const S& s) { return s.admin_token_file; }},
      {"tls-dir", "DIR",
       "Directory with ca.crt and this node's certificate and key, from 'keelctl cert'; turns on TLS for all ports",
       usual, file_name(&S::tls_dir), [](const S& s) { return s.tls_dir; }},
      {"tls-mode", "required|optional|off",
       "With --tls-dir: 'optional' also takes plain text, to turn TLS on node by node; 'off' speaks plain text even if "
       "the cluster requires TLS",
       usual, set_tls_mode, show_tls_mode},
      {"on-follower", "HOW",
       "What a follower does with commands that have keys: forward them to the leader, or reply MOVED as Redis Cluster "
       "does",
       changeable, set_on_follower,
       [](const S& s) { return std::string(s.on_follower == OnFollower::moved ? "moved" : "forward"); }},
      {"outage-errors", "YES|NO|AUTO",
       "Without a majority, reply CLUSTERDOWN, TRYAGAIN or TIMEOUT after command-timeout, instead of disconnecting "
       "clients as an outage of Redis does. auto: yes if you have changed command-timeout",
       changeable, set_outage_errors, shown_outage_errors},
      {"sentinel-name", "NAME", "The master's name for Sentinel clients, besides the cluster's name", usual,
       text_up_to(&S::sentinel_name, max_name_bytes), [](const S& s) { return s.sentinel_name; }},
      {"data", "DIR", "The data directory; created if it does not exist", required, set_data,
       [](const S& s) { return s.data; }},
      {"name", "NAME", "The cluster's name, the same on every node", usual, text_up_to(&S::name, max_name_bytes),
       [](const S& s) { return s.name; }},
      {"forget", "IDS",
       "Accept a new data directory from these peers, which have lost theirs; first read docs/guide/troubleshooting.md",
       one_start, set_forget, show_forget},
      {"let-time-go-back", "yes|no",
       "Repair a log whose time is far ahead because of a wrong clock; first read docs/guide/troubleshooting.md",
       one_start, yes_or_no(&S::let_time_go_back), shown_yes_or_no(&S::let_time_go_back)},
      {"election-timeout", "TIME",
       "How long a follower waits for a leader before it starts an election: between this and twice this", usual,
       duration_between(&S::election_timeout, 10ms, 60s), shown_duration(&S::election_timeout)},
      {"heartbeat", "TIME", "How often a leader sends heartbeats", usual, duration_between(&S::heartbeat, 1ms, 10s),
       shown_duration(&S::heartbeat)},
      {"disk-stall-timeout", "TIME", "A leader transfers leadership if one disk write takes longer; 0ms: never", usual,
       duration_between(&S::disk_stall_timeout, 0ms, 1h), shown_duration(&S::disk_stall_timeout)},
      {"absent-member-wait", "TIME",
       "How long a node whose last write was interrupted waits for absent members before an election", usual,
       duration_between(&S::absent_member_wait, 0ms, 24h), shown_duration(&S::absent_member_wait)},
      {"command-timeout", "TIME", "How long a client's command may wait for the cluster before it fails", changeable,
       duration_between(&S::command_timeout, 10ms, 600s), shown_duration(&S::command_timeout)},
      {"spin", "TIME", "How long the server busy-polls before it sleeps; trades CPU for latency", usual,
       duration_between(&S::spin, 0ms, 10ms), shown_duration(&S::spin)},
      {"segment-size", "SIZE", "Size of one log file", usual, size_between(&S::segment_size, 4 * kb, gb),
       shown_size(&S::segment_size)},
      {"max-log-bytes", "SIZE", "Maximum size of the log; when it is reached, writes fail with BUSY", usual,
       size_between(&S::max_log_bytes, 64 * kb, kb * kb * gb), shown_size(&S::max_log_bytes)},
      {"log-cache", "SIZE", "Memory for recent log entries, from which followers that lag are served", usual,
       size_between(&S::log_cache, mb, 64 * gb), shown_size(&S::log_cache)},
      {"snapshot-rate", "SIZE", "Maximum bytes a second of snapshots that are sent to other nodes; 0: no limit", usual,
       size_between(&S::snapshot_rate, 0, 1024 * gb), shown_size(&S::snapshot_rate)},
      {"max-append-bytes", "SIZE", "Maximum size of the entries in one append message; a larger entry is sent alone",
       usual, size_between(&S::max_append_bytes, kb, 4 * mb), shown_size(&S::max_append_bytes)},
      {"max-append-delay", "TIME", "How long a leader may gather commands for one batch while another is written",
       usual, duration_between(&S::max_append_delay, 0ms, 100ms), shown_duration(&S::max_append_delay)},
      {"max-append-entries", "N", "Maximum entries per append message", usual,
       number_between(&S::max_append_entries, 1, 65536), shown_number(&S::max_append_entries)},
      {"max-inflight-messages", "N", "Maximum unanswered append messages per peer", usual,
       number_between(&S::max_inflight_messages, 1, 4096), shown_number(&S::max_inflight_messages)},
      {"max-inflight-bytes", "SIZE", "Maximum size of the entries in unanswered append messages per peer", usual,
       size_between(&S::max_inflight_bytes, 64 * kb, gb), shown_size(&S::max_inflight_bytes)},
      {"max-uncommitted-bytes", "SIZE", "Maximum size of a leader's uncommitted commands; further writes wait", usual,
       size_between(&S::max_uncommitted_bytes, 16 * mb, 64 * gb), shown_size(&S::max_uncommitted_bytes)},
      {"max-apply-bytes", "SIZE", "Maximum size of the entries applied in one batch", usual,
       size_between(&S::max_apply_bytes, kb, 64 * mb), shown_size(&S::max_apply_bytes)},
      {"max-apply-entries", "N", "Maximum entries applied in one batch", usual,
       number_between(&S::max_apply_entries, 1, 1'000'000), shown_number(&S::max_apply_entries)},
      {"max-waiting-commands", "N", "Maximum writes in flight from this node's clients; further writes wait", usual,
       number_between(&S::max_waiting_commands, 1, 1'000'000), shown_number(&S::max_waiting_commands)},
      {"max-waiting-reads", "N", "Maximum reads that wait for confirmation; further reads fail with BUSY", usual,
       number_between(&S::max_waiting_reads, 1, 1'000'000), shown_number(&S::max_waiting_reads)},
      {"requirepass", "PASSWORD",
       "The password that clients must send with AUTH; prefer --requirepass-file, because other users can see flags",
       changeable, set_password, [](const S& s) { return s.password; }, true},
      {"requirepass-file", "FILE",
       "File with the password that clients must send with AUTH; a new one in it is accepted too", usual,
       file_name(&S::password_file), [](const S& s) { return s.password_file; }},
      {"protected-mode", "YES|NO", "Accept only clients on this machine unless a password is set", changeable,
       yes_or_no(&S::protected_mode), shown_yes_or_no(&S::protected_mode)},
      {"timeout", "SECONDS", "Close clients that have been idle for this long; 0: never", changeable, set_timeout,
       shown_number(&S::timeout)},
      {"max-clients", "N", "Maximum client connections", changeable, number_between(&S::max_clients, 1, 1'000'000),
       shown_number(&S::max_clients)},
      {"maxmemory", "SIZE",
       "Maximum memory for the data; beyond it writes fail with OOM. auto: a little less than half of the available "
       "memory",
       changeable, set_maxmemory, [](const S& s) { return s.maxmemory ? show_size(*s.maxmemory) : "auto"; }},
      {"max-bulk", "SIZE", "Maximum size of one argument", usual, size_between(&S::max_bulk, kb, 512 * mb),
       shown_size(&S::max_bulk)},
      {"max-request", "SIZE", "Maximum size of one request", usual, size_between(&S::max_request, kb, gb),
       shown_size(&S::max_request)},
      {"max-script-steps", "N", "Maximum work of a script, in steps of 20 to 50 ns; other commands wait meanwhile",
       changeable, number_between(&S::max_script_steps, 10'000, S::most_script_steps),
       shown_number(&S::max_script_steps)},
      {"max-client-output", "SIZE", "Maximum size of unsent replies per client; beyond it the connection is closed",
       changeable, size_between(&S::max_client_output, 64 * kb, 16 * gb), shown_size(&S::max_client_output)},
      {"max-client-memory", "SIZE", "Maximum memory for all client connections; beyond it the largest are closed",
       changeable, size_between(&S::max_client_memory, mb, 1024 * gb), shown_size(&S::max_client_memory)},
      {"log-level", "LEVELS", "trace, debug, info, warn, error or off; for a single subject: election=debug",
       changeable, set_log_level, [](const S& s) { return s.log_level.text(); }},
      {"trace", "FILE",
       "Append a trace of everything this node does to this file, for keel-sim; slows a node under load", usual,
       file_name(&S::trace), [](const S& s) { return s.trace; }},
  };
}

}  // namespace

std::span<const Setting> settings_table() {
  static const std::vector<Setting> table = make_table();
  return table;
}

}  // namespace keelkv
