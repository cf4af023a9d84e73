#include "c/errors.hpp"

#include <exception>
#include <memory>

namespace keel::c {
namespace {

// The numbers of keel.h are those of C++ plus one, and both only gain values at their ends.
constexpr int number_of(auto value) { return static_cast<int>(value) + 1; }
static_assert(number_of(ErrorCode::denied) == KEEL_DENIED && number_of(Outcome::unknown) == KEEL_OUTCOME_UNKNOWN);
// C has no groups, so keel.h has no constants for the two errors of ranges. Their numbers are taken all the same.
constexpr int last_code = number_of(ErrorCode::reply_lost);
static_assert(last_code == KEEL_REPLY_LOST);

struct OwnedError : keel_error {
  Error error;
};

constinit keel_error no_memory{KEEL_FAILED, KEEL_OUTCOME_UNKNOWN, "out of memory", 0, 0, 0};

Error current_exception_as_error() {
  try {
    throw;
  } catch (Refusal& refusal) {
    return std::move(refusal.error);
  } catch (const std::exception& thrown) {
    return {ErrorCode::failed, std::string("the call failed with an exception: ") + thrown.what()};
  }
}

}  // namespace

void refuse(ErrorCode code, std::string message) { throw Refusal{{code, std::move(message)}}; }

keel_error reworded_view_of(Error& error) noexcept {
  use_c_names(error.message);
  return {number_of(error.code), number_of(outcome_of(error.code)), error.message.c_str(), error.leader,
          error.first_available, error.other_history ? 1u : 0u};
}

keel_error* current_error() noexcept {
  try {
    auto owned = std::make_unique<OwnedError>(OwnedError{{}, current_exception_as_error()});
    static_cast<keel_error&>(*owned) = reworded_view_of(owned->error);
    return owned.release();
  } catch (...) {
    return &no_memory;
  }
}

extern "C" void keel_error_free(keel_error* error) {
  if (error != &no_memory) delete static_cast<OwnedError*>(error);
}

extern "C" const char* keel_code_name(int code) {
  if (code < KEEL_NOT_LEADER || code > last_code) return "unknown";
  return to_string(static_cast<ErrorCode>(code - 1)).data();  // the name is a literal, so it is null-terminated
}

extern "C" const char* keel_version() { return KEEL_VERSION; }

}  // namespace keel::c
