#pragma once

#include "keel/port/state_machine.hpp"

namespace keel {

// Whether the machine is a SessionMachine, or wraps one.
[[nodiscard]] inline bool has_sessions(const StateMachine& machine) { return !machine.session_terms().empty(); }

}  // namespace keel
