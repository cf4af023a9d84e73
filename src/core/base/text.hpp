// Text from outside: read from files, and shown in terminals and logs.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"

namespace keel {

// Bytes of the UTF-8 character that `text` begins with; 0 if it begins with something else. `text` is not empty.
[[nodiscard]] std::size_t utf8_length(std::string_view text);
// `character` is one character of UTF-8.
[[nodiscard]] std::uint32_t code_point_of(std::string_view character);
void add_utf8(std::string& out, std::uint32_t code);

// Like std::from_chars, but the number must be the whole text.
template <class T, class... Base>
[[nodiscard]] std::optional<T> parse_exactly(std::string_view text, Base... base) {
  T value{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, base...);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(value) : std::nullopt;
}

// Escapes text into one line that a terminal displays without interpreting it. Control characters, line separators,
// bidirectional controls, and bytes that are not UTF-8 become \n, \x1b, \u202e and so on. A backslash stays, so
// escaping twice changes nothing, and JSON keeps its meaning.
[[nodiscard]] std::string escape_controls(std::string_view text);
// Like `escape_controls`, for a value in a message. A value of more than 300 bytes is truncated.
[[nodiscard]] std::string excerpt(std::string_view text);

// The first bytes of a file, which may be endless. Error: `io`, with only the system's error message.
[[nodiscard]] Result<std::string> read_beginning(const std::string& file, std::size_t most_bytes);
// The contents of a text file in UTF-8: without a byte order mark, and converted if that mark says UTF-16.
[[nodiscard]] std::string decode_text(std::string_view bytes);

}  // namespace keel
