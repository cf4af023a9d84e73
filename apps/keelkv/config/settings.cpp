#include "keelkv/config/settings.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include <fmt/format.h>

#include "keelkv/data/letter_case.hpp"
#include "keelkv/data/numbers.hpp"

namespace keelkv {

namespace {

using Apply = std::function<Result<void>(KvSettings&, std::string_view)>;
using Show = std::function<std::string(const KvSettings&)>;

struct Unit {
  std::string_view name;
  std::uint64_t factor;
};
constexpr Unit time_units[] = {{"ms", 1'000'000}, {"us", 1'000}, {"s", 1'000'000'000}, {"m", 60'000'000'000}};
constexpr Unit size_units[] = {{"", 1},          {"k", 1u << 10}, {"kb", 1u << 10}, {"m", 1u << 20},
                               {"mb", 1u << 20}, {"g", 1u << 30}, {"gb", 1u << 30}};

// An integer followed by one of `units`. None if it cannot be parsed or overflows.
std::optional<std::uint64_t> parse_quantity(std::string_view text, std::span<const Unit> units) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, number);
  if (parsed.ec != std::errc{}) return std::nullopt;
  const std::string_view suffix(parsed.ptr, static_cast<std::size_t>(end - parsed.ptr));
  const auto unit =
      std::ranges::find_if(units, [&](const Unit& known) { return equal_ignoring_case(known.name, suffix); });
  std::uint64_t value = 0;
  if (unit == units.end() || __builtin_mul_overflow(number, unit->factor, &value)) return std::nullopt;
  return value;
}

std::string show_size(std::uint64_t size) {
  for (const auto& [name, factor] : {Unit{"gb", 1u << 30}, Unit{"mb", 1u << 20}, Unit{"kb", 1u << 10}}) {
    if (size >= factor && size % factor == 0) return fmt::format("{}{}", size / factor, name);
  }
  return fmt::format("{}", size);
}

Apply duration_between(Duration KvSettings::* field, Duration least, Duration most) {
  return [=](KvSettings& settings, std::string_view text) -> Result<void> {
    const auto value = parse_quantity(text, time_units);
    const auto in_range = [&](std::uint64_t ns) {
      return ns >= static_cast<std::uint64_t>(least.count()) && ns <= static_cast<std::uint64_t>(most.count());
    };
    if (!value || !in_range(*value)) {
      return fail(ErrorCode::invalid, fmt::format("expected a time from {} to {}, such as 250ms or 5s",
                                                  show_duration(least), show_duration(most)));
    }
    settings.*field = Duration(static_cast<Duration::rep>(*value));
    return {};
  };
}

Apply size_between(std::uint64_t KvSettings::* field, std::uint64_t least, std::uint64_t most) {
  return [=](KvSettings& settings, std::string_view text) -> Result<void> {
    const auto value = parse_quantity(text, size_units);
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
    const auto value = parse_integer(text);
    if (!value || *value < 0 || static_cast<std::uint64_t>(*value) < least ||
        static_cast<std::uint64_t>(*value) > most) {
      return fail(ErrorCode::invalid, fmt::format("expected an integer from {} to {}", least, most));
    }
    settings.*field = static_cast<std::uint64_t>(*value);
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

Result<NodeId> parse_id(std::string_view text) {
  const auto id = parse_integer(text);
  if (!id || *id < 1)
    return fail(ErrorCode::invalid, fmt::format("invalid node id '{}': expected a positive integer", text));
  return NodeId(static_cast<std::uint64_t>(*id));
}

Result<void> set_id(KvSettings& settings, std::string_view text) {
  const auto id = parse_id(text);
  if (!id) return std::unexpected(id.error());
  settings.id = *id;
  return {};
}

// "1=127.0.0.1:7101,2=127.0.0.1:7102"
Result<std::vector<Member>> parse_members(std::string_view list) {
  std::vector<Member> members;
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(','));
    list.remove_prefix(std::min(item.size() + 1, list.size()));
    const std::size_t equals = item.find('=');
    if (equals == std::string_view::npos) {
      return fail(ErrorCode::invalid,
                  fmt::format("invalid member '{}': expected ID=HOST:PORT, with members separated by commas", item));
    }
    const auto id = parse_id(item.substr(0, equals));
    if (!id) return std::unexpected(id.error());
    const auto address = parse_host_port(item.substr(equals + 1));
    if (!address) return std::unexpected(address.error());
    if (address->port == 0)
      return fail(ErrorCode::invalid, fmt::format("invalid member '{}': the port must not be 0", item));
    members.push_back({.id = *id, .address = to_string(*address)});
  }
  if (members.size() > max_members)
    return fail(ErrorCode::invalid, fmt::format("too many members: at most {} are allowed", max_members));
  std::ranges::sort(members, {}, &Member::id);
  const auto twin = std::ranges::adjacent_find(members, {}, &Member::id);
  if (twin != members.end()) return fail(ErrorCode::invalid, fmt::format("duplicate member id {}", twin->id.value()));
  return members;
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
    {{"auto", Start::automatic}, {"new", Start::new_cluster}, {"existing", Start::existing}}};

Result<void> set_start(KvSettings& settings, std::string_view text) {
  const auto named =
      std::ranges::find_if(start_names, [&](const auto& each) { return equal_ignoring_case(each.first, text); });
  if (named == start_names.end()) return fail(ErrorCode::invalid, "expected new, existing or auto");
  settings.start = named->second;
  return {};
}

std::string show_start(const KvSettings& settings) {
  return std::string(
      std::ranges::find(start_names, settings.start, [](const auto& each) { return each.second; })->first);
}

Result<void> set_forget(KvSettings& settings, std::string_view list) {
  std::vector<NodeId> peers;
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(','));
    list.remove_prefix(std::min(item.size() + 1, list.size()));
    const auto id = parse_id(item);
    if (!id) return std::unexpected(id.error());
    peers.push_back(*id);
  }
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
  auto address = parse_host_port(text);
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

Result<void> set_advertise(KvSettings& settings, std::string_view text) {
  settings.advertise.reset();
  if (text.empty()) return {};
  auto address = parse_host_port(text);
  if (!address) return std::unexpected(address.error());
  if (address->port == 0)
    return fail(ErrorCode::invalid, "expected HOST:PORT as clients reach it; the port must not be 0");
  if (text.size() > max_name_bytes)
    return fail(ErrorCode::invalid, fmt::format("too long: at most {} bytes", max_name_bytes));
  settings.advertise = std::move(*address);
  return {};
}

Result<void> set_admin(KvSettings& settings, std::string_view text) {
  settings.admin.reset();
  if (text.empty()) return {};
  auto address = parse_host_port(text);
  if (!address) return std::unexpected(address.error());
  settings.admin = std::move(*address);
  return {};
}

Result<void> set_join(KvSettings& settings, std::string_view list) {
  std::vector<HostPort> ports;
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(','));
    list.remove_prefix(std::min(item.size() + 1, list.size()));
    auto address = parse_host_port(item);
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
  if (text != "forward" && text != "moved") return fail(ErrorCode::invalid, "expected forward or moved");
  settings.on_follower = text == "moved" ? OnFollower::moved : OnFollower::forward;
  return {};
}

auto yes_or_no(bool KvSettings::* field) {
  return [field](KvSettings& settings, std::string_view text) -> Result<void> {
    if (text != "yes" && text != "no") return fail(ErrorCode::invalid, "expected yes or no");
    settings.*field = text == "yes";
    return {};
  };
}
auto shown_yes_or_no(bool KvSettings::* field) {
  return [field](const KvSettings& settings) { return std::string(settings.*field ? "yes" : "no"); };
}

Result<void> set_password(KvSettings& settings, std::string_view text) {
  constexpr std::size_t most = 512;
  if (text.size() > most) return fail(ErrorCode::invalid, fmt::format("too long: at most {} bytes", most));
  settings.password = text;
  return {};
}

Result<void> set_protected_mode(KvSettings& settings, std::string_view text) {
  if (text != "yes" && text != "no") return fail(ErrorCode::invalid, "expected yes or no");
  settings.protected_mode = text == "yes";
  return {};
}

// The name of a file, or nothing.
Apply file_name(std::string KvSettings::* field) {
  return [=](KvSettings& settings, std::string_view text) -> Result<void> {
    constexpr std::size_t most = 4096;
    if (text.size() > most) return fail(ErrorCode::invalid, fmt::format("too long: at most {} bytes", most));
    settings.*field = text;
    return {};
  };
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
  settings.maxmemory = equal_ignoring_case(text, "auto") ? std::nullopt : parse_quantity(text, size_units);
  if (settings.maxmemory || equal_ignoring_case(text, "auto")) return {};
  return fail(ErrorCode::invalid, "expected auto, 0 for no limit, or a size in bytes or with the unit kb, mb or gb");
}

Result<void> set_log_level(KvSettings& settings, std::string_view text) {
  const auto levels = LogLevels::parse(text);
  if (!levels) return std::unexpected(levels.error());
  settings.log_level = *levels;
  return {};
}

std::vector<Setting> make_table() {
  using namespace std::chrono_literals;
  using S = KvSettings;
  constexpr std::uint64_t kb = 1u << 10;
  constexpr std::uint64_t mb = 1u << 20;
  constexpr std::uint64_t gb = 1u << 30;
  using enum SettingKind;
  return {
      {"id", "ID", "This node's id, one of those in --cluster", required, set_id,
       [](const S& s) { return fmt::format("{}", s.id.value()); }},
      {"cluster", "LIST",
       "The initial voters and their peer addresses: 1=HOST:PORT,2=HOST:PORT,...; the same on every node", required,
       members_in(&S::cluster), [](const S& s) { return list_of(s.cluster); }},
      {"start", "new|existing|auto",
       "Whether an empty data directory founds a cluster: 'new' for the very first start, 'existing' ever after; "
       "'auto' "
       "founds one unless a member of an earlier one is heard",
       usual, set_start, show_start},
      {"first-cluster", "LIST",
       "The value of --cluster at the cluster's first start; needed for a new data directory if addresses have changed "
       "since",
       usual, members_in(&S::first_cluster), [](const S& s) { return list_of(s.first_cluster); }},
      {"join", "HOST:PORT,...",
       "Join an existing cluster instead of founding one, through the admin ports of some of its nodes; --cluster then "
       "only names this node. Has no effect once there is data",
       usual, set_join, show_join},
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
       "set "
       "--admin-token-file too",
       usual, set_admin, [](const S& s) { return s.admin ? to_string(*s.admin) : std::string(); }},
      {"admin-token-file", "FILE", "File with the token that requests to --admin must carry; also used for --join",
       usual, file_name(&S::admin_token_file), [](const S& s) { return s.admin_token_file; }},
      {"on-follower", "HOW",
       "What a follower does with commands that have keys: forward them to the leader, or reply MOVED as Redis Cluster "
       "does",
       changeable, set_on_follower,
       [](const S& s) { return std::string(s.on_follower == OnFollower::moved ? "moved" : "forward"); }},
      {"data", "DIR", "The data directory; created if it does not exist", required, text_up_to(&S::data, 4096),
       [](const S& s) { return s.data; }},
      {"name", "NAME", "The cluster's name, the same on every node", usual, text_up_to(&S::name, max_name_bytes),
       [](const S& s) { return s.name; }},
      {"forget", "IDS",
       "Accept a new data directory from these peers, which have lost theirs; first read docs/operating.md", one_start,
       set_forget, show_forget},
      {"let-time-go-back", "yes|no",
       "Repair a log whose time is far ahead because of a wrong clock; first read docs/operating.md", one_start,
       yes_or_no(&S::let_time_go_back), shown_yes_or_no(&S::let_time_go_back)},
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
      {"command-timeout", "TIME", "How long a client's command may take before it fails", changeable,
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
      {"max-append-delay", "TIME", "How long a leader may gather commands for one message while its disk is busy",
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
       "The password that clients must send with AUTH; put it in a configuration file, because other users can see "
       "flags",
       changeable, set_password, [](const S& s) { return s.password; }, true},
      {"protected-mode", "YES|NO", "Accept only clients on this machine unless a password is set", changeable,
       set_protected_mode, [](const S& s) { return std::string(s.protected_mode ? "yes" : "no"); }},
      {"timeout", "SECONDS", "Close clients that have been idle for this long; 0: never", changeable,
       number_between(&S::timeout, 0, 31'536'000), shown_number(&S::timeout)},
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

// Addresses appear in comma-separated lists and in lines that clients split at spaces and '@'.
bool fits_into_lines(std::string_view host) {
  return std::ranges::none_of(host, [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return byte <= ' ' || byte == 0x7f || c == ',' || c == '@';
  });
}

}  // namespace

std::string show_duration(Duration duration) {
  const auto ns = static_cast<std::uint64_t>(duration.count());
  return ns % 1'000'000 == 0 ? fmt::format("{}ms", ns / 1'000'000) : fmt::format("{}us", ns / 1'000);
}

std::optional<Duration> parse_duration(std::string_view text) {
  const auto value = parse_quantity(text, time_units);
  if (!value || *value > static_cast<std::uint64_t>(Duration::max().count())) return std::nullopt;
  return Duration(static_cast<Duration::rep>(*value));
}

Result<HostPort> parse_host_port(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  const auto refuse = [&] {
    return fail(ErrorCode::invalid,
                fmt::format("invalid address '{}': expected HOST:PORT, with a port from 0 to 65535", text));
  };
  if (colon == std::string_view::npos || colon == 0) return refuse();
  const auto port = parse_integer(text.substr(colon + 1));
  if (!port || *port < 0 || *port > 65535) return refuse();
  std::string_view host = text.substr(0, colon);
  const bool bracketed = host.front() == '[';
  if (bracketed && (host.size() < 3 || host.back() != ']')) return refuse();
  if (bracketed) host = host.substr(1, host.size() - 2);
  if (!bracketed && host.contains(':')) return refuse();
  if (host.find_first_of("[]") != std::string_view::npos) return refuse();
  if (!fits_into_lines(host)) {
    return fail(ErrorCode::invalid,
                "expected HOST:PORT; the host must not contain spaces, control characters, ',' or '@'");
  }
  return HostPort{std::string(host), static_cast<std::uint16_t>(*port)};
}

std::string to_string(const HostPort& address) {
  const bool needs_brackets = address.host.contains(':');
  return needs_brackets ? fmt::format("[{}]:{}", address.host, address.port)
                        : fmt::format("{}:{}", address.host, address.port);
}

std::string list_of(std::span<const Member> members) {
  std::string text;
  for (const Member& member : members)
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", member.id.value(), member.address);
  return text;
}

std::span<const Setting> settings_table() {
  static const std::vector<Setting> table = make_table();
  return table;
}

const Setting* find_setting(std::string_view name) {
  const auto table = settings_table();
  const auto found = std::ranges::find_if(table, [&](const Setting& s) { return equal_ignoring_case(s.name, name); });
  return found == table.end() ? nullptr : &*found;
}

Result<void> apply_setting(const Setting& setting, KvSettings& settings, std::string_view value) {
  if (auto set = setting.set(settings, value); !set) {
    return fail(ErrorCode::invalid,
                fmt::format("{} '{}': {}", setting.name, setting.secret ? "***" : value, set.error().message));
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
