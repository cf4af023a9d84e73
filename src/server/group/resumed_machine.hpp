#pragma once

#include "keel/port/forwarding_machine.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

// Hands a state machine from one Node to the next. The machine sees a single run, in which `applied` is called only
// once.
class ResumedMachine final : public ForwardingMachine {
 public:
  // `applied`: how far the first node has come. `timers`: its Pilot::timers. `has_recipes`: what its survey has found.
  ResumedMachine(StateMachine& inner, Index applied, std::shared_ptr<TimerTable> timers = {}, bool has_recipes = false)
      : ForwardingMachine(inner), applied_(applied), timers_(std::move(timers)), has_recipes_(has_recipes) {}

  Index applied() override {
    if (has_recipes_) StackSurvey::report_recipes();
    return applied_;
  }
  [[nodiscard]] std::uint64_t applied_history() override { return 0; }  // the first node has checked the history
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  [[nodiscard]] std::shared_ptr<TimerTable> timers() const { return timers_; }

 private:
  const Index applied_;
  const std::shared_ptr<TimerTable> timers_;
  const bool has_recipes_;
};

}  // namespace keel
