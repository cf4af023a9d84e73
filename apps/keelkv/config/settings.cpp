// Finds and applies a setting, and checks that the settings fit together.
#include "keelkv/config/settings.hpp"

#include <algorithm>
#include <initializer_list>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/words.hpp"

namespace keelkv {
namespace {

bool is_same_port(const HostPort& one, const HostPort& other) {
  const auto covers = [](const HostPort& wide, const HostPort& narrow) {
    return wide.host == narrow.host || (wide.host == "0.0.0.0" && narrow.is_numeric() && !narrow.host.contains(':'));
  };
  return one.port != 0 && one.port == other.port && (covers(one, other) || covers(other, one));
}

// Requires that `settings.id` is in `settings.cluster`.
Result<void> check_own_ports(const KvSettings& settings) {
  const auto in_cluster = parse_host_port(std::ranges::find(settings.cluster, settings.id, &Member::id)->address);
  std::vector<std::pair<std::string_view, HostPort>> ports{
      {settings.bind ? "bind" : "this node in cluster", settings.bind.value_or(in_cluster.value_or(HostPort()))},
      {"listen", settings.listen}};
  if (settings.admin) ports.emplace_back("admin", *settings.admin);
  for (std::size_t later = 1; later < ports.size(); ++later) {
    for (const auto& [name, address] : std::span(ports).first(later)) {
      if (!is_same_port(address, ports[later].second)) continue;
      return fail(ErrorCode::invalid,
                  fmt::format("{} {} has the same port as {}: peers, clients and operators each need their own",
                              ports[later].first, to_string(ports[later].second), name));
    }
  }
  return {};
}

}  // namespace

const Setting* find_setting(std::string_view name) {
  const auto table = settings_table();
  const auto found = std::ranges::find_if(table, [&](const Setting& s) { return typed::same_name(s.name, name); });
  return found == table.end() ? nullptr : &*found;
}

std::optional<std::string_view> instead_of_redis_setting(std::string_view name) {
  const auto is_among = [&](std::initializer_list<std::string_view> names) {
    return std::ranges::any_of(names, [&](std::string_view each) { return typed::same_name(each, name); });
  };
  if (is_among({"tls-cert-file", "tls-key-file", "tls-key-file-pass", "tls-client-cert-file", "tls-client-key-file",
                "tls-client-key-file-pass", "tls-ca-cert-file", "tls-ca-cert-dir"})) {
    return "set tls-dir to a directory with ca.crt, node-ID.crt and node-ID.key";
  }
  if (is_among({"tls", "tls-port", "tls-cluster", "tls-replication"}))
    return "set tls-dir, and all ports speak TLS, also the one in listen";
  if (is_among({"tls-auth-clients"})) return "with tls-dir, each client needs a user's certificate or a password";
  if (is_among({"tls-protocols", "tls-ciphers", "tls-ciphersuites", "tls-prefer-server-ciphers", "tls-dh-params-file",
                "tls-session-caching", "tls-session-cache-size", "tls-session-cache-timeout"})) {
    return "with tls-dir, keelkv speaks TLS 1.3 and needs no tuning";
  }
  if (is_among({"user", "aclfile", "acllog-max-len", "acl-pubsub-default"}))
    return "the cluster stores its users; add them with ACL SETUSER or 'keelctl user'";
  return std::nullopt;
}

Result<void> apply_setting(const Setting& setting, KvSettings& settings, std::string_view value) {
  if (auto set = setting.set(settings, value); !set) {
    return fail(ErrorCode::invalid,
                fmt::format("{} '{}': {}", setting.name, setting.secret ? "***" : excerpt(value), set.error().message));
  }
  return {};
}

Result<void> validate(const KvSettings& settings) {
  const auto invalid = [](std::string text) { return fail(ErrorCode::invalid, std::move(text)); };
  const auto same_id = [&](const Member& member) { return member.id == settings.id; };
  if (std::ranges::none_of(settings.cluster, same_id)) {
    return invalid(fmt::format("id {} is not in cluster {}", settings.id.value(), list_of(settings.cluster)));
  }
  if (!settings.first_cluster.empty() &&
      !std::ranges::equal(settings.first_cluster, settings.cluster, {}, &Member::id, &Member::id)) {
    return invalid(fmt::format("first-cluster {} has different ids than cluster {}", list_of(settings.first_cluster),
                               list_of(settings.cluster)));
  }
  if (auto apart = check_own_ports(settings); !apart) return apart;
  if (settings.start == Start::new_cluster && !settings.join.empty())
    return invalid("start new founds a cluster, and join enters one that exists: leave out one of the two");
  if (settings.tls_mode == TlsMode::optional && settings.tls_dir.empty())
    return invalid("tls-mode optional needs tls-dir, the directory with this node's certificate");
  if (settings.heartbeat * 3 > settings.election_timeout) {
    return invalid(fmt::format("heartbeat {} is too long for election-timeout {}: it must be at most a third of it",
                               show_duration(settings.heartbeat), show_duration(settings.election_timeout)));
  }
  if (settings.segment_size % 4096 != 0) {
    return invalid(fmt::format("segment-size {} is not a multiple of 4kb", show_size(settings.segment_size)));
  }
  if (settings.segment_size * 3 > settings.max_log_bytes) {
    return invalid(fmt::format("segment-size {} is too large for max-log-bytes {}: it must be at most a third of it",
                               show_size(settings.segment_size), show_size(settings.max_log_bytes)));
  }
  if (settings.max_bulk > settings.max_request) {
    return invalid(fmt::format("max-bulk {} is larger than max-request {}", show_size(settings.max_bulk),
                               show_size(settings.max_request)));
  }
  return {};
}

}  // namespace keelkv
