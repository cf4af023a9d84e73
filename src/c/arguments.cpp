#include "c/arguments.hpp"

#include <algorithm>
#include <cstring>
#include <span>

#include <fmt/format.h>

#include "c/tuning.hpp"

namespace keel::c {
namespace {

constexpr std::size_t largest_struct = 4096;
constexpr std::size_t longest_list = 1024;
constexpr std::size_t most_bytes = std::size_t{1} << 31;             // more than any call takes
constexpr std::int64_t longest_ms = std::int64_t{365} * 86'400'000;  // so that no sum overflows

static_assert(static_cast<int>(Start::existing) == KEEL_START_EXISTING &&
              static_cast<int>(TlsMode::off) == KEEL_TLS_OFF);

std::map<std::uint64_t, std::string> members_of(const keel_member* members, std::size_t count, std::string_view name) {
  check_array(members, count, name);
  std::map<std::uint64_t, std::string> all;
  for (const keel_member& member : std::span(members, count)) {
    const char& address = required(member.address, fmt::format("the address of member {} in {}", member.id, name));
    if (!all.emplace(member.id, &address).second)
      refuse(ErrorCode::invalid, fmt::format("duplicate member id {} in {}", member.id, name));
  }
  return all;
}

template <class Number>
void set_unless_zero(Number& option, Number given) {
  if (given != 0) option = given;
}

}  // namespace

void refuse_null(std::string_view name) { refuse(ErrorCode::invalid, fmt::format("{} must not be NULL", name)); }

std::string_view bytes_of(const void* data, std::size_t size, std::string_view name) {
  if (size == 0) return {};
  if (data == nullptr) refuse_null(name);
  if (size > most_bytes) refuse(ErrorCode::too_large, fmt::format("{} is too large: its size is {}", name, size));
  return {static_cast<const char*>(data), size};
}

void check_array(const void* array, std::size_t count, std::string_view name) {
  if (count > 0 && array == nullptr) refuse_null(name);
  if (count > longest_list)
    refuse(ErrorCode::invalid, fmt::format("{} has {} elements: expected at most {}", name, count, longest_list));
}

std::vector<std::string> texts_of(const char* const* texts, std::size_t count, std::string_view name) {
  check_array(static_cast<const void*>(texts), count, name);
  std::vector<std::string> all;
  all.reserve(count);
  for (std::size_t i = 0; i < count; ++i)
    all.emplace_back(&required(texts[i], fmt::format("{}[{}]", name, i)));
  return all;
}

Pairs pairs_of(const keel_pair* pairs, std::size_t count, std::string_view name) {
  check_array(pairs, count, name);
  Pairs all;
  all.reserve(count);
  for (const keel_pair& pair : std::span(pairs, count)) {
    if (pair.name == nullptr || pair.value == nullptr) refuse_null(fmt::format("a name or value in {}", name));
    all.emplace_back(pair.name, pair.value);
  }
  return all;
}

Duration duration_of(std::int64_t milliseconds, Duration otherwise, std::string_view name) {
  if (milliseconds < 0)
    refuse(ErrorCode::invalid,
           fmt::format("invalid {} {}: expected 1 or more, or 0 for the default", name, milliseconds));
  return milliseconds == 0 ? otherwise : std::chrono::milliseconds(std::min(milliseconds, longest_ms));
}

Duration duration_or_none(std::int64_t milliseconds, Duration otherwise, std::string_view name) {
  return milliseconds == KEEL_NONE ? Duration() : duration_of(milliseconds, otherwise, name);
}

int number_between(std::int64_t value, int lowest, int highest, std::string_view name) {
  if (value < lowest || value > highest)
    refuse(ErrorCode::invalid, fmt::format("invalid {} {}: expected {} to {}", name, value, lowest, highest));
  return static_cast<int>(value);
}

void copy_sized(const void* given, void* known, std::size_t known_size, std::string_view name) {
  const std::size_t size = *static_cast<const std::size_t*>(given);
  if (size <= sizeof size || size > largest_struct || size % sizeof size != 0) {
    refuse(ErrorCode::invalid, fmt::format("invalid struct_size {} in {}: set it to the sizeof of the struct ({})",
                                           size, name, known_size));
  }
  const std::string_view bytes(static_cast<const char*>(given), size);
  if (const std::size_t unknown = bytes.find_first_not_of('\0', known_size); unknown != std::string_view::npos) {
    refuse(ErrorCode::unsupported,
           fmt::format("{} sets a field at byte {}, which libkeel-c {} does not have: use a newer library", name,
                       unknown, keel_version()));
  }
  std::memcpy(known, given, std::min(size, known_size));
}

ReplicaOptions options_of(const keel_replica_options& given) {
  ReplicaOptions options{.cluster = text_or_empty(given.cluster),
                         .id = given.id,
                         .members = members_of(given.members, given.member_count, "members"),
                         .directory = text_or_empty(given.directory)};
  options.first_members = members_of(given.first_members, given.first_member_count, "first_members");
  options.join_through = texts_of(given.join_through, given.join_through_count, "join_through");
  options.release = text_or_empty(given.release);
  options.hold_differing_release = given.hold_differing_release != 0;
  options.exactly_once = given.exactly_once != KEEL_NONE;
  options.member_data = text_or_empty(given.member_data);
  options.listen = text_or_empty(given.listen);
  if (given.start != KEEL_START_JOIN_OR_FOUND) options.start = enum_of(given.start, Start::existing, "start");
  options.own_address = text_or_empty(given.own_address);
  options.election_timeout = duration_of(given.election_timeout_ms, options.election_timeout, "election_timeout_ms");
  options.heartbeat_interval =
      duration_of(given.heartbeat_interval_ms, options.heartbeat_interval, "heartbeat_interval_ms");
  options.check_interval = duration_or_none(given.check_interval_ms, options.check_interval, "check_interval_ms");
  options.max_machine_stall =
      duration_or_none(given.max_machine_stall_ms, options.max_machine_stall, "max_machine_stall_ms");
  if (given.closing_snapshot_time_ms != 0)
    options.closing_snapshot_time = duration_or_none(given.closing_snapshot_time_ms, {}, "closing_snapshot_time_ms");
  if (given.min_election_voters > max_members)
    refuse(ErrorCode::invalid, "min_election_voters is above 64, the limit on members");
  options.min_election_voters = static_cast<std::uint32_t>(given.min_election_voters);
  options.admin.listen = text_or_empty(given.admin_listen);
  options.admin.token_file = text_or_empty(given.admin_token_file);
  options.clients.listen = text_or_empty(given.client_listen);
  options.clients.token_file = text_or_empty(given.client_token_file);
  set_unless_zero(options.clients.max_connections, given.client_max_connections);
  set_unless_zero(options.clients.max_request_bytes, given.client_max_request_bytes);
  options.tls = {text_or_empty(given.tls_directory), enum_of(given.tls_mode, TlsMode::off, "tls_mode")};
  if (given.log_levels != nullptr) options.log_levels = value_or_refuse(LogLevels::parse(given.log_levels));
  options.tune = [lease = duration_or_none(given.lease_ms, Duration(), "lease_ms"),
                  snapshot_bytes = given.snapshot_log_bytes, held_bytes = given.max_held_log_bytes,
                  tuning = Tuning(given)](ReplicaSettings& settings) {
    settings.node.raft.lease = lease;  // only so that it is checked: see share_lease
    set_unless_zero(settings.node.snapshot_log_bytes, snapshot_bytes);
    set_unless_zero(settings.node.max_held_log_bytes, held_bytes);
    tuning.apply(settings);
  };
  return options;
}

ClientOptions options_of(const keel_client_options& given) {
  return {.servers = texts_of(given.servers, given.server_count, "servers"),
          .cluster = text_or_empty(given.cluster),
          .token_file = text_or_empty(given.token_file),
          .exactly_once = given.exactly_once != KEEL_NONE,
          .tls = {text_or_empty(given.tls_directory)},
          .user = text_or_empty(given.user_name),
          .password_file = text_or_empty(given.password_file)};
}

FollowOptions options_of(const keel_follow_options& given) {
  FollowOptions options{.name = text_or_empty(given.name)};
  options.wait = duration_or_none(given.wait_ms, options.wait, "wait_ms");
  options.timeout = duration_of(given.timeout_ms, options.timeout, "timeout_ms");
  options.linger = duration_or_none(given.linger_ms, options.linger, "linger_ms");
  set_unless_zero(options.max_bytes, given.max_bytes);
  options.history = {given.history_number, given.history_rank};
  return options;
}

}  // namespace keel::c
