#include "c/arguments.hpp"

#include <algorithm>
#include <cstring>

#include <fmt/format.h>

namespace keel::c {
namespace {

constexpr std::size_t largest_struct = 4096;
constexpr std::size_t longest_list = 1024;
constexpr std::size_t most_bytes = std::size_t{1} << 31;             // more than any call takes
constexpr std::int64_t longest_ms = std::int64_t{365} * 86'400'000;  // so that no sum overflows

}  // namespace

void refuse_null(std::string_view name) { refuse(ErrorCode::invalid, fmt::format("{} must not be NULL", name)); }

std::string_view bytes_of(const void* data, std::size_t size, std::string_view name) {
  if (size == 0) return {};
  if (data == nullptr) refuse_null(name);
  if (size > most_bytes) refuse(ErrorCode::too_large, fmt::format("{} is too large: its size is {}", name, size));
  return {static_cast<const char*>(data), size};
}

void check_array(const void* array, std::size_t count, std::string_view name) {
  if (count > 0 && array == nullptr) refuse_null(name);
  if (count > longest_list)
    refuse(ErrorCode::invalid, fmt::format("{} has {} elements: expected at most {}", name, count, longest_list));
}

std::vector<std::string> texts_of(const char* const* texts, std::size_t count, std::string_view name) {
  check_array(static_cast<const void*>(texts), count, name);
  std::vector<std::string> all;
  all.reserve(count);
  for (std::size_t i = 0; i < count; ++i)
    all.emplace_back(&required(texts[i], fmt::format("{}[{}]", name, i)));
  return all;
}

Duration duration_of(std::int64_t milliseconds, Duration otherwise, std::string_view name) {
  if (milliseconds < 0)
    refuse(ErrorCode::invalid,
           fmt::format("invalid {} {}: expected 1 or more, or 0 for the default", name, milliseconds));
  return milliseconds == 0 ? otherwise : std::chrono::milliseconds(std::min(milliseconds, longest_ms));
}

Duration duration_or_none(std::int64_t milliseconds, Duration otherwise, std::string_view name) {
  return milliseconds == KEEL_NONE ? Duration() : duration_of(milliseconds, otherwise, name);
}

int number_between(std::int64_t value, int lowest, int highest, std::string_view name) {
  if (value < lowest || value > highest)
    refuse(ErrorCode::invalid, fmt::format("invalid {} {}: expected {} to {}", name, value, lowest, highest));
  return static_cast<int>(value);
}

void copy_sized(const void* given, void* known, std::size_t known_size, std::string_view name) {
  const std::size_t size = *static_cast<const std::size_t*>(given);
  if (size <= sizeof size || size > largest_struct || size % sizeof size != 0) {
    refuse(ErrorCode::invalid, fmt::format("invalid struct_size {} in {}: set it to the sizeof of the struct ({})",
                                           size, name, known_size));
  }
  const std::string_view bytes(static_cast<const char*>(given), size);
  if (const std::size_t unknown = bytes.find_first_not_of('\0', known_size); unknown != std::string_view::npos) {
    refuse(ErrorCode::unsupported,
           fmt::format("{} sets a field at byte {}, which libkeel-c {} does not have: use a newer library", name,
                       unknown, keel_version()));
  }
  std::memcpy(known, given, std::min(size, known_size));
}

}  // namespace keel::c
