#include "keel/raft/options.hpp"

#include <algorithm>
#include <string>

namespace keel {

namespace {

std::string microseconds_text(Duration d) {
  return std::to_string(std::chrono::duration_cast<std::chrono::microseconds>(d).count()) + " µs";
}

std::unexpected<Error> bad(const std::string& field, const std::string& value, const std::string& allowed) {
  return fail(ErrorCode::invalid, field + " is " + value + "; it must be " + allowed);
}

}  // namespace

Result<void> validate(const RaftOptions& options) {
  if (options.id == nobody) return bad("id", "0", "1 or more");
  if (options.election_timeout < std::chrono::milliseconds(1) || options.election_timeout > std::chrono::hours(1)) {
    return bad("`election_timeout`", microseconds_text(options.election_timeout), "from 1 ms to 1 hour");
  }
  if (options.heartbeat_interval <= Duration::zero() || options.heartbeat_interval > options.election_timeout / 3) {
    return bad("`heartbeat_interval`", microseconds_text(options.heartbeat_interval),
               "above 0 and at most a third of the election timeout of " + microseconds_text(options.election_timeout) +
                   ", so that one lost heartbeat does not cause an election");
  }
  if (options.write_stall_timeout < Duration::zero() || options.write_stall_timeout > std::chrono::hours(1)) {
    return bad("write_stall_timeout", microseconds_text(options.write_stall_timeout), "from 0 (never) to 1 hour");
  }
  if (options.lease < Duration::zero() || options.lease > std::chrono::minutes(1)) {
    return bad("`lease`", microseconds_text(options.lease), "from 0 (no leases) to 1 minute");
  }
  if (options.max_append_delay < Duration::zero() || options.max_append_delay > std::chrono::milliseconds(100)) {
    return bad("max_append_delay", microseconds_text(options.max_append_delay), "from 0 to 100 ms");
  }
  if (const auto wait = options.absent_member_wait;
      wait && (*wait < Duration::zero() || *wait > std::chrono::hours(24))) {
    return bad("absent_member_wait", microseconds_text(*wait), "from 0 (no waiting) to 24 hours");
  }
  if (options.stickiness && !options.check_quorum) {
    return bad("stickiness", "on", "off if check_quorum is off: a leader that hears no follower would never step down");
  }
  if (options.max_entry_bytes == 0 || options.max_entry_bytes > (64u << 20)) {
    return bad("max_entry_bytes", std::to_string(options.max_entry_bytes), "from 1 to 64 MiB");
  }
  const auto at_least_one = [](std::size_t value) { return value >= 1; };
  if (!at_least_one(options.max_append_bytes)) return bad("max_append_bytes", "0", "1 or more");
  if (!at_least_one(options.max_append_entries)) return bad("max_append_entries", "0", "1 or more");
  if (!at_least_one(options.max_inflight_messages)) return bad("max_inflight_messages", "0", "1 or more");
  if (!at_least_one(options.max_inflight_bytes)) return bad("max_inflight_bytes", "0", "1 or more");
  if (!at_least_one(options.max_uncommitted_bytes)) return bad("max_uncommitted_bytes", "0", "1 or more");
  if (!at_least_one(options.max_pending_reads)) return bad("max_pending_reads", "0", "1 or more");
  return {};
}

RaftOptions with_settings(RaftOptions own, const ClusterSettings& settings) {
  own.lease = {};
  for_each_setting(settings, own, [](const char*, const auto& setting, auto& option) {
    if (setting) option = *setting;
  });
  const bool are_checked_together = settings.election_timeout && settings.heartbeat_interval;
  if (!are_checked_together) own.heartbeat_interval = std::min(own.heartbeat_interval, own.election_timeout / 3);
  return own;
}

// The options' own rules apply. Without an election timeout, a heartbeat interval is only checked against the longest
// one.
Result<void> validate(const ClusterSettings& settings) {
  const RaftOptions any{.id = NodeId(1), .seed = 0, .election_timeout = std::chrono::hours(1)};
  return validate(with_settings(any, settings));
}

}  // namespace keel
