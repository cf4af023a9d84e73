// How long a tool waits for a host that is silent or slow, and when it tries again.
//
// A frozen host cannot be told from one whose loop a state machine blocks, nor a disk that hangs from a large save. So a
// backup cuts a call short only if another host can take it over, and fails only after an attempt that has cut no save
// short.
#pragma once

#include <cstdint>
#include <optional>

#include "core/base/timeout.hpp"

namespace keel::waits {

enum class Purpose : std::uint8_t {
  change,        // a restore or a recovery
  backup,        // of all groups
  salvage,       // of all whole logs; each salvaged host is a cluster of its own
  group_backup,  // of one group, or of its whole log
};

enum class Request : std::uint8_t {
  question,
  range_state,
  range_log,  // a host saves one whole log at a time, so one that was given up would keep it from saving the next
  other,      // a change, or the save of a group that is not a range: that may block one host after the other
};

// Who could serve the request in place of the host.
enum class Substitute : std::uint8_t {
  none,
  dropped,  // only a host that was dropped, and that the next attempt will ask again
  next,     // the caller will ask another host at once
};

enum class Attempt : std::uint8_t {
  first,
  repeated,  // waits for each host that it needs, but still leaves a save to the next host
  last,      // cuts nothing short
};

// These apply in addition to the request's own timeout.
struct Limits {
  Duration timeout = longest_timeout;  // of each request of a save: a host whose disk hangs still answers health checks
  Duration silence = longest_timeout;  // how long the host may answer not even those

  [[nodiscard]] bool may_cut_short() const { return *this != Limits(); }
  bool operator==(const Limits&) const = default;
};

[[nodiscard]] Limits limits_for(Purpose purpose, Request request, Substitute substitute, Attempt attempt);

struct Failure {
  bool may_pass = false;       // the error may end by itself, and patience is left
  bool has_dropped = false;    // some host is not being asked any more
  bool was_cut_short = false;  // `Limits` have ended a save of this attempt
};

// Empty if the failure is final.
[[nodiscard]] std::optional<Attempt> attempt_after(Attempt failed, const Failure& failure);

}  // namespace keel::waits
