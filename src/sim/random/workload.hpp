#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/sim/random_run.hpp"
#include "keel/sim/register_machine.hpp"
#include "runtime/machine/session_machine.hpp"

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

// The clients of a schedule. Each has one operation at a time and records its result. Unless the options have commands
// of their own, they read and write the keys of a RegisterMachine, or of SessionRegisters if the schedule has sessions.
class Workload {
 public:
  Workload(World& world, const Schedule& schedule, const RunOptions& options);

  void start();
  void stop() { running_ = false; }
  // No client is waiting.
  [[nodiscard]] bool idle() const;
  // All completed operations that must be linearizable, and writes of unknown outcome that took effect.
  [[nodiscard]] std::vector<RegisterOperation> history() const;
  // Describes a broken guarantee of a session or of a read of bounded age. Empty if none was broken.
  [[nodiscard]] std::string broken_promise() const;
  [[nodiscard]] Counters counters() const;

 private:
  struct Record {
    const PlannedOperation* plan;
    RegisterOperation what;
    std::uint64_t number = 0;  // the command's number in its session, or 0 without a session
    SimTime called{};
    SimTime returned{};
    std::vector<SubmittedCommand> attempts{};  // several only in a session
    std::optional<SubmittedRead> read{};
  };
  struct Session {
    std::optional<SubmittedCommand> opening;
    std::uint64_t id = 0;  // 0: not open yet
    std::uint64_t commands = 0;
  };

  void next();
  void act(const PlannedOperation& plan);
  [[nodiscard]] RegisterOperation make(const PlannedOperation& plan) const;
  [[nodiscard]] Random random_for(const PlannedOperation& plan) const;  // the same for each attempt
  void send_read(std::size_t operation, NodeId node);
  void send_command(std::size_t operation, NodeId node);
  void ended(std::size_t operation);
  void gave_up(std::size_t operation);

  void open_session(Session& session);
  // Calls `act` soon, with a node that is up.
  void try_again(std::function<void(NodeId)> act);
  void take_session_reply(Record& record);
  // The first log index at which a command took effect.
  [[nodiscard]] static std::optional<Index> applied_at(const Record& record);

  [[nodiscard]] std::size_t& open(const PlannedOperation& plan) { return open_[plan.client]; }

  World& world_;
  const Schedule& schedule_;
  const RunOptions& options_;
  Random random_;  // for choices that the schedule cannot make in advance
  std::size_t begun_ = 0;
  std::vector<std::size_t> open_;  // by client: 1 + the position of its pending operation in operations_; 0: idle
  std::vector<Session> sessions_;  // by client; empty without sessions
  std::vector<Record> operations_;
  std::uint64_t moment_ = 0;  // counts calls and returns of all clients
  std::uint64_t repeated_ = 0;
  std::string wrong_;  // the first unexpected error from a session
  bool running_ = false;
};

}  // namespace keel::sim
