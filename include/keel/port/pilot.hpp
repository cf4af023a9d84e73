#pragma once

#include <memory>
#include <optional>

#include "keel/port/append_gate.hpp"
#include "keel/port/log_store.hpp"
#include "keel/port/observer.hpp"
#include "keel/port/session_machine.hpp"
#include "keel/port/snapshot_store.hpp"
#include "keel/port/state_machine.hpp"
#include "keel/port/transport.hpp"

namespace keel {

// The components a Node works with, each the application's own or one of Keel's. All must outlive the Node.
struct Pilot {
  Transport& transport;
  LogStore& log;
  StateMachine& machine;
  SnapshotStore* snapshots = nullptr;  // null: no snapshots are taken, so the log grows up to its limit
  Observer* observer = nullptr;
  AppendGate* gate = nullptr;  // null: no command refers to data outside the log
  // Only Keel sets it, for a state machine that passes from one node to the next.
  std::shared_ptr<TimerTable> timers = {};
  // Gives the state machine a table of sessions, with these limits. Set it on every member, or on none. A machine on
  // disk must be a DurableMachine, or a ForwardingMachine around one, or the node cannot start again.
  std::optional<SessionLimits> sessions = {};
};

}  // namespace keel
