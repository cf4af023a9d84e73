// Reports and configurations as JSON, and back.
#include <algorithm>
#include <span>

#include <fmt/ranges.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/replica/report.hpp"
#include "server/admin/configuration_text.hpp"
#include "server/admin/hex.hpp"
#include "server/admin/json_fields.hpp"

namespace keel {

template <SameAs<TimesReport> Report, class Field>
void for_each_field(Report& report, Field&& field) {
  field("sum_us", report.sum_us);
  field("counts", report.counts);
}

template <SameAs<SpaceRow> Row, class Field>
void for_each_field(Row& row, Field&& field) {
  field("use", row.use);
  field("floor_bytes", row.floor_bytes);
  field("room_bytes", row.room_bytes);
}

template <SameAs<MemberReport> Report, class Field>
void for_each_field(Report& report, Field&& field) {
  field("id", report.id);
  field("role", report.role);
  field("address", report.address);
  field("priority", report.priority);
  field("connected", report.connected);
  field("replication", report.replication);
  field("match", report.match);
  field("lag", report.lag);
  field("silent_ms", report.silent_ms);
  field("can_stop", report.can_stop);
  field("directory", report.directory);
  field("wanted_role", report.wanted_role);
  field("verdict", report.verdict);
  field("encrypted", report.encrypted);
}

template <SameAs<NodeReport> Report, class Field>
void for_each_field(Report& report, Field&& field) {
  field("cluster", report.cluster);
  field("id", report.id);
  field("version", report.version);
  field("state", report.state);
  field("ready", report.ready);
  field("not_ready", report.not_ready);
  field("failure", report.failure);
  field("role", report.role);
  field("term", report.term);
  field("leader", report.leader);
  field("commit", report.commit);
  field("applied", report.applied);
  field("first", report.first);
  field("last", report.last);
  field("log_bytes", report.log_bytes);
  field("log_free_bytes", report.log_free_bytes);
  field("snapshot", report.snapshot);
  field("snapshot_bytes", report.snapshot_bytes);
  field("memory_bytes", report.memory_bytes);
  field("uptime_ms", report.uptime_ms);
  field("time_ms", report.time_ms);
  field("commit_times", report.commit_times);
  field("sync_times", report.sync_times);
  field("format_level", report.format_level);
  field("settings", report.settings);
  field("shared_settings", report.shared_settings);
  field("members_index", report.members_index);
  field("members", report.members);
  field("failures_tolerated", report.failures_tolerated);
  field("can_stop", report.can_stop);
  field("directory", report.directory);
  field("machine_version", report.machine_version);
  field("cluster_machine_version", report.cluster_machine_version);
  field("check_index", report.check_index);
  field("check_outcome", report.check_outcome);
  field("differs_at", report.differs_at);
  field("results_changed", report.results_changed);
  field("tls", report.tls);
  field("certificate_expires_ms", report.certificate_expires_ms);
  field("groups", report.groups);
  field("history", report.history);
  field("space", report.space);
  field("log_holder", report.log_holder);
  field("used_machine_version", report.used_machine_version);
  field("held", report.held);
  field("writes_refused", report.writes_refused);
  field("removed", report.removed);
}

namespace {

// A configuration in the types of JSON.
struct PlainMember {
  std::uint64_t id = 0;
  std::string role{name_of(MemberRole::voter)};
  std::optional<std::string> old_role;  // while joint
  std::string address;
  std::optional<std::string> data;
  std::optional<std::string> data_hex;  // replaces `data` if the bytes are not valid JSON text
  std::uint8_t priority = default_priority;
  std::uint64_t added = 0;
  std::optional<std::string> directory;  // hexadecimal
  std::optional<std::string> wanted_role;
  std::optional<bool> replaced;
};
struct PlainHistory {
  std::string number;  // hexadecimal, like `parent`
  std::uint64_t rank = 0;
  std::string parent;
  std::uint64_t shared_until = 0;
  std::uint64_t taken_until = 0;
};
struct PlainConfiguration {
  std::vector<PlainMember> members;
  bool joint = false;
  std::uint32_t format_level = 1;
  Texts settings;
  std::optional<std::uint64_t> changed_at = {};
  std::optional<std::uint32_t> machine_version = {};
  std::optional<std::vector<std::uint64_t>> skipped = {};
  std::optional<PlainHistory> history = {};
  std::optional<std::uint32_t> unused_versions = {};
  std::optional<bool> has_gate = {};
};

template <SameAs<PlainHistory> Plain, class Field>
void for_each_field(Plain& history, Field&& field) {
  field("number", history.number);
  field("rank", history.rank);
  field("parent", history.parent);
  field("shared_until", history.shared_until);
  field("taken_until", history.taken_until);
}

template <SameAs<PlainMember> Plain, class Field>
void for_each_field(Plain& member, Field&& field) {
  field("id", member.id);
  field("role", member.role);
  field("old_role", member.old_role);
  field("address", member.address);
  field("data", member.data);
  field("data_hex", member.data_hex);
  field("priority", member.priority);
  field("added", member.added);
  field("directory", member.directory);
  field("wanted_role", member.wanted_role);
  field("replaced", member.replaced);
}

template <SameAs<PlainConfiguration> Plain, class Field>
void for_each_field(Plain& configuration, Field&& field) {
  field("members", configuration.members);
  field("joint", configuration.joint);
  field("format_level", configuration.format_level);
  field("settings", configuration.settings);
  field("changed_at", configuration.changed_at);
  field("machine_version", configuration.machine_version);
  field("skipped", configuration.skipped);
  field("history", configuration.history);
  field("unused_versions", configuration.unused_versions);
  field("has_gate", configuration.has_gate);
}

PlainMember plain_of(const Member& member, bool joint) {
  PlainMember plain;
  plain.id = member.id.value();
  plain.role = name_of(member.role);
  if (joint) plain.old_role = name_of(member.old_role);
  plain.address = member.address;
  plain.priority = member.priority;
  plain.added = member.added.value();
  if (member.directory != Incarnation()) plain.directory = directory_text(member.directory);
  if (member.wanted_role != MemberRole::none) plain.wanted_role = name_of(member.wanted_role);
  if (member.replaced) plain.replaced = true;
  if (!member.data.empty()) (is_json_text(member.data) ? plain.data : plain.data_hex).emplace(member.data);
  if (plain.data_hex) plain.data_hex = hex_of(as_bytes(member.data));
  return plain;
}

Result<Member> member_of(const PlainMember& plain) {
  const auto role = role_named(plain.role);
  const auto old_role = role_named(plain.old_role.value_or("none"));
  const auto data = bytes_of_hex(plain.data_hex.value_or(""));
  const auto wanted_role = role_named(plain.wanted_role.value_or("none"));
  const auto directory = parse_directory(plain.directory.value_or("0"));
  if (!directory) return fail(ErrorCode::invalid, fmt::format("member {}: 'directory' is not hexadecimal", plain.id));
  if (!role || !old_role || !wanted_role)
    return fail(ErrorCode::invalid,
                fmt::format("member {}: a role is one of {}", plain.id, fmt::join(role_names, ", ")));
  if (!data) return fail(ErrorCode::invalid, fmt::format("member {}: 'data_hex' is not hexadecimal", plain.id));
  const std::string_view bytes = as_text(*data);
  return Member{.id = NodeId(plain.id),
                .role = *role,
                .old_role = *old_role,
                .address = plain.address,
                .data = plain.data.value_or(std::string(bytes)),
                .added = Index(plain.added),
                .priority = plain.priority,
                .directory = *directory,
                .wanted_role = *wanted_role,
                .replaced = plain.replaced.value_or(false)};
}

}  // namespace

std::string to_json(const MemberReport& report) { return object_of(report).text(); }
std::string to_json(const NodeReport& report) { return object_of(report).text(); }
Result<NodeReport> parse_report(std::string_view json) { return parse_fields<NodeReport>(json); }

std::string to_json(const Configuration& configuration) {
  PlainConfiguration plain{.members = {},
                           .joint = configuration.joint,
                           .format_level = configuration.format_level,
                           .settings = texts_of(configuration.settings)};
  if (configuration.changed_at != Index()) plain.changed_at = configuration.changed_at.value();
  if (configuration.machine_version != 1) plain.machine_version = configuration.machine_version;
  if (configuration.unused_versions != 0) plain.unused_versions = configuration.unused_versions;
  if (configuration.has_gate) plain.has_gate = true;
  if (!configuration.skipped.empty()) {
    std::ranges::transform(configuration.skipped, std::back_inserter(plain.skipped.emplace()), &Index::value);
  }
  if (const HistoryRecord& history = configuration.history; history != HistoryRecord())
    plain.history = {hex_number(history.id.number), history.id.rank, hex_number(history.parent),
                     history.shared_until.value(), history.taken_until.value()};
  for (const Member& member : configuration.members)
    plain.members.push_back(plain_of(member, configuration.joint));
  return object_of(plain).text();
}

Result<Configuration> parse_configuration(std::string_view json) {
  KEEL_ASSIGN(const auto plain, parse_fields<PlainConfiguration>(json));
  Configuration configuration{.members = {}, .joint = plain.joint, .format_level = plain.format_level};
  configuration.changed_at = Index(plain.changed_at.value_or(0));
  configuration.machine_version = plain.machine_version.value_or(1);
  configuration.unused_versions = plain.unused_versions.value_or(0);
  configuration.has_gate = plain.has_gate.value_or(false);
  for (const std::uint64_t index : plain.skipped.value_or(std::vector<std::uint64_t>()))
    configuration.skipped.emplace_back(index);
  if (const auto& history = plain.history) {
    const auto number = parse_hex_number(history->number);
    const auto parent = parse_hex_number(history->parent);
    if (!number || !parent) return fail(ErrorCode::invalid, "history: 'number' and 'parent' must be hexadecimal");
    configuration.history = {
        {*number, history->rank}, *parent, Index(history->shared_until), Index(history->taken_until)};
  }
  for (const PlainMember& each : plain.members) {
    KEEL_ASSIGN(auto member, member_of(each));
    configuration.members.push_back(std::move(member));
  }
  std::ranges::sort(configuration.members, {}, &Member::id);
  for (const auto& [name, value] : plain.settings) {
    KEEL_ASSIGN(auto changed, change_settings(configuration.settings, fmt::format("{}={}", name, value)));
    configuration.settings = *changed.settings;
  }
  KEEL_TRY(validate(configuration));
  return configuration;
}

}  // namespace keel
