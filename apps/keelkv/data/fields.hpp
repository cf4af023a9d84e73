#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace keelkv {

// Numbers and texts in keelkv's own formats. Numbers are LEB128 in the shortest form, so that each value has only one
// encoding. A text is its size and its bytes.

inline void append_number(std::string& out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7)
    out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

inline void append_text(std::string& out, std::string_view text) {
  append_number(out, text.size());
  out.append(text);
}

// Each `take_` function removes the value that it reads from the front of `bytes`. They are always inlined, because a
// call passes `bytes` and the result through memory.

// None if the number is incomplete, not in its shortest form, or does not fit into 64 bits.
[[nodiscard, gnu::always_inline]] inline std::optional<std::uint64_t> take_number(std::string_view& bytes) {
  std::uint64_t value = 0;
  for (unsigned shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<unsigned char>(bytes.front());
    bytes.remove_prefix(1);
    if (shift == 63 && byte > 1) return std::nullopt;
    value |= static_cast<std::uint64_t>(byte & 0x7f) << shift;
    if (byte == 0 && shift > 0) return std::nullopt;
    if (byte < 0x80) return value;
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
  const std::string_view text = bytes.substr(0, *size);
  bytes.remove_prefix(*size);
  return text;
}

}  // namespace keelkv
