#pragma once

#include <stdexcept>

namespace keel {

// Thrown when an internal invariant is violated, which is a bug in Keel. Only the node's pump, the checker and the
// simulator catch it. The object that threw is never used again and the node becomes `failed`, but the application's
// process keeps running.
class InvariantBroken : public std::logic_error {
 public:
  using std::logic_error::logic_error;
};

[[noreturn]] void invariant_broken(const char* condition, const char* why, const char* file, int line);

}  // namespace keel

// Enabled in every build. For what can never happen; errors that can happen are returned as a Result.
#define KEEL_ASSERT(condition, why) \
  (static_cast<bool>(condition) ? void() : ::keel::invariant_broken(#condition, why, __FILE__, __LINE__))
