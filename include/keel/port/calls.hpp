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
  // How fresh the state must be: `linearizable`, `lease`, `bounded` or `local`.
  ReadLevel level = ReadLevel::linearizable;
  // With the level `bounded`, the read sees every write that was acknowledged at least this long ago.
  Duration max_age = std::chrono::seconds(1);
  // How long to wait before the read ends with `timed_out`. Unset: 10 s for a Replica.
  std::optional<Duration> timeout = {};
  // The same limit as a time on this node's clock. If `timeout` is set too, the earlier one counts.
  std::optional<Instant> deadline = {};
};

}  // namespace keel
