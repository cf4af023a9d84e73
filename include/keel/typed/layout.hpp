// What the compiler knows about a struct's name and bytes. Only Keel's own headers use what is declared here.
#pragma once

#include <cstddef>
#include <cstring>
#include <map>
#include <string_view>
#include <type_traits>
#include <vector>

namespace keel::detail {

template <auto Value>
constexpr const char* function_name_with() {
  return __PRETTY_FUNCTION__;
}

// GCC and Clang end this function's name with "T = Name]".
template <class T>
constexpr const char* function_name_with_type() {
  return __PRETTY_FUNCTION__;
}
template <class T>
constexpr std::string_view name_of_type() {
  const std::string_view function = function_name_with_type<T>();
  const std::size_t start = function.find("T = ") + 4;
  return function.substr(start, function.size() - start - 1);
}

// Tells a struct's members from its padding, also if they are private.
struct Layout {
  std::size_t size = 0;
  std::size_t alignment = 1;
  bool has_padding = true;
  const void* object_with_vtables = nullptr;    // null if the class has none
  std::size_t end_of_members = 0;               // 0 if the compiler does not tell
  std::vector<unsigned char> member_bits = {};  // for each byte; empty if the compiler does not tell

  // Whether a member lies outside of these ranges, which are sizes by offset. Without `member_bits`, a small member
  // can pass for padding.
  [[nodiscard]] bool has_member_outside(const std::multimap<std::size_t, std::size_t>& ranges) const;
};

template <class T>
Layout layout_of() {
  Layout layout{
      .size = sizeof(T), .alignment = alignof(T), .has_padding = !std::has_unique_object_representations_v<T>};
#ifdef __clang__
  // For a struct as C has them, this size includes the padding at the end.
  if (!std::is_trivially_default_constructible_v<T>) layout.end_of_members = __datasizeof(T);
#else
  constexpr std::size_t max_size = 4096;  // GCC emits code for each piece of padding
  if constexpr (sizeof(T) <= max_size && !std::is_abstract_v<T>) {
    union Unconstructed {
      Unconstructed() {}
      ~Unconstructed() {}
      T value;
    } bytes;
    std::memset(static_cast<void*>(&bytes), 0xff, sizeof(T));
    __builtin_clear_padding(&bytes);
    layout.member_bits.resize(sizeof(T));
    std::memcpy(layout.member_bits.data(), static_cast<void*>(&bytes), sizeof(T));
  }
#endif
  return layout;
}

}  // namespace keel::detail
