#include "keelkv/config/setting_values.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "common/paths.hpp"
#include "core/base/words.hpp"
#include "runtime/transport/own_host_name.hpp"

namespace keelkv::setting_values {

Apply duration_between(Duration KvSettings::* field, Duration least, Duration most) {
  return [=](KvSettings& settings, std::string_view text) -> Result<void> {
    const auto value = parse_duration(text);
    if (!value || *value < least || *value > most) {
      return fail(ErrorCode::invalid, fmt::format("expected a time from {} to {}, such as 250ms or 5s",
                                                  show_duration(least), show_duration(most)));
    }
    settings.*field = *value;
    return {};
  };
}

Apply size_between(std::uint64_t KvSettings::* field, std::uint64_t least, std::uint64_t most) {
  return [=](KvSettings& settings, std::string_view text) -> Result<void> {
    const auto value = parse_size(text);
    if (!value || *value < least || *value > most) {
      return fail(ErrorCode::invalid,
                  fmt::format("expected a size from {} to {}, in bytes or with the unit kb, mb or gb", show_size(least),
                              show_size(most)));
    }
    settings.*field = *value;
    return {};
  };
}

Apply number_between(std::uint64_t KvSettings::* field, std::uint64_t least, std::uint64_t most) {
  return [=](KvSettings& settings, std::string_view text) -> Result<void> {
    const auto value = units::parse_number(text);
    if (!value || *value < least || *value > most) {
      return fail(ErrorCode::invalid, fmt::format("expected an integer from {} to {}", least, most));
    }
    settings.*field = *value;
    return {};
  };
}

Show shown_duration(Duration KvSettings::* field) {
  return [=](const KvSettings& settings) { return show_duration(settings.*field); };
}
Show shown_size(std::uint64_t KvSettings::* field) {
  return [=](const KvSettings& settings) { return show_size(settings.*field); };
}
Show shown_number(std::uint64_t KvSettings::* field) {
  return [=](const KvSettings& settings) { return fmt::format("{}", settings.*field); };
}

Result<void> set_id(KvSettings& settings, std::string_view text) {
  text = typed::trimmed(text);
  settings.id_host.reset();
  if (!text.empty() && !units::parse_number(text)) {
    settings.id_host = typed::same_name(text, "hostname") ? keel::own_host_name() : std::string(text);
    return {};
  }
  const auto id = parse_node_id(text);
  if (!id) return std::unexpected(id.error());
  settings.id = *id;
  return {};
}

Apply members_in(std::vector<Member> KvSettings::* field) {
  return [=](KvSettings& settings, std::string_view list) -> Result<void> {
    auto members = parse_members(list);
    if (!members) return std::unexpected(members.error());
    settings.*field = std::move(*members);
    return {};
  };
}

constexpr std::array<std::pair<std::string_view, Start>, 3> start_names{
    {{"join-or-found", Start::join_or_found}, {"new", Start::new_cluster}, {"existing", Start::existing}}};

Result<void> set_start(KvSettings& settings, std::string_view text) {
  const auto named =
      std::ranges::find_if(start_names, [&](const auto& each) { return typed::same_name(each.first, text); });
  if (named == start_names.end()) {
    const std::array names{start_names[0].first, start_names[1].first, start_names[2].first};
    return fail(ErrorCode::invalid, "expected join-or-found, new or existing" + typed::suggestion(text, names));
  }
  settings.start = named->second;
  return {};
}

std::string show_start(const KvSettings& settings) {
  return std::string(
      std::ranges::find(start_names, settings.start, [](const auto& each) { return each.second; })->first);
}

constexpr std::array<std::string_view, 3> tls_mode_names{"required", "optional", "off"};  // in the order of TlsMode

Result<void> set_tls_mode(KvSettings& settings, std::string_view text) {
  const auto named = std::ranges::find_if(tls_mode_names, [&](auto name) { return typed::same_name(name, text); });
  if (named == tls_mode_names.end())
    return fail(ErrorCode::invalid, "expected required, optional or off" + typed::suggestion(text, tls_mode_names));
  settings.tls_mode = static_cast<TlsMode>(named - tls_mode_names.begin());
  return {};
}

std::string show_tls_mode(const KvSettings& settings) {
  return std::string(tls_mode_names.at(std::to_underlying(settings.tls_mode)));
}

Result<void> set_forget(KvSettings& settings, std::string_view list) {
  std::vector<NodeId> peers;
  for (const std::string_view item : typed::items_of(list)) {
    const auto id = parse_node_id(item);
    if (!id) return std::unexpected(id.error());
    peers.push_back(*id);
  }
  if (peers.size() > max_members)
    return fail(ErrorCode::invalid, fmt::format("too many ids: at most {} are allowed", max_members));
  settings.forget = std::move(peers);
  return {};
}

std::string show_forget(const KvSettings& settings) {
  std::string text;
  for (const NodeId peer : settings.forget)
    text += fmt::format("{}{}", text.empty() ? "" : ",", peer.value());
  return text;
}

Result<void> set_listen(KvSettings& settings, std::string_view text) {
  auto address = parse_host_port(text, "redis");
  if (!address) return std::unexpected(address.error());
  settings.listen = std::move(*address);
  return {};
}

Result<void> set_bind(KvSettings& settings, std::string_view text) {
  settings.bind.reset();
  if (text.empty()) return {};
  auto address = parse_host_port(text);
  if (!address) return std::unexpected(address.error());
  if (address->port == 0) {
    return fail(ErrorCode::invalid, "expected HOST:PORT; the port must not be 0, because peers must know it");
  }
  settings.bind = std::move(*address);
  return {};
}

Result<void> set_own_address(KvSettings& settings, std::string_view text) {
  settings.own_address.reset();
  if (text.empty()) return {};
  auto address = parse_host_port(text);
  if (!address) return std::unexpected(address.error());
  if (address->port == 0 || is_wildcard(address->host))
    return fail(ErrorCode::invalid,
                "expected HOST:PORT as peers reach it, without port 0 or a wildcard; bind says where to listen");
  settings.own_address = std::move(*address);
  return {};
}

Result<void> set_advertise(KvSettings& settings, std::string_view text) {
  settings.advertise.reset();
  if (text.empty()) return {};
  auto address = parse_host_port(text, "redis");
  if (!address) return std::unexpected(address.error());
  if (address->port == 0)
    return fail(ErrorCode::invalid, "expected HOST:PORT as clients reach it; the port must not be 0");
  if (address->text().size() > max_name_bytes)
    return fail(ErrorCode::invalid, fmt::format("too long: at most {} bytes", max_name_bytes));
  settings.advertise = std::move(*address);
  return {};
}

Result<void> set_admin(KvSettings& settings, std::string_view text) {
  settings.admin.reset();
  if (text.empty()) return {};
  auto address = parse_host_port(text, "http");
  if (!address) return std::unexpected(address.error());
  settings.admin = std::move(*address);
  return {};
}

Result<void> set_join(KvSettings& settings, std::string_view list) {
  std::vector<HostPort> ports;
  for (const std::string_view item : typed::items_of(list)) {
    auto address = parse_host_port(item, "http");
    if (!address) return std::unexpected(address.error());
    ports.push_back(std::move(*address));
  }
  if (ports.size() > max_members)
    return fail(ErrorCode::invalid, fmt::format("too many addresses: at most {} are allowed", max_members));
  settings.join = std::move(ports);
  return {};
}

std::string show_join(const KvSettings& settings) {
  std::string text;
  for (const HostPort& port : settings.join)
    text += (text.empty() ? "" : ",") + to_string(port);
  return text;
}

Result<void> set_on_follower(KvSettings& settings, std::string_view text) {
  const bool is_moved = typed::same_name(text, "moved");
  constexpr std::array<std::string_view, 2> names{"forward", "moved"};
  if (!typed::find_name(text, names))
    return fail(ErrorCode::invalid, "expected forward or moved" + typed::suggestion(text, names));
  settings.on_follower = is_moved ? OnFollower::moved : OnFollower::forward;
  return {};
}

Result<void> set_outage_errors(KvSettings& settings, std::string_view text) {
  const auto value = typed::parse_boolean(text);
  if (!value && !typed::same_name(text, "auto")) return fail(ErrorCode::invalid, "expected yes, no or auto");
  settings.outage_errors = value;
  return {};
}

std::string shown_outage_errors(const KvSettings& settings) {
  if (!settings.outage_errors) return "auto";
  return *settings.outage_errors ? "yes" : "no";
}

Apply yes_or_no(bool KvSettings::* field) {
  return [field](KvSettings& settings, std::string_view text) -> Result<void> {
    const auto value = typed::parse_boolean(text);
    if (!value) return fail(ErrorCode::invalid, "expected yes or no");
    settings.*field = *value;
    return {};
  };
}
Show shown_yes_or_no(bool KvSettings::* field) {
  return [field](const KvSettings& settings) { return std::string(settings.*field ? "yes" : "no"); };
}

Result<void> set_password(KvSettings& settings, std::string_view text) {
  constexpr std::size_t most = 512;
  if (text.size() > most) return fail(ErrorCode::invalid, fmt::format("too long: at most {} bytes", most));
  settings.password = text;
  return {};
}

Apply file_name(std::string KvSettings::* field) {
  return [=](KvSettings& settings, std::string_view text) -> Result<void> {
    auto path = apps::parse_path(text);
    if (!path) return std::unexpected(path.error());
    settings.*field = std::move(*path);
    return {};
  };
}

Result<void> set_data(KvSettings& settings, std::string_view text) {
  if (text.empty()) return fail(ErrorCode::invalid, "expected the name of a directory");
  return file_name(&KvSettings::data)(settings, text);
}

Result<void> set_timeout(KvSettings& settings, std::string_view text) {
  constexpr std::chrono::seconds second(1);
  constexpr auto most = 31'536'000 * second;
  const auto time = units::parse_seconds(text);
  if (!time || *time % second != Duration() || *time > most)
    return fail(ErrorCode::invalid,
                fmt::format("expected whole seconds from 0 to {}, such as 300 or 5m", most.count()));
  settings.timeout = static_cast<std::uint64_t>(*time / second);
  return {};
}

Apply text_up_to(std::string KvSettings::* field, std::size_t most) {
  return [=](KvSettings& settings, std::string_view text) -> Result<void> {
    if (text.empty() || text.size() > most) {
      return fail(ErrorCode::invalid, fmt::format("expected 1 to {} bytes of text", most));
    }
    settings.*field = text;
    return {};
  };
}

Result<void> set_maxmemory(KvSettings& settings, std::string_view text) {
  settings.maxmemory = typed::same_name(text, "auto") ? std::nullopt : parse_size(text);
  if (settings.maxmemory || typed::same_name(text, "auto")) return {};
  return fail(ErrorCode::invalid, "expected auto, 0 for no limit, or a size in bytes or with the unit kb, mb or gb");
}

Result<void> set_log_level(KvSettings& settings, std::string_view text) {
  const auto levels = LogLevels::parse(text);
  if (!levels) return std::unexpected(levels.error());
  settings.log_level = *levels;
  return {};
}

}  // namespace keelkv::setting_values
