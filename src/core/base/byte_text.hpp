// Views of bytes as text, and of text as bytes. Neither copies.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace keel {

[[nodiscard]] inline std::string_view as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
[[nodiscard]] inline std::span<const std::byte> as_bytes(std::string_view text) {
  return std::as_bytes(std::span(text));
}

}  // namespace keel
