// Errors in their C form, and the boundary at which exceptions become errors.
#pragma once

#include <string>
#include <utility>

#include "keel/base/error.hpp"
#include "keel/keel.h"

namespace keel::c {

// Ends a function of keel.h with an error. Each such function must catch exceptions anyway, so its checks throw too.
struct Refusal {
  Error error;
};
[[noreturn]] void refuse(ErrorCode code, std::string message);

template <class T>
T value_or_refuse(Result<T> result) {
  if (!result) throw Refusal{std::move(result).error()};
  return std::move(result).value();
}

// Gives the options that a message marks their names in keel.h. Leaves the message as it is if memory runs out.
void use_c_names(std::string& message) noexcept;
// For the errors of Replica::open. Elsewhere these names are those of the shared settings, which have no unit.
void use_c_name_of_time(std::string& message);

// Lets the message name the options of keel.h. The view is valid as long as `error` exists.
[[nodiscard]] keel_error reworded_view_of(Error& error) noexcept;
// Converts the exception that is being handled. Free the result with `keel_error_free`.
[[nodiscard]] keel_error* current_error() noexcept;

// Runs the body of a function of keel.h.
template <class Body>
[[nodiscard]] keel_error* guarded(Body body) noexcept {
  try {
    body();
    return nullptr;
  } catch (...) {
    return current_error();
  }
}

}  // namespace keel::c
