#include "runtime/machine/machine_admission.hpp"

#include <atomic>
#include <ranges>
#include <vector>

#include "keel/port/simple_machine.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/machine/machine_workers.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {
namespace {

const StateMachine* innermost_of(const StateMachine& machine, const MachineTraits& traits) {
  return traits.parts.wrapped.empty() ? &machine : traits.parts.wrapped.back();
}

bool is_simple(const StateMachine& machine, const MachineTraits& traits) {
  return machine.state_is_in_memory() && dynamic_cast<const SimpleMachine*>(innermost_of(machine, traits)) != nullptr;
}

// Any other failure may pass, and is reported when a snapshot is due.
bool says_it_has_no_snapshots(const StateMachine& machine) {
  bool has_none = false;
  (void)catching([&] {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): each wrapper has its machine as one that it may change
    const auto source = const_cast<StateMachine&>(machine).snapshot();
    has_none = !source && source.error().code == ErrorCode::unsupported;
  });
  return has_none;
}

// A user's wrapper may save a machine that cannot save itself. A ThreadedMachine answers only later, so the search ends
// there.
bool lacks_snapshots(StateMachine& machine, const MachineTraits& traits, const MachineStack& stack) {
  if (traits.parts.has_snapshots || stack.schema != nullptr || stack.has_database) return false;
  if (!stack.extends_schema) return says_it_has_no_snapshots(*innermost_of(machine, traits));
  std::vector<const StateMachine*> layers = traits.parts.wrapped;
  layers.insert(layers.begin(), &machine);
  for (const StateMachine* layer : std::views::reverse(layers)) {
    if (any_worker(traits, [layer](const auto& worker) { return worker.threaded == layer; })) break;
    if (!says_it_has_no_snapshots(*layer)) return false;
  }
  return true;
}

}  // namespace

Result<void> MachineAdmission::check_before_start(StateMachine& machine, const MachineTraits& traits) {
  return is_simple(machine, traits) ? check_empty(machine, traits) : Result<void>();
}

Result<void> MachineAdmission::check_at_start(StateMachine& machine, const MachineTraits& traits, Index applied) {
  return is_simple(machine, traits) || applied != Index() ? Result<void>() : check_empty(machine, traits);
}

Result<void> MachineAdmission::check_empty(StateMachine& machine, const MachineTraits& traits) {
  const MachineStack stack = describe_machine(machine, traits);
  const bool is_on_disk = !stack.is_in_memory && (stack.has_durable_part || stack.has_database);
  if (!is_on_disk && std::atomic_ref(innermost_of(machine, traits)->has_served_).load(std::memory_order_relaxed)) {
    return fail(ErrorCode::invalid,
                "this state machine already has the effects of commands from an earlier replica, and would get them "
                "twice: open each replica with a new object");
  }
  if (traits.keeps_whole_log || !lacks_snapshots(machine, traits, stack)) return {};
  return fail(ErrorCode::invalid,
              "this state machine takes no snapshots, so its log would grow until the disk is full: implement `save` "
              "and `load`, or `StateMachine::snapshot` and `StateMachine::restore`. If the log is meant to keep "
              "everything, declare `MachineTraits::keeps_whole_log`");
}

void MachineAdmission::note_use(const StateMachine& machine, const MachineTraits& traits) {
  std::atomic_ref(innermost_of(machine, traits)->has_served_).store(true, std::memory_order_relaxed);
}

}  // namespace keel
