// What a state machine is, as plain data, and what such a machine can be used for.
#pragma once

#include <cstdint>

#include "keel/port/durable_machine.hpp"
#include "keel/port/state_machine.hpp"

namespace keel {

// Whether a MachineDriver has given this machine a table of sessions.
[[nodiscard]] inline bool has_sessions(StateMachine& machine) {
  return machine.machine_traits().parts.sessions != nullptr;
}

// The machine itself if it is a DurableMachine; otherwise null, also for a wrapper around one.
[[nodiscard]] DurableMachine* as_durable(StateMachine& machine, const MachineTraits& traits);

// A machine's traits, and the answers of its other constant functions.
struct MachineStack {
  bool has_sessions = false;
  SessionTable* sessions = nullptr;
  bool has_recipes = false;
  const detail::RecipeReporter* recipes = nullptr;
  bool needs_order = false;
  bool is_in_memory = false;
  bool is_speculative = false;
  bool is_splittable = false;
  bool is_flushable = false;
  bool has_durable_part = false;
  bool stores_values = false;  // what the outermost machine gets through `apply_with` reaches a disk
  // A DatabaseStore, which never reports index 0 for a state that the log could be applied to twice.
  bool has_database = false;
  // The user has wrapped or derived from a typed machine, and that code may look at the version of any command.
  bool extends_schema = false;
  detail::MachineSchema* schema = nullptr;
  bool has_threads = false;

  // These follow from the above.
  bool lacks_sessions = false;  // not set if the program may have sessions of its own
  bool takes_sessions = false;  // a Replica or Host gives it a table, whatever the options are
  bool offers_timers = false;
  bool may_be_on_disk = false;
  bool records_results = false;
};

[[nodiscard]] MachineStack describe_machine(StateMachine& machine, const MachineTraits& traits);

enum class MachineUse : std::uint8_t {
  exactly_once,  // without the option `sessions`
  query_threads,
  inside_sessions,
  inside_recipes,
  group,
  group_with_sessions,
  split,  // of a group that is not a range
};

// Has every refusal that follows from the machine alone; `plan_start` compares the machine with the stored data.
// Errors: `invalid`, `unsupported`.
[[nodiscard]] Result<void> check_use(const MachineStack& machine, MachineUse use);

// Whether a cluster whose machine has a table of sessions may use it. One that had no sessions goes on without them
// below format level 5, because members of release 0.6 would take their entries for commands.
enum class SessionSupport : std::uint8_t { yes, not_known_yet, no };
[[nodiscard]] Error sessions_need_level_error();

// The errors of a wrong stack. Each says what to do.
[[nodiscard]] Error no_sessions_error();
[[nodiscard]] Error missing_sessions_error();
[[nodiscard]] Error lost_sessions_error();
[[nodiscard]] Error wrapped_store_error();
[[nodiscard]] Error missing_timers_error();

// Checks the values of a DurableMachine that no part has taken as its own. Error: `invalid`.
[[nodiscard]] Result<void> check_unclaimed(const DurableMachine::Values& values, bool has_sessions);

}  // namespace keel
