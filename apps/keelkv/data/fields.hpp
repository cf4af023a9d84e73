#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>

namespace keelkv {

// Numbers and texts in keelkv's own formats. Numbers are LEB128 in the shortest form, so that each value has only one
// encoding. A text is its size and its bytes.

[[nodiscard]] constexpr std::size_t size_of_number(std::uint64_t value) {
  return static_cast<std::size_t>(std::bit_width(value | 1) + 6) / 7;
}
[[nodiscard]] constexpr std::size_t size_of_text(std::string_view text) {
  return size_of_number(text.size()) + text.size();
}

// Each `put_` function writes to `out`, and returns the position after the value.

template <class Out>
Out put_number(Out out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7)
    *out++ = static_cast<char>(value | 0x80);
  *out++ = static_cast<char>(value);
  return out;
}

inline char* put_text(char* out, std::string_view text) {
  out = put_number(out, text.size());
  return out + text.copy(out, text.size());
}

inline void append_number(std::string& out, std::uint64_t value) { put_number(std::back_inserter(out), value); }

inline void append_text(std::string& out, std::string_view text) {
  append_number(out, text.size());
  out.append(text);
}

// Each `take_` function removes the value that it reads from the front of `bytes`. They are always inlined, because a
// call passes `bytes` and the result through memory.

// None if the number is incomplete, not in its shortest form, or does not fit into 64 bits.
[[nodiscard, gnu::always_inline]] inline std::optional<std::uint64_t> take_number(std::string_view& bytes) {
  if (!bytes.empty() && static_cast<unsigned char>(bytes[0]) < 0x80) [[likely]] {
    const auto small = static_cast<unsigned char>(bytes[0]);
    bytes.remove_prefix(1);
    return small;
  }
  constexpr std::size_t longest = 10;
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < bytes.size() && i < longest; ++i) {
    const auto byte = static_cast<unsigned char>(bytes[i]);
    value |= static_cast<std::uint64_t>(byte & 0x7f) << (7 * i);
    if (byte >= 0x80) continue;
    if (i > 0 && (byte == 0 || (i == longest - 1 && byte > 1))) return std::nullopt;
    bytes.remove_prefix(i + 1);
    return value;
  }
  return std::nullopt;
}

// A count of items of at least one byte each, so it cannot exceed the number of remaining bytes.
[[nodiscard, gnu::always_inline]] inline std::optional<std::size_t> take_count(std::string_view& bytes) {
  const auto count = take_number(bytes);
  if (!count || *count > bytes.size()) return std::nullopt;
  const std::size_t value = *count;  // GCC would copy the whole optional through memory, which is slow
  return value;
}

[[nodiscard, gnu::always_inline]] inline std::optional<std::string_view> take_text(std::string_view& bytes) {
  const auto size = take_count(bytes);
  if (!size) return std::nullopt;
  const std::string_view text(bytes.data(), *size);
  bytes.remove_prefix(*size);
  return text;
}

}  // namespace keelkv
