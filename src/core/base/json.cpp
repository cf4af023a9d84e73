// Keel writes JSON itself, because this is faster than Boost.JSON, escapes `<` and replaces invalid UTF-8. Boost.JSON
// only reads.
#include "core/base/json.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "core/base/text.hpp"

namespace keel {
namespace {

bool is_plain(char c) { return c >= 0x20 && c < 0x7f && c != '"' && c != '\\' && c != '<'; }

// Adds the first character of `text`, which is not plain, and returns its length.
std::size_t add_special(std::string& out, std::string_view text) {
  const std::size_t length = utf8_length(text);
  const char c = text.front();
  // Invalid UTF-8 and U+FFFD get the same escape, so that text which is read back is written unchanged.
  if (length == 0 || text.starts_with("\ufffd")) {
    out += "\\ufffd";
  } else if (length > 1) {
    out += text.substr(0, length);
  } else if (c == '"' || c == '\\') {
    out.append(1, '\\').append(1, c);
  } else {
    constexpr std::string_view digits = "0123456789abcdef";
    const auto byte = static_cast<unsigned char>(c);
    out.append("\\u00").append(1, digits[byte >> 4]).append(1, digits[byte & 15]);
  }
  return std::max<std::size_t>(length, 1);
}

void add_string(std::string& out, std::string_view text) {
  out += '"';
  while (!text.empty()) {
    const auto plain = static_cast<std::size_t>(std::ranges::find_if_not(text, is_plain) - text.begin());
    out += text.substr(0, plain);
    text.remove_prefix(plain);
    if (!text.empty()) text.remove_prefix(add_special(out, text));
  }
  out += '"';
}

}  // namespace

std::string json_string(std::string_view text) {
  std::string out;
  add_string(out, text);
  return out;
}

void JsonObject::put_text(std::string_view text) { add_string(text_, text); }

void JsonObject::put_number(double number) {
  if (!std::isfinite(number)) {
    text_ += "null";
    return;
  }
  std::array<char, 32> digits{};
  const auto end = std::to_chars(digits.begin(), digits.end(), number, std::chars_format::general, 10).ptr;
  text_.append(digits.data(), end);
}

}  // namespace keel
