#pragma once

namespace keel {

// Set while this thread runs a task of a simulation. A node then checks its invariants after each turn.
inline thread_local bool is_thread_simulated = false;

}  // namespace keel
