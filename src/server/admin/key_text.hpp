// The keys of ranges are any bytes. On the admin port and in keelctl they are percent-encoded, which loses none of them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "server/admin/hex.hpp"

namespace keel {

// Only visible ASCII characters stay, except for `%` and `"`.
[[nodiscard]] inline std::string key_text(std::string_view key) {
  std::string text;
  for (const char c : key) {
    const bool is_plain = c > ' ' && c <= '~' && c != '%' && c != '"';
    if (is_plain) {
      text.push_back(c);
    } else {
      text += fmt::format("%{:02X}", static_cast<unsigned char>(c));
    }
  }
  return text;
}

// Empty if a `%` is not followed by two hexadecimal digits. All other bytes stand for themselves.
[[nodiscard]] inline std::optional<std::string> parse_key_text(std::string_view text) {
  std::string key;
  for (std::size_t at = 0; at < text.size(); ++at) {
    key += text[at];
    if (text[at] != '%') continue;
    const auto byte = bytes_of_hex(text.substr(at + 1, 2));
    if (!byte || byte->empty()) return std::nullopt;
    key.back() = std::to_integer<char>(byte->front());
    at += 2;
  }
  return key;
}

}  // namespace keel
