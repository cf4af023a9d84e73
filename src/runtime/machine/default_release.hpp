// The name of a release for which the user has given none. Any thread may call these functions.
#pragma once

#include <functional>
#include <string>
#include <typeinfo>
#include <vector>

#include "keel/port/state_machine.hpp"

namespace keel {

// Names the executable, and the shared objects that contain these addresses. Each counts by its build id, or else by a
// hash of its code and constants, which is computed once. The result is never empty, and is not text.
[[nodiscard]] std::string release_of_code(const std::vector<const void*>& addresses);

// The same for the virtual functions of the machine and of those that it wraps, and for what `declare_code` has added.
// A library that these only call does not count. Calls StateMachine::machine_traits, and takes microseconds.
[[nodiscard]] std::string default_release(const StateMachine& machine);

// For a class of Keel that runs a function of the user. The machine's destructor must call `forget_code`.
void declare_code(const StateMachine& machine, const void* address);
void forget_code(const StateMachine& machine);

// An address in the executable or shared object that defines the function. Null if that is unknown, as without RTTI.
template <class Signature>
[[nodiscard]] const void* code_of(const std::function<Signature>& function) {
  if (const auto* const plain = function.template target<Signature*>()) return reinterpret_cast<const void*>(*plain);
  return function.target_type() == typeid(void) ? nullptr : &function.target_type();
}

}  // namespace keel
