#pragma once

#include <memory>
#include <string>

#include "keel/port/state_machine.hpp"

namespace keel::sim {

// A user's state machine without a node. Its functions return the machine's errors and exceptions, and `unsupported` if
// the machine does not finish its work before it returns.
class LoneMachine {
 public:
  explicit LoneMachine(std::unique_ptr<StateMachine> machine);

  [[nodiscard]] StateMachine& get() const { return *machine_; }
  [[nodiscard]] Result<Reply> apply(Command command);
  [[nodiscard]] Result<std::string> save();
  [[nodiscard]] Result<void> load(std::string snapshot, Index index);

 private:
  Command command_{};  // a machine that has not finished still refers to it
  std::unique_ptr<StateMachine> machine_;
};

}  // namespace keel::sim
