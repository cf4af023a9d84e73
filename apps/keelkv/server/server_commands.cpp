// CONFIG and INFO.
#include <algorithm>
#include <expected>
#include <map>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "core/base/words.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/data/glob.hpp"
#include "keelkv/server/info.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/resource_limits.hpp"

namespace keelkv {

namespace {

// Redis parameters that common clients ask for, with values that match keelkv: every write is in a synced log before it
// is answered.
std::map<std::string, std::string> redis_parameters(const KvServer& server, const KvSettings& settings) {
  return {
      {"appendfsync", "always"},
      {"appendonly", "yes"},
      {"databases", fmt::format("{}", settings.on_follower == OnFollower::moved ? 1 : database_count)},
      {"maxclients", fmt::format("{}", settings.max_clients)},
      {"maxmemory", fmt::format("{}", max_memory(server.settings()))},
      {"maxmemory-policy", "noeviction"},
      {"maxmemory-clients", "0"},
      {"notify-keyspace-events", ""},
      {"port", fmt::format("{}", server.address().port)},
      {"proto-max-bulk-len", fmt::format("{}", settings.max_bulk)},
      {"save", ""},
  };
}

// Redis settings that affect no reply: how small collections are stored, when to clean up. They can be set, without
// effect. CONFIG GET shows Redis's defaults, which OBJECT ENCODING follows.
constexpr std::pair<std::string_view, std::string_view> redis_tuning[] = {
    {"active-expire-effort", "1"},
    {"activedefrag", "no"},
    {"activerehashing", "yes"},
    {"busy-reply-threshold", "5000"},
    {"dynamic-hz", "yes"},
    {"hash-max-listpack-entries", "128"},
    {"hash-max-listpack-value", "64"},
    {"hash-max-ziplist-entries", "128"},
    {"hash-max-ziplist-value", "64"},
    {"hll-sparse-max-bytes", "3000"},
    {"hz", "10"},
    {"latency-monitor-threshold", "0"},
    {"latency-tracking", "no"},
    {"lazyfree-lazy-eviction", "no"},
    {"lazyfree-lazy-expire", "no"},
    {"lazyfree-lazy-server-del", "no"},
    {"lazyfree-lazy-user-del", "no"},
    {"lazyfree-lazy-user-flush", "no"},
    {"lfu-decay-time", "1"},
    {"lfu-log-factor", "10"},
    {"list-compress-depth", "0"},
    {"list-max-listpack-size", "-2"},
    {"list-max-ziplist-size", "-2"},
    {"lua-time-limit", "5000"},
    {"maxmemory-samples", "5"},
    {"rdbcompression", "yes"},
    {"set-max-intset-entries", "512"},
    {"set-max-listpack-entries", "128"},
    {"set-max-listpack-value", "64"},
    {"slowlog-log-slower-than", "-1"},
    {"slowlog-max-len", "128"},
    {"stream-node-max-bytes", "4096"},
    {"stream-node-max-entries", "100"},
    {"tcp-keepalive", "300"},
    {"zset-max-listpack-entries", "128"},
    {"zset-max-listpack-value", "64"},
    {"zset-max-ziplist-entries", "128"},
    {"zset-max-ziplist-value", "64"},
};

void config_get(KvConnection& connection, Args args, RespWriter& reply) {
  const KvSettings& settings = connection.server().settings();
  auto known = redis_parameters(connection.server(), settings);
  for (const Setting& setting : settings_table())
    known.emplace(setting.name, setting.get(settings));
  known.insert(std::begin(redis_tuning), std::end(redis_tuning));
  GlobSteps steps;
  std::erase_if(known, [&](const auto& parameter) {
    return std::ranges::none_of(args.subspan(2), [&](std::string_view glob) {
      const bool is_name = glob.size() == parameter.first.size() && typed::same_name(glob, parameter.first);
      return is_name || matches_glob(glob, parameter.first, LetterCase::ignored, steps);
    });
  });
  if (steps.spent()) return reply.error(GlobSteps::error);
  reply.map(known.size());
  for (const auto& [name, value] : known) {
    reply.bulk(name);
    reply.bulk(value);
  }
}

std::string cannot_set(std::string_view name, std::string_view why) {
  return fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", name, why);
}

std::string nearest_setting(std::string_view name) {
  if (const auto instead = instead_of_redis_setting(name)) return fmt::format(": {}", *instead);
  std::vector<std::string_view> names;
  for (const Setting& setting : settings_table()) {
    if (setting.kind == SettingKind::changeable) names.push_back(setting.name);
  }
  return typed::suggestion(name, names);
}

struct Change {
  std::string_view name;  // as the client wrote it
  const Setting* setting = nullptr;
  std::string_view value;
};

// The requested changes, or the error to reply with if a name is unknown, not changeable, or given twice. Settings
// without effect are omitted.
std::expected<std::vector<Change>, std::string> changes_in(Args pairs, const KvServer& server) {
  const auto fixed = redis_parameters(server, server.settings());
  std::vector<Change> changes;
  for (std::size_t i = 0; i < pairs.size(); i += 2) {
    const std::string_view name = pairs[i];
    const auto is_name = [&](const auto& known) { return equal_ignoring_case(known.first, name); };
    if (std::ranges::any_of(redis_tuning, is_name)) continue;
    const Setting* const setting = find_setting(equal_ignoring_case(name, "maxclients") ? "max-clients" : name);
    const auto same = std::ranges::find_if(fixed, is_name);
    if (setting == nullptr && same != fixed.end() && same->second == pairs[i + 1]) continue;
    if (setting == nullptr && same == fixed.end()) {
      return std::unexpected(fmt::format("ERR Unknown option or number of arguments for CONFIG SET - '{}'{}", name,
                                         nearest_setting(name)));
    }
    if (equal_ignoring_case(name, "notify-keyspace-events"))
      return std::unexpected(cannot_set(name, "keelkv has no keyspace notifications"));
    if (setting == nullptr || setting->kind != SettingKind::changeable) {
      return std::unexpected(cannot_set(name, "can't set immutable config"));
    }
    if (std::ranges::find(changes, setting, &Change::setting) != changes.end()) {
      return std::unexpected(cannot_set(name, "duplicate parameter"));
    }
    changes.push_back({.name = name, .setting = setting, .value = pairs[i + 1]});
  }
  return changes;
}

// Changes all settings, or none if one is invalid.
void config_set(KvConnection& connection, Args args, RespWriter& reply) {
  KvSettings changed = connection.server().settings();
  const Args pairs = args.subspan(2);
  if (pairs.size() % 2 != 0) return reply.error(errors::syntax);
  const auto changes = changes_in(pairs, connection.server());
  if (!changes) return reply.error(changes.error());
  for (const Change& change : *changes) {
    if (const auto applied = apply_setting(*change.setting, changed, change.value); !applied) {
      return reply.error(cannot_set(change.name, applied.error().message));
    }
  }
  const std::uint64_t capacity = client_capacity(changed);
  if (changed.max_clients > std::max(capacity, connection.server().settings().max_clients)) {
    return reply.error(cannot_set("max-clients", fmt::format("the limit of open files allows {}", capacity)));
  }
  connection.server().settings() = changed;
  connection.server().settings_changed();
  for (const Change& change : *changes)
    connection.access().audit_change(fmt::format("CONFIG SET {}", change.setting->name));
  reply.ok();
}

void config_reset_stat(KvConnection& connection, Args, RespWriter& reply) {
  connection.server().counters() = {};
  reply.ok();
}

void info(KvConnection& connection, Args args, RespWriter& reply) {
  reply.text(info_text(connection.server(), args.subspan(1)));
}

const CommandSpec config_subcommands[] = {
    {"config|get", -3, config_get, {}, "server", "Returns the settings that match the patterns."},
    {"config|help", 2, list_subcommands, {}, "server", "Lists the subcommands."},
    {"config|resetstat", 2, config_reset_stat, {}, "server", "Sets the counters of INFO to zero."},
    {"config|set", -4, config_set, {}, "server", "Changes settings of this node until it is restarted."},
};

// In a script, TIME gives the time of the log entry instead: see ScriptCall.
void tell_time(KvConnection& connection, Args, RespWriter& reply) {
  ReadClock& clock = connection.server().read_clock();
  const std::int64_t now = clock.now();
  reply_time(now, clock.count_reading(now), reply);
}

const CommandSpec server_table[] = {
    {"config", -2, SessionHandler{nullptr}, {}, "server", "This node's settings.", Cost::arguments, config_subcommands},
    {"info", -1, info, {}, "server", "Describes this node: INFO [section ...]."},
    since_2({"time", 1, tell_time, {}, "server", "Returns the time in seconds since 1970, and microseconds."}),
};

}  // namespace

std::span<const CommandSpec> server_commands() { return server_table; }

}  // namespace keelkv
