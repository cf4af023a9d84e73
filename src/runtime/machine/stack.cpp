#include "runtime/machine/stack.hpp"

#include "core/base/assert.hpp"
#include "runtime/machine/session_table.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel {

// `durable_part` finds a DurableMachine whose own `machine_traits` does not call that of its base class.
DurableMachine* as_durable(StateMachine& machine, const MachineTraits& traits) {
  DurableMachine* const found = traits.parts.durable == &machine ? traits.parts.durable : machine.durable_part();
  return found == &machine ? found : nullptr;
}

MachineStack describe_machine(StateMachine& machine, const MachineTraits& traits) {
  DurableMachine* const durable = machine.durable_part();  // a wrapper may pass this on, but not the traits
  MachineStack is{.has_sessions = traits.parts.sessions != nullptr,
                  .sessions = traits.parts.sessions,
                  .has_recipes = traits.parts.recipes != nullptr,
                  .recipes = traits.parts.recipes,
                  .needs_order = traits.needs_order,
                  .is_in_memory = machine.state_is_in_memory(),
                  .is_speculative = machine.wants_appended(),
                  .is_splittable = traits.splittable != nullptr,
                  .is_flushable = traits.flushable != nullptr,
                  .has_durable_part = durable != nullptr,
                  .stores_values = as_durable(machine, traits) != nullptr && !traits.parts.drops_values,
                  .has_database = traits.parts.database != nullptr ||
                                  (durable != nullptr && durable->machine_traits().parts.database != nullptr)};
  const std::size_t own_wrappers = traits.parts.workers.size() + traits.parts.host_wrappers +
                                   (traits.parts.sessions != nullptr ? 1u : 0u) +
                                   (traits.parts.recipes != nullptr ? 1u : 0u);
  is.extends_schema = traits.parts.is_derived || traits.parts.wrapped.size() > own_wrappers;
  is.schema = traits.parts.schema;
  is.has_threads = !traits.parts.workers.empty();
  const bool passes_hooks = is.has_durable_part || is.is_in_memory;
  is.lacks_sessions = !is.has_sessions && (passes_hooks || is.has_database);
  // A speculative machine would have timers for some commands only, and not for the same ones on every node.
  is.offers_timers = passes_hooks && !is.is_speculative;
  is.takes_sessions = is.offers_timers && !is.has_sessions;
  is.may_be_on_disk = is.has_durable_part || !is.is_in_memory;
  is.records_results = traits.records_results && is.offers_timers && (is.is_in_memory || is.has_database);
  KEEL_ASSERT(!traits.parts.is_range || (is.is_flushable && is.has_durable_part), "no wrapper hides a range's disk");
  return is;
}

Result<void> check_use(const MachineStack& machine, MachineUse use) {
  using enum MachineUse;
  struct Refusal {
    bool applies;
    ErrorCode code;
    const char* message;
  };
  const bool is_group = use == group || use == group_with_sessions;
  const bool is_plain = machine.is_in_memory && !machine.is_speculative;
  const Refusal refusals[] = {
      {use == exactly_once && !machine.has_sessions && machine.is_speculative, ErrorCode::invalid,
       "a SpeculativeMachine executes a command before Keel knows whether it is a repetition: set `exactly_once` to "
       "false"},
      {use == exactly_once && !machine.has_sessions && !machine.takes_sessions, ErrorCode::invalid,
       "Keel cannot apply each command exactly once, because it does not know where this state machine keeps its "
       "state: let `state_is_in_memory` return true, or derive the machine from DurableMachine and each wrapper from "
       "ForwardingMachine, or set `exactly_once` to false"},
      {use == query_threads && (machine.has_database || machine.is_speculative || machine.has_threads),
       ErrorCode::invalid,
       "`ReplicaOptions::query_threads` does not work with a database store, a SpeculativeMachine or a ThreadedMachine "
       "of your own: leave it out"},
      {use == inside_sessions && machine.has_database && !machine.has_durable_part, ErrorCode::invalid,
       "a wrapper hides the database store, so the table of sessions would not be stored: derive the wrapper from "
       "ForwardingMachine"},
      {use == inside_recipes && !is_plain, ErrorCode::invalid,
       "the recipes run only beside a state machine whose state is in memory, and which is not speculative: use a "
       "SimpleMachine, or give the recipes a cluster of their own"},
      {is_group && machine.has_database, ErrorCode::unsupported,
       "a SqliteStore or RocksdbStore has a log of its own, and cannot be a group's state machine: use "
       "HostOptions::ranges, or a DurableMachine of your own"},
      {is_group && machine.is_flushable && machine.is_in_memory, ErrorCode::invalid,
       "a Flushable state machine must keep its state on disk, not in memory"},
      {use == group_with_sessions && machine.is_flushable && !machine.has_durable_part, ErrorCode::invalid,
       "with HostOptions::sessions, a state machine on disk must be a DurableMachine, which stores the sessions too"},
      {use == split && (machine.is_flushable || machine.has_durable_part), ErrorCode::unsupported,
       "a state machine on disk cannot be split: only ranges and machines in memory can"},
      {use == split && !machine.is_splittable, ErrorCode::unsupported,
       "the group's state machine cannot be split: derive it from keel::Splittable too"},
      {use == split && !is_plain, ErrorCode::unsupported,
       "only a state machine in memory can be split, without speculation"},
  };
  for (const Refusal& refusal : refusals) {
    if (refusal.applies) return fail(refusal.code, refusal.message);
  }
  return {};
}

Error sessions_need_level_error() {
  return {ErrorCode::wrong_version,
          "this cluster has no sessions below format level 5: upgrade every member, and run `keelctl settings "
          "format_level=5`"};
}

Error no_sessions_error() {
  return {ErrorCode::unsupported,
          "there are no sessions for this state machine: it must be a DurableMachine or keep its state in memory, and "
          "must not be speculative"};
}

Error missing_sessions_error() {
  return {ErrorCode::invalid,
          "this replica's state was built with sessions, and its state machine has none, so repeated commands would be "
          "applied twice: run the same kind of machine on every replica, with `sessions` if it is speculative or on a "
          "Node"};
}

Error lost_sessions_error() {
  return {ErrorCode::invalid,
          "after a restart this state machine has its state, but the table of sessions is lost: it must keep its state "
          "in memory, or be a DurableMachine that stores the values that it gets"};
}

Error wrapped_store_error() {
  return {ErrorCode::invalid,
          "a wrapper divides the batches of a DurableMachine or changes its replies, and the sessions are from below "
          "format level 5: let it pass on both unchanged"};
}

Error missing_timers_error() {
  return {ErrorCode::invalid,
          "this replica's state was built with timers, and its state machine cannot have any: derive each wrapper from "
          "ForwardingMachine, so that it hides neither a DurableMachine nor `state_is_in_memory`, and use no "
          "SpeculativeMachine"};
}

Result<void> check_unclaimed(const DurableMachine::Values& values, bool has_sessions) {
  for (const auto& [name, value] : values) {
    if (!has_sessions && SessionTable::is_head(name)) return std::unexpected(missing_sessions_error());
    if (TimerTable::is_own_value(name)) return std::unexpected(missing_timers_error());
  }
  return {};
}

}  // namespace keel
