// Checks the arguments of keel.h, and converts them. Each function throws a Refusal for an invalid argument, with the
// argument's `name` if the function takes one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "c/errors.hpp"
#include "keel/base/time.hpp"
#include "keel/client.hpp"
#include "keel/keel.h"
#include "keel/replica/options.hpp"

namespace keel::c {

[[noreturn]] void refuse_null(std::string_view name);

template <class T>
T& required(T* pointer, std::string_view name) {
  if (pointer == nullptr) refuse_null(name);
  return *pointer;
}

// Sets an output parameter to NULL, so that the output is NULL if the call fails.
template <class T>
T*& cleared(T** output, std::string_view name) {
  return required(output, name) = nullptr;
}

[[nodiscard]] std::string_view bytes_of(const void* data, std::size_t size, std::string_view name);
[[nodiscard]] inline std::string text_or_empty(const char* text) { return text == nullptr ? "" : text; }
// Refuses an array that is NULL but not empty, or longer than any list that Keel takes.
void check_array(const void* array, std::size_t count, std::string_view name);
[[nodiscard]] std::vector<std::string> texts_of(const char* const* texts, std::size_t count, std::string_view name);
using Pairs = std::vector<std::pair<std::string, std::string>>;
[[nodiscard]] Pairs pairs_of(const keel_pair* pairs, std::size_t count, std::string_view name);
// Converts milliseconds to a Duration. 0 gives `otherwise`.
[[nodiscard]] Duration duration_of(std::int64_t milliseconds, Duration otherwise, std::string_view name);
// Like duration_of, but also accepts KEEL_NONE, which gives a zero duration.
[[nodiscard]] Duration duration_or_none(std::int64_t milliseconds, Duration otherwise, std::string_view name);
[[nodiscard]] int number_between(std::int64_t value, int lowest, int highest, std::string_view name);

// Converts a number to an enum whose values are the same in C and C++.
template <class Enum>
[[nodiscard]] Enum enum_of(std::int64_t value, Enum highest, std::string_view name) {
  return static_cast<Enum>(number_between(value, 0, static_cast<int>(highest), name));
}

void copy_sized(const void* given, void* known, std::size_t known_size, std::string_view name);

// Copies a struct that begins with `struct_size`, from a program with any version of keel.h. NULL gives all zeros.
template <class Struct>
[[nodiscard]] Struct sized(const Struct* given, std::string_view name) {
  Struct known{};
  if (given != nullptr) copy_sized(given, &known, sizeof known, name);
  return known;
}

// Converts the options of keel.h to their C++ form, except for the callbacks. Throws a Refusal for an invalid option.
[[nodiscard]] ReplicaOptions options_of(const keel_replica_options& given);
[[nodiscard]] ClientOptions options_of(const keel_client_options& given);
[[nodiscard]] FollowOptions options_of(const keel_follow_options& given);

}  // namespace keel::c
