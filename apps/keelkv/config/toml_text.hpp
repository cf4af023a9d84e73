// What toml++ does not tell about a configuration file, from its text.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace keelkv {

// Each dot or opening bracket outside of strings and comments can nest a table or an array. toml++ recurses once per level, and
// takes quadratic time for many tables.
inline constexpr std::size_t max_toml_nestings = 128;
// The line, from 1, in which the text has more.
[[nodiscard]] std::optional<std::size_t> line_of_excess_nesting(std::string_view toml);

// The text from this place to the end of its line. Both count from 1, and a column is a character.
[[nodiscard]] std::string_view line_from(std::string_view toml, std::size_t line, std::size_t column = 1);

// What to do about a line that is not TOML, as the end of a message; empty if there is no advice. It shows no value, because
// that may be a password.
[[nodiscard]] std::string advice_for_line(std::string_view line);

}  // namespace keelkv
