#pragma once

#include "keel/port/state_machine.hpp"

namespace keel {

// Refuses the state machines with which a Replica or a Host's group cannot be right: one that would get commands a
// second time, and one whose log would grow forever without its saying so. A bare Node takes both.
//
// Both questions are about the innermost machine, because wrappers are often made anew for each start.
class MachineAdmission {
 public:
  // Decides for a SimpleMachine, which needs no start. Nothing has touched the directory then. Error: `invalid`.
  [[nodiscard]] static Result<void> check_before_start(StateMachine& machine, const MachineTraits& traits);
  // Decides for any other machine, which must first answer `applied`. A machine that starts with a state is accepted:
  // it gets no command twice, and a trial snapshot could take long. Error: `invalid`.
  [[nodiscard]] static Result<void> check_at_start(StateMachine& machine, const MachineTraits& traits, Index applied);
  // Call this before the machine gets its first command or snapshot.
  static void note_use(const StateMachine& machine, const MachineTraits& traits);

 private:
  [[nodiscard]] static Result<void> check_empty(StateMachine& machine, const MachineTraits& traits);
};

}  // namespace keel
