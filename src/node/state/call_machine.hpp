#pragma once

#include "keel/base/error.hpp"
#include "runtime/machine/catching.hpp"

namespace keel {

// Calls the state machine. An exception becomes the error `failed`.
template <class T, class Call>
Result<T> call_machine(Call call) {
  try {
    return call();
  } catch (...) {
    return machine_threw();
  }
}

}  // namespace keel
