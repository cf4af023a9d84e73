// Inspects the raw text of a configuration file for what toml++ does not report.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace keelkv {

// Each dot or opening bracket outside of strings and comments can nest a table or an array. toml++ recurses once per
// level, and takes quadratic time for many tables.
inline constexpr std::size_t max_toml_nestings = 128;
// The line, counted from 1, in which the text exceeds `max_toml_nestings`; none if it never does.
[[nodiscard]] std::optional<std::size_t> line_of_excess_nesting(std::string_view toml);

// TOML allows this character only in strings and comments, like those that it stands for.
inline constexpr char toml_placeholder = '~';
// The same document in ASCII, line for line, because toml++ 3.3 and 3.4 have undefined behaviour when they ask whether a
// character such as U+00E9 is white space. Strings get escapes, and other characters become `toml_placeholder`. Invalid
// UTF-8 stays, for toml++ to refuse.
[[nodiscard]] std::string toml_in_ascii(std::string_view toml);

// The text from `line` and `column` to the end of that line. Both count from 1, and columns count characters.
[[nodiscard]] std::string_view line_from(std::string_view toml, std::size_t line, std::size_t column = 1);

// What to do about a line that is not TOML, as the end of a message; empty if there is no advice. It shows no value,
// because that may be a password.
[[nodiscard]] std::string advice_for_line(std::string_view line);

}  // namespace keelkv
