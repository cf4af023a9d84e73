// Ranges and machines on disk that execute the commands of a CounterMachine.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "sim/groups/random/counter_machine.hpp"
#include "sim/operator/machine_stack.hpp"

namespace keel::sim {

// Where a group keeps its state. Its keys begin with this letter.
enum class GroupKind : char { in_memory = 'm', on_disk = 'd', range = 'r' };
[[nodiscard]] inline GroupKind kind_of_key(std::string_view key) { return static_cast<GroupKind>(key.front()); }

// In both of these, a fate strikes at a command, and is always a failure. A range reports an empty reply for a key that
// it does not own.
[[nodiscard]] RangeOptions counting_ranges(std::function<CounterMachine::Hooks(const GroupInfo&)> hooks_for);
[[nodiscard]] std::unique_ptr<StateMachine> make_counters_on_disk(MachineFiles& files, Random random,
                                                                  CounterMachine::Hooks hooks);

// The reply to a read, in a query on any kind of group.
[[nodiscard]] Reply read_count(const StateMachine& machine, const std::string& key);

}  // namespace keel::sim
