// Turns the exceptions of a state machine into the error `failed`.
#pragma once

#include <exception>
#include <string>

#include "keel/base/error.hpp"

namespace keel {

// The error for the exception that is being handled. Call it only inside a `catch` block.
inline std::unexpected<Error> machine_threw() {
  try {
    throw;
  } catch (const std::exception& thrown) {
    return fail(ErrorCode::failed, std::string("the state machine threw: ") + thrown.what());
  } catch (...) {
    return fail(ErrorCode::failed, "the state machine threw an unknown exception");
  }
}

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
