// What commands return and reads take, for a Node, a Replica, a group and a Client alike.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "keel/base/time.hpp"
#include "keel/port/state_machine.hpp"

namespace keel {

// The result of a command that was applied.
struct Applied {
  Reply reply;           // of this node's state machine
  LogPosition position;  // of the command in the log
  Context context = {};  // the caller's own object, if it has submitted one with the command
};

// How fresh a read must be.
enum class ReadLevel : std::uint8_t {
  linearizable,  // sees every write that was acknowledged, by any node, before the read was requested
  // Likewise, but the leader answers at once, as long as its lease lasts (RaftOptions::lease). Relies on clocks: none
  // may run more than a tenth faster than another, and no machine may be suspended without its clock noticing. Without
  // a lease, and on other nodes, the same as `linearizable`.
  lease,
  bounded,  // sees every write that was acknowledged up to ReadOptions::max_age ago. Most such reads ask no other node
  // Sees what this node has applied so far, which may be arbitrarily old. Waits while the state machine is being
  // restored from a snapshot.
  local,
};

// Options of one read.
struct ReadOptions {
  ReadLevel level = ReadLevel::linearizable;
  Duration max_age = std::chrono::seconds(1);  // for `bounded`
  std::optional<Duration> timeout = {};  // as in SubmitOptions; the read then ends with `timed_out`. Replica: 10 s
  std::optional<Instant> deadline = {};
};

}  // namespace keel
