// Turns the exceptions of a state machine into the error `failed`.
#pragma once

#include <exception>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"

namespace keel {

// The error for the exception that is being handled. Call it only inside a `catch` block.
[[nodiscard]] std::unexpected<Error> machine_threw();

// Lets `machine_threw` name the command that has caused the exception being handled. The exception itself stays as it
// is, because a program's wrappers may catch it by its type. `name` may be empty.
void blame_command(Index index, std::string_view name);

// Calls a function of a state machine that returns nothing.
template <class Call>
Result<void> catching(Call&& call) {
  try {
    call();
    return {};
  } catch (...) {
    return machine_threw();
  }
}

}  // namespace keel
