#pragma once

#include <string>
#include <string_view>

#include "keel/port/session_machine.hpp"
#include "keel/sim/register_machine.hpp"

namespace keel::sim {

// A base of SessionRegisters, so that both machines exist before the wrapper refers to them.
struct RegistersInSessions {
  RegisterMachine registers;
  SessionMachine sessions{registers};
};

// The default state machine, with sessions.
class SessionRegisters final : private RegistersInSessions, public ForwardingMachine, public Digestible {
 public:
  SessionRegisters() : ForwardingMachine(sessions) {}

  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  [[nodiscard]] std::uint64_t digest() const override { return registers.digest(); }
  [[nodiscard]] std::string get(std::string_view key) const { return registers.get(key); }
};

// The value of a key in a RegisterMachine or in SessionRegisters.
[[nodiscard]] inline std::string value_in(StateMachine& machine, std::string_view key) {
  if (const auto* with_sessions = dynamic_cast<SessionRegisters*>(&machine)) return with_sessions->get(key);
  return dynamic_cast<RegisterMachine&>(machine).get(key);
}

}  // namespace keel::sim
