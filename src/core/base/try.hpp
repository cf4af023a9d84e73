// Passes the error of a Result on to the caller, in a function that returns a Result.
#pragma once

#include <expected>
#include <utility>

// KEEL_TRY(disk.sync(file));
#define KEEL_TRY(...)                                                                                         \
  do {                                                                                                        \
    if (auto keel_result = __VA_ARGS__; !keel_result) return std::unexpected(std::move(keel_result).error()); \
  } while (false)

// KEEL_ASSIGN(const auto size, disk.size(file)); also declares a variable for the value. This is several statements.
#define KEEL_ASSIGN(variable, ...) KEEL_ASSIGN_THROUGH(KEEL_RESULT_AT(__LINE__), variable, __VA_ARGS__)

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are parts of declarations
#define KEEL_ASSIGN_THROUGH(result, variable, ...)                \
  auto result = __VA_ARGS__;                                      \
  if (!result) return std::unexpected(std::move(result).error()); \
  variable = *std::move(result)
// NOLINTEND(bugprone-macro-parentheses)
#define KEEL_RESULT_AT(line) KEEL_RESULT_NAMED(line)
#define KEEL_RESULT_NAMED(line) keel_result_##line
