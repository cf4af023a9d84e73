#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "keel/port/session_machine.hpp"
#include "keel/sim/register_machine.hpp"

namespace keel::sim {

// The default state machine, with sessions.
class SessionRegisters final : public StateMachine, public Digestible {
 public:
  Index applied() override { return sessions_.applied(); }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    sessions_.apply(commands, up_to, std::move(done));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return sessions_.snapshot(); }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    sessions_.restore(std::move(source), index, std::move(done));
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return sessions_.quick_digest(); }
  [[nodiscard]] std::string session_terms() const override { return sessions_.session_terms(); }
  [[nodiscard]] std::uint64_t digest() const override { return registers_.digest(); }
  [[nodiscard]] std::string get(std::string_view key) const { return registers_.get(key); }

 private:
  RegisterMachine registers_;
  SessionMachine sessions_{registers_};
};

// The value of a key in either of the two machines.
[[nodiscard]] inline std::string value_in(StateMachine& machine, std::string_view key) {
  if (const auto* with_sessions = dynamic_cast<SessionRegisters*>(&machine)) return with_sessions->get(key);
  return dynamic_cast<RegisterMachine&>(machine).get(key);
}

}  // namespace keel::sim
