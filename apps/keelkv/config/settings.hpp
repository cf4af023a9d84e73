#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/units.hpp"
#include "keel/base/error.hpp"
#include "keel/base/time.hpp"
#include "keel/port/event_log.hpp"
#include "keel/port/start.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/transport/tls_options.hpp"
#include "keelkv/config/addresses.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

using apps::parse_duration;
using apps::parse_size;
using apps::show_duration;
using apps::show_size;

// What a follower does with a command that has keys.
enum class OnFollower : std::uint8_t {
  forward,  // forwards writes to the leader, and answers reads itself
  moved,    // redirects the client to the leader, as Redis Cluster does
};

struct KvSettings {
  NodeId id{};
  std::optional<std::string> id_host;  // the host name that was given for `id`; resolve_id() must follow
  std::vector<Member> cluster;
  std::vector<HostPort> join;           // admin ports of an existing cluster; empty: this node founds one
  std::vector<Member> first_cluster;    // `cluster` as it was at the cluster's first start; empty: unchanged since
  std::optional<HostPort> own_address;  // needed if this node is not in `cluster`
  std::optional<HostPort> bind;
  HostPort listen;
  std::optional<HostPort> advertise;
  std::optional<HostPort> admin;
  std::string admin_token_file;
  std::string tls_dir;  // empty: no TLS
  TlsMode tls_mode = TlsMode::required;
  OnFollower on_follower = OnFollower::forward;
  std::string data;
  std::string name = "keelkv";
  std::string sentinel_name = "mymaster";
  std::optional<bool> outage_errors;  // empty: `auto`
  std::vector<NodeId> forget;
  Start start = Start::join_or_found;
  bool let_time_go_back = false;

  Duration election_timeout = std::chrono::seconds(1);
  Duration heartbeat = std::chrono::milliseconds(100);
  Duration disk_stall_timeout = std::chrono::seconds(4);
  Duration absent_member_wait = std::chrono::seconds(15);
  static constexpr Duration usual_command_timeout = std::chrono::seconds(5);
  Duration command_timeout = usual_command_timeout;
  Duration spin{};
  std::uint64_t segment_size = 16u << 20;
  std::uint64_t max_log_bytes = 4ull << 30;
  std::uint64_t log_cache = 64u << 20;
  std::uint64_t snapshot_rate = 0;  // bytes per second; 0: no limit
  std::uint64_t max_append_bytes = 1u << 20;
  Duration max_append_delay = std::chrono::milliseconds(2);
  std::uint64_t max_append_entries = 4096;
  std::uint64_t max_inflight_messages = 64;
  std::uint64_t max_inflight_bytes = 32u << 20;
  std::uint64_t max_uncommitted_bytes = 128u << 20;
  std::uint64_t max_apply_bytes = 1u << 20;
  std::uint64_t max_apply_entries = 4096;
  std::uint64_t max_waiting_commands = 1u << 16;
  std::uint64_t max_waiting_reads = 1u << 16;
  std::string password;       // empty: no password required
  std::string password_file;  // where `password` was read at the start, or empty
  bool protected_mode = true;
  std::uint64_t timeout = 0;  // seconds; 0: never
  std::uint64_t max_clients = 10000;
  std::optional<std::uint64_t> maxmemory;  // for the data; none: chosen by max_memory(). 0: no limit
  std::uint64_t max_bulk = 64u << 20;
  std::uint64_t max_request = 128u << 20;
  static constexpr std::uint64_t most_script_steps = 1'000'000'000;
  static constexpr std::uint64_t usual_script_steps = 300'000'000;
  std::uint64_t max_script_steps = usual_script_steps;
  std::uint64_t max_client_output = 64u << 20;
  std::uint64_t max_client_memory = 1u << 30;
  LogLevels log_level = *LogLevels::parse("warn,audit=info");
  std::string trace;  // file name; empty: no trace

  std::string config_file;            // what --config named, or empty
  std::vector<std::string> warnings;  // about `config_file` and the flags, for the log

  // Where peers reach this node. Empty only in settings that validate() refuses.
  [[nodiscard]] std::string address_for_peers() const;
  [[nodiscard]] bool has_tls() const { return !tls_dir.empty() && tls_mode != TlsMode::off; }
  // Whether an outage looks to clients like one of Redis: see server/kv_outage.cpp. Whoever has chosen a
  // command-timeout expects an error after that time.
  [[nodiscard]] bool hides_outages() const {
    return !outage_errors.value_or(command_timeout != usual_command_timeout) && on_follower == OnFollower::forward;
  }
  // How long after command-timeout a client still waits for the outcome of a write that may be in the log.
  [[nodiscard]] Duration outcome_wait() const { return std::chrono::minutes(hides_outages() ? 2 : 0); }
};

enum class SettingKind : std::uint8_t {
  usual,
  required,
  changeable,  // by CONFIG SET, at run time
  one_start,   // applies to a single start: not allowed in a configuration file
};

// One row for each setting, shared by the command line, the environment, the configuration file and CONFIG.
struct Setting {
  std::string_view name;   // the flag without dashes, and the key in the configuration file
  std::string_view value;  // placeholder for the value in the help text
  std::string_view help;
  SettingKind kind = SettingKind::usual;
  // Error: `invalid`, with the allowed values; the caller adds the setting's name and the given value.
  std::function<Result<void>(KvSettings&, std::string_view)> set;
  std::function<std::string(const KvSettings&)> get;
  bool secret = false;  // shown only by CONFIG GET

  [[nodiscard]] bool is_path() const { return value == "FILE" || value == "DIR"; }
  // Whether the value is taken literally, even if it looks like a number.
  [[nodiscard]] bool is_text() const { return is_path() || value == "NAME" || value == "PASSWORD"; }
  [[nodiscard]] bool is_list() const {
    return value == "LIST" || value == "IDS" || value == "LEVELS" || value.ends_with(",...");
  }
};
[[nodiscard]] std::span<const Setting> settings_table();
// Finds a setting by its name, in any letter case and with '_' for '-'. Null if there is none.
[[nodiscard]] const Setting* find_setting(std::string_view name);
// What to use for one of Redis's settings about TLS or users; none for any other name.
[[nodiscard]] std::optional<std::string_view> instead_of_redis_setting(std::string_view name);
// The error names the setting, the value, and what is allowed. A `label` takes the place of the setting's name.
[[nodiscard]] Result<void> apply_setting(const Setting& setting, KvSettings& settings, std::string_view value,
                                         std::string_view label = {});
// Sets `id` from `id_host`, if that was given. Call it after all settings are applied, because `cluster` has a say.
[[nodiscard]] Result<void> resolve_id(KvSettings& settings);

// A setting that does not fit the others. Its name and `problem` form a sentence.
struct SettingConflict {
  std::string_view name;
  std::string problem;
};
// Checks that the settings are consistent with each other.
[[nodiscard]] std::expected<void, SettingConflict> validate(const KvSettings& settings);

// One line of the configuration file, which is TOML: `name = value`, with the flags' names. A value is a string in the
// flag's format, a number, a boolean, or, for a list, an array of those.
struct ConfigEntry {
  const Setting* setting;
  std::string value;
  std::size_t line;
};
// `path` is used in error messages, which name the line and the allowed values. Errors: `invalid`; `io` if the file
// cannot be read.
[[nodiscard]] Result<std::vector<ConfigEntry>> parse_config(std::string_view text, std::string_view path);
[[nodiscard]] Result<std::vector<ConfigEntry>> read_config(const std::string& path);
// All settings as a configuration file, except those that apply to a single start.
[[nodiscard]] std::string show_config(const KvSettings& settings);

// Parses the command line and the environment's NAME=VALUE entries, and the configuration file that they name. Flags
// override the environment, which overrides the file. EarlyExit is returned when there is nothing to start: what to
// print, and the exit status, which is 0 for --help, --version and --print-config.
struct EarlyExit {
  int status = 0;
  std::string text;  // an error is one line, without a line end
};
[[nodiscard]] std::expected<KvSettings, EarlyExit> parse_flags(int argc, const char* const* argv,
                                                               std::span<const std::string_view> environment = {});

}  // namespace keelkv
