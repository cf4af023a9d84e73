#pragma once

#include "keel/port/forwarding_machine.hpp"

namespace keel {

// Hands a state machine from one Node to the next. The machine sees a single run, in which `applied` is called only once.
class ResumedMachine final : public ForwardingMachine {
 public:
  // `applied`: how far the first node has come.
  ResumedMachine(StateMachine& inner, Index applied) : ForwardingMachine(inner), applied_(applied) {}

  Index applied() override { return applied_; }

 private:
  const Index applied_;
};

}  // namespace keel
