#pragma once

#include <exception>
#include <string>

#include "keel/base/error.hpp"

namespace keel {

// Calls the state machine. An exception becomes the error `failed`.
template <class T, class Call>
Result<T> call_machine(Call call) {
  try {
    return call();
  } catch (const std::exception& e) {
    return fail(ErrorCode::failed, std::string("the state machine threw: ") + e.what());
  } catch (...) {
    return fail(ErrorCode::failed, "the state machine threw an unknown exception");
  }
}

}  // namespace keel
