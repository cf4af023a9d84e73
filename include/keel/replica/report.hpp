#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/node/space_row.hpp"
#include "keel/raft/configuration.hpp"

namespace keel {

// What the admin port reports, as structs and as JSON. The fields have the same names in both, and
// docs/reference/admin.md describes them. Reading ignores unknown fields, which a newer version may have added, and
// leaves absent ones at their defaults.
// Errors are `invalid` and name the field.

// One member, as seen by the node that reports it. Only the leader knows `replication`, `match`, `lag`, `silent_ms` and
// `can_stop`.
struct MemberReport {
  std::uint64_t id = 0;
  std::string role;
  std::string address;
  std::uint64_t priority = default_priority;
  std::optional<bool> connected;
  std::optional<std::string> replication;
  std::optional<std::uint64_t> match;
  std::optional<std::uint64_t> lag;
  std::optional<std::uint64_t> silent_ms;
  std::optional<bool> can_stop = {};
  std::optional<std::string> directory = {};
  std::optional<std::string> wanted_role = {};
  std::optional<std::string> verdict = {};  // of the latest check
  std::optional<bool> encrypted = {};       // only from a node with TLS

  bool operator==(const MemberReport&) const = default;
};
[[nodiscard]] std::string to_json(const MemberReport& report);

// See LatencyHistogram.
struct TimesReport {
  std::uint64_t sum_us = 0;
  std::vector<std::uint64_t> counts;

  bool operator==(const TimesReport&) const = default;
};

// What a node tells about itself, and about the others as far as it knows: GET /status.
struct NodeReport {
  std::string cluster;
  std::uint64_t id = 0;
  std::string version;
  std::string state;
  bool ready = false;
  std::optional<std::string> not_ready;
  std::optional<std::string> failure;
  std::string role;
  std::uint64_t term = 0;
  std::uint64_t leader = 0;
  std::uint64_t commit = 0;
  std::uint64_t applied = 0;
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::uint64_t log_bytes = 0;
  std::uint64_t log_free_bytes = 0;
  std::uint64_t snapshot = 0;
  std::uint64_t snapshot_bytes = 0;
  std::uint64_t memory_bytes = 0;
  std::uint64_t uptime_ms = 0;
  std::uint64_t time_ms = 0;
  TimesReport commit_times;
  TimesReport sync_times;
  std::uint64_t format_level = 1;
  std::map<std::string, std::string> settings;
  std::map<std::string, std::string> shared_settings;
  std::uint64_t members_index = 0;
  std::vector<MemberReport> members;
  std::optional<std::uint64_t> failures_tolerated = {};  // only the leader knows these two
  std::optional<bool> can_stop = {};
  std::optional<std::string> directory = {};
  std::uint64_t machine_version = 1;
  std::uint64_t cluster_machine_version = 1;
  std::optional<std::uint64_t> check_index = {};  // these two once the members' states have been compared
  std::optional<std::string> check_outcome = {};
  std::optional<std::uint64_t> differs_at = {};
  std::optional<std::string> tls = {};  // these two only with TLS
  std::optional<std::uint64_t> certificate_expires_ms = {};
  std::optional<std::uint64_t> groups = {};  // in the cluster; only a keel::Host has this
  std::optional<std::string> history = {};   // HistoryId::number in hexadecimal, once the node knows it
  std::vector<SpaceRow> space = {};          // a keel::Host reports the space of its groups
  std::optional<std::string> log_holder = {};
  std::optional<std::string> results_changed = {};         // what this node's release has changed, and what to do
  std::optional<std::uint64_t> used_machine_version = {};  // only while it is below `cluster_machine_version`
  std::optional<std::vector<std::uint64_t>> held = {};     // the ids that are held out, if there are any
  std::optional<std::string> writes_refused = {};          // see AdminOptions::why_writes_are_refused
  std::optional<bool> removed = {};                        // only if the node knows that it was removed

  bool operator==(const NodeReport&) const = default;
};
[[nodiscard]] std::string to_json(const NodeReport& report);
[[nodiscard]] Result<NodeReport> parse_report(std::string_view json);

// The members of a cluster and what they share, for example to keep it in a file or to compare two of them. Everything
// in the struct is in the JSON but the schema, and the access list, which has password hashes.
//
//   {"members":[{"id":1,"role":"voter","address":"10.0.0.1:7101"}],"settings":{"election_timeout":"2s"}}
[[nodiscard]] std::string to_json(const Configuration& configuration);
// The result is valid as `validate` defines it.
[[nodiscard]] Result<Configuration> parse_configuration(std::string_view json);

}  // namespace keel
