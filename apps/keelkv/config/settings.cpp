// Finds and applies a setting, and checks that the settings fit together.
#include "keelkv/config/settings.hpp"

#include <algorithm>
#include <initializer_list>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/words.hpp"
#include "runtime/net/same_address.hpp"

namespace keelkv {
namespace {

std::unexpected<SettingConflict> conflict_of(std::string_view name, std::string problem) {
  return std::unexpected(SettingConflict{name, std::move(problem)});
}

bool is_same_port(const HostPort& one, const HostPort& other) {
  const auto covers = [](const HostPort& wide, const HostPort& narrow) {
    return wide.host == narrow.host || (wide.host == "0.0.0.0" && narrow.is_numeric() && !narrow.host.contains(':'));
  };
  return one.port != 0 && one.port == other.port && (covers(one, other) || covers(other, one));
}

std::expected<void, SettingConflict> check_own_address(const KvSettings& settings) {
  const std::uint64_t id = settings.id.value();
  const std::string own = settings.address_for_peers();
  if (own.empty()) {
    const std::string host = settings.id_host ? fmt::format(" (from '{}')", excerpt(*settings.id_host)) : "";
    return conflict_of(
        "id",
        fmt::format("{}{} is not in cluster {}: correct one of them, or set own-address and join to add this node", id,
                    host, list_of(settings.cluster)));
  }
  if (!settings.own_address) return {};
  const std::string given = to_string(*settings.own_address);
  const auto refuse = [&](std::string_view problem) {
    return conflict_of("own-address", fmt::format("{} {}", given, problem));
  };
  const auto is_given = [&](const std::string& text) {
    const auto address = HostPort::parse(text);
    return address && keel::net::is_same_address(*address, *settings.own_address);
  };
  if (std::ranges::count(settings.cluster, settings.id, &Member::id) > 0) {
    if (is_given(own)) return {};
    return refuse(fmt::format("differs from {}={} in cluster: correct one of them", id, own));
  }
  if (const auto twin = std::ranges::find_if(settings.cluster, is_given, &Member::address);
      twin != settings.cluster.end())
    return refuse(fmt::format("belongs to member {} in cluster, but this node has id {}", twin->id.value(), id));
  if (settings.join.empty()) return refuse("needs join, because a node that is not in cluster can only join");
  return {};
}

std::expected<void, SettingConflict> check_own_ports(const KvSettings& settings) {
  const auto for_peers = parse_host_port(settings.address_for_peers());
  const char* const source = settings.own_address ? "own-address" : "this node in cluster";
  std::vector<std::pair<std::string_view, HostPort>> ports{
      {settings.bind ? "bind" : source, settings.bind.value_or(for_peers.value_or(HostPort()))},
      {"listen", settings.listen}};
  if (settings.admin) ports.emplace_back("admin", *settings.admin);
  for (std::size_t later = 1; later < ports.size(); ++later) {
    for (const auto& [name, address] : std::span(ports).first(later)) {
      if (!is_same_port(address, ports[later].second)) continue;
      return conflict_of(ports[later].first,
                         fmt::format("{} has the same port as {}: peers, clients and operators each need their own",
                                     to_string(ports[later].second), name));
    }
  }
  return {};
}

}  // namespace

std::string KvSettings::address_for_peers() const {
  if (const auto listed = std::ranges::find(cluster, id, &Member::id); listed != cluster.end()) return listed->address;
  return own_address ? to_string(*own_address) : "";
}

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

Result<void> apply_setting(const Setting& setting, KvSettings& settings, std::string_view value,
                           std::string_view label) {
  if (auto set = setting.set(settings, value); !set) {
    return fail(ErrorCode::invalid, fmt::format("{} '{}': {}", label.empty() ? setting.name : label,
                                                setting.secret ? "***" : excerpt(value), set.error().message));
  }
  return {};
}

Result<void> resolve_id(KvSettings& settings) {
  if (!settings.id_host) return {};
  KEEL_ASSIGN(settings.id, id_of_host(*settings.id_host, settings.cluster));
  return {};
}

std::expected<void, SettingConflict> validate(const KvSettings& settings) {
  KEEL_TRY(check_own_address(settings));
  if (!settings.first_cluster.empty() &&
      !std::ranges::equal(settings.first_cluster, settings.cluster, {}, &Member::id, &Member::id)) {
    return conflict_of("first-cluster", fmt::format("{} has different ids than cluster {}",
                                                    list_of(settings.first_cluster), list_of(settings.cluster)));
  }
  if (auto apart = check_own_ports(settings); !apart) return apart;
  if (settings.tls_mode == TlsMode::optional && settings.tls_dir.empty())
    return conflict_of("tls-mode", "optional needs tls-dir, the directory with this node's certificate");
  if (settings.heartbeat * 3 > settings.election_timeout) {
    return conflict_of("heartbeat",
                       fmt::format("{} is too long for election-timeout {}: it must be at most a third of it",
                                   show_duration(settings.heartbeat), show_duration(settings.election_timeout)));
  }
  if (settings.segment_size % 4096 != 0) {
    return conflict_of("segment-size", fmt::format("{} is not a multiple of 4kb", show_size(settings.segment_size)));
  }
  if (settings.segment_size * 3 > settings.max_log_bytes) {
    return conflict_of("segment-size",
                       fmt::format("{} is too large for max-log-bytes {}: it must be at most a third of it",
                                   show_size(settings.segment_size), show_size(settings.max_log_bytes)));
  }
  if (settings.max_bulk > settings.max_request) {
    return conflict_of("max-bulk", fmt::format("{} is larger than max-request {}", show_size(settings.max_bulk),
                                               show_size(settings.max_request)));
  }
  return {};
}

}  // namespace keelkv
