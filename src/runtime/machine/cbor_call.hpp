// Reads the beginning of a typed call of the Python package, which is the CBOR array [version, name, arguments].
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>

namespace keel {

struct CborCall {
  std::uint32_t version = 1;
  std::string_view name = {};
};

// Removes the head of an item of this major type from `bytes`, and returns its number (RFC 8949, section 3).
inline std::optional<std::uint64_t> take_cbor_head(std::string_view& bytes, unsigned type) {
  if (bytes.empty()) return std::nullopt;
  const unsigned first = static_cast<std::uint8_t>(bytes[0]);
  const unsigned small = first & 0x1fu;
  const std::size_t size = small < 24 ? 0 : std::size_t{1} << (small - 24);
  if (first >> 5 != type || small > 27 || size >= bytes.size()) return std::nullopt;
  std::uint64_t number = size == 0 ? small : 0;
  for (const char byte : bytes.substr(1, size))
    number = number << 8 | static_cast<std::uint8_t>(byte);
  bytes.remove_prefix(1 + size);
  return number;
}

// Other bytes have version 1 and no name.
[[nodiscard]] inline CborCall parse_cbor_call(std::string_view bytes) {
  if (take_cbor_head(bytes, 4) != 3u) return {};
  const auto version = take_cbor_head(bytes, 0);
  const auto size = take_cbor_head(bytes, 3);
  if (!version || !size || *size > bytes.size()) return {};
  constexpr std::uint64_t highest = std::numeric_limits<std::uint32_t>::max();
  return {static_cast<std::uint32_t>(std::clamp<std::uint64_t>(*version, 1, highest)), bytes.substr(0, *size)};
}

}  // namespace keel
