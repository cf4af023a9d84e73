#include "c/tuning.hpp"

#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"

namespace keel::c {
namespace {

// What a replica must have for an option to take effect.
enum class Needs : std::uint8_t { nothing, log_files, sessions, sqlite };

struct Knob {
  std::string_view name;
  std::variant<std::uint64_t*, std::uint32_t*, Duration*, std::optional<Duration>*, bool*> field;
  Needs needs = Needs::nothing;
};

// docs/reference/c.md lists these.
std::vector<Knob> knobs_of(ReplicaSettings& settings, SessionLimits& sessions, Duration& lock_timeout) {
  NodeOptions& node = settings.node;
  RaftOptions& raft = node.raft;
  return {{"snapshot_interval", &node.snapshot_interval},
          {"snapshot_log_ratio", &node.snapshot_log_ratio},
          {"snapshot_bytes_per_second", &node.snapshot_bytes_per_second},
          {"scrub_interval", &node.scrub_interval},
          {"min_free_bytes", &node.min_free_bytes},
          {"max_waiting_commands", &node.max_waiting_commands},
          {"max_waiting_reads", &node.max_waiting_reads},
          {"max_forwarded_bytes", &node.max_forwarded_bytes},
          {"max_apply_bytes", &node.max_apply_bytes},
          {"max_apply_entries", &node.max_apply_entries},
          {"let_time_go_back", &node.let_time_go_back},
          {"write_stall_timeout", &raft.write_stall_timeout},
          {"absent_member_wait", &raft.absent_member_wait},
          {"pre_vote", &raft.pre_vote},
          {"eager_commit", &raft.eager_commit},
          {"max_append_delay", &raft.max_append_delay},
          {"max_entry_bytes", &raft.max_entry_bytes},
          {"max_append_bytes", &raft.max_append_bytes},
          {"max_append_entries", &raft.max_append_entries},
          {"max_inflight_messages", &raft.max_inflight_messages},
          {"max_inflight_bytes", &raft.max_inflight_bytes},
          {"max_uncommitted_bytes", &raft.max_uncommitted_bytes},
          {"log_cache_bytes", &raft.log_cache_bytes},
          {"max_pending_reads", &raft.max_pending_reads},
          {"max_queued_messages", &settings.tcp.max_queued_messages},
          {"max_queued_bytes", &settings.tcp.max_queued_bytes},
          {"max_log_bytes", &settings.log.max_log_bytes, Needs::log_files},
          {"segment_bytes", &settings.log.segment_bytes, Needs::log_files},
          {"spare_segments", &settings.log.spare_segments, Needs::log_files},
          {"max_sessions", &sessions.sessions, Needs::sessions},
          {"session_reply_bytes", &sessions.reply_bytes, Needs::sessions},
          {"session_idle", &sessions.idle, Needs::sessions},
          {"lock_timeout", &lock_timeout, Needs::sqlite}};
}

const Knob& knob_named(const std::vector<Knob>& knobs, std::string_view name) {
  std::vector<std::string_view> names;
  names.reserve(knobs.size());
  for (const Knob& knob : knobs)
    names.push_back(knob.name);
  if (const auto found = typed::find_name(name, names)) return knobs[*found];
  refuse(ErrorCode::invalid, fmt::format("unknown option '{}' in tuning: expected one of {}{}", excerpt(name),
                                         fmt::join(names, ", "), typed::suggestion(name, names)));
}

void turn(const Knob& knob, std::string_view text) {
  const auto set = [&](auto* field, auto value, std::string_view expected) {
    if (!value)
      refuse(ErrorCode::invalid,
             fmt::format("invalid {} '{}' in tuning: expected {}", knob.name, excerpt(text), expected));
    *field = *value;
  };
  std::visit(
      [&]<class Field>(Field* field) {
        if constexpr (std::is_same_v<Field, bool>) {
          set(field, typed::parse_boolean(text), "yes or no");
        } else if constexpr (std::is_same_v<Field, std::uint32_t>) {
          const auto number = units::parse_number(text);
          set(field,
              number && std::in_range<Field>(*number) ? std::optional(static_cast<Field>(*number)) : std::nullopt,
              "a whole number below 2^32");
        } else if constexpr (!std::is_same_v<Field, std::uint64_t>) {
          set(field, units::parse_seconds(text), "seconds, or a time such as 500ms");
        } else if (knob.name.contains("bytes")) {
          set(field, units::parse_size(text), "bytes, or a size such as 64 MiB");
        } else {
          set(field, units::parse_number(text), "a whole number");
        }
      },
      knob.field);
}

void check_effect(const Knob& knob, const keel_replica_options& given) {
  const bool has_sqlite = !text_or_empty(given.sqlite_file).empty();
  std::string_view problem;
  if (knob.needs == Needs::log_files && has_sqlite) problem = "has no effect with `sqlite_file`";
  if (knob.needs == Needs::sqlite && !has_sqlite) problem = "needs `sqlite_file`";
  if (!problem.empty()) refuse(ErrorCode::invalid, fmt::format("{} in tuning {}", knob.name, problem));
}

}  // namespace

Tuning::Tuning(const keel_replica_options& given) : pairs_(pairs_of(given.tuning, given.tuning_count, "tuning")) {
  ReplicaSettings unused{.node = {.raft = {.seed = 0}}, .log = {.salt_seed = 0}, .tcp = {}};
  const std::vector<Knob> knobs = knobs_of(unused, sessions_, lock_timeout_);
  for (const auto& [name, value] : pairs_) {
    const Knob& knob = knob_named(knobs, name);
    check_effect(knob, given);
    has_session_limits_ = has_session_limits_ || knob.needs == Needs::sessions;
    turn(knob, value);
  }
}

void Tuning::apply(ReplicaSettings& settings) const {
  SessionLimits sessions;
  Duration lock_timeout{};
  const std::vector<Knob> knobs = knobs_of(settings, sessions, lock_timeout);
  for (const auto& [name, value] : pairs_)
    turn(knob_named(knobs, name), value);
}

}  // namespace keel::c
