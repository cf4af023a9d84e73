#include "c/options.hpp"

#include <span>

#include <fmt/format.h>

#include "c/arguments.hpp"

namespace keel::c {
namespace {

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

ReplicaOptions options_of(const keel_replica_options& given) {
  ReplicaOptions options{.cluster = text_or_empty(given.cluster),
                         .id = given.id,
                         .members = members_of(given.members, given.member_count, "members"),
                         .directory = text_or_empty(given.directory)};
  options.first_members = members_of(given.first_members, given.first_member_count, "first_members");
  options.join_through = texts_of(given.join_through, given.join_through_count, "join_through");
  options.listen = text_or_empty(given.listen);
  options.start = enum_of(given.start, Start::existing, "start");
  options.election_timeout = duration_of(given.election_timeout_ms, options.election_timeout, "election_timeout_ms");
  options.heartbeat_interval =
      duration_of(given.heartbeat_interval_ms, options.heartbeat_interval, "heartbeat_interval_ms");
  options.check_interval = duration_or_none(given.check_interval_ms, options.check_interval, "check_interval_ms");
  options.max_machine_stall =
      duration_or_none(given.max_machine_stall_ms, options.max_machine_stall, "max_machine_stall_ms");
  options.admin.listen = text_or_empty(given.admin_listen);
  options.admin.token_file = text_or_empty(given.admin_token_file);
  options.clients.listen = text_or_empty(given.client_listen);
  options.clients.token_file = text_or_empty(given.client_token_file);
  set_unless_zero(options.clients.max_connections, given.client_max_connections);
  set_unless_zero(options.clients.max_request_bytes, given.client_max_request_bytes);
  options.tls = {text_or_empty(given.tls_directory), enum_of(given.tls_mode, TlsMode::off, "tls_mode")};
  if (given.log_levels != nullptr) options.log_levels = value_or_refuse(LogLevels::parse(given.log_levels));
  options.tune = [lease = duration_or_none(given.lease_ms, Duration(), "lease_ms"),
                  snapshot_bytes = given.snapshot_log_bytes,
                  held_bytes = given.max_held_log_bytes](ReplicaSettings& settings) {
    settings.node.raft.lease = lease;
    set_unless_zero(settings.node.snapshot_log_bytes, snapshot_bytes);
    set_unless_zero(settings.node.max_held_log_bytes, held_bytes);
  };
  return options;
}

ClientOptions options_of(const keel_client_options& given) {
  return {.servers = texts_of(given.servers, given.server_count, "servers"),
          .cluster = text_or_empty(given.cluster),
          .token_file = text_or_empty(given.token_file),
          .exactly_once = given.exactly_once != 0,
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
