// Finds the traits that a machine has, but does not declare in StateMachine::machine_traits.
#pragma once

#include "keel/port/state_machine.hpp"

namespace keel {

// A wrapper that derives from StateMachine itself hides the traits of the parts inside it. But it must pass on
// `applied`, and `use_node_executor` to a ThreadedMachine, so Keel's parts report themselves during those calls.
class StackSurvey {
 public:
  // While this object exists, the reports on this thread are added to `traits`. They also reach the surveys around this
  // one, up to that of their node: a machine may start another node during its own start.
  explicit StackSurvey(MachineTraits& traits, bool is_of_node = false);
  ~StackSurvey();
  StackSurvey(const StackSurvey&) = delete;
  StackSurvey& operator=(const StackSurvey&) = delete;

  static void report(const detail::MachineParts& part);

 private:
  detail::MachineParts& found_;
  const StackSurvey* const outer_;
  const bool is_of_node_;
};

// The outermost machine of a group may derive from Splittable or Flushable without declaring it.
template <class Base>
[[nodiscard]] Base* base_or_declared(StateMachine& outermost, Base* declared) {
  auto* const base = dynamic_cast<Base*>(&outermost);
  return base != nullptr ? base : declared;
}

}  // namespace keel
