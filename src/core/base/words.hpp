// Lists, names and booleans as people type them, in flags, settings and requests. docs/reference/options-and-limits.md
// has the forms.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace keel {

// Takes the text up to the next `end`, and that character.
inline std::string_view take_item(std::string_view& text, char end = ',') {
  const std::string_view item = text.substr(0, text.find(end));
  text.remove_prefix(std::min(item.size() + 1, text.size()));
  return item;
}

namespace typed {

inline constexpr std::string_view blanks = " \t\r\n\v\f";

// The text without the blanks around it. No-break spaces count, because text that is copied from a page has them.
[[nodiscard]] std::string_view trimmed(std::string_view text);

// The items of a list, trimmed, without empty ones.
[[nodiscard]] std::vector<std::string_view> items_of(std::string_view list, std::string_view separators = ",\n");

// The name, trimmed, in lower case, and with '-' for '_': " Election_Timeout" becomes "election-timeout".
[[nodiscard]] std::string plain_name(std::string_view name);
// Whether the plain names are equal.
[[nodiscard]] bool same_name(std::string_view one, std::string_view other);
// The position in `names` of the name that matches `word` (see `same_name`).
[[nodiscard]] std::optional<std::size_t> find_name(std::string_view word, std::span<const std::string_view> names);
// The end of a message about a word that is none of these names: "; did you mean 'status'?". Empty if none is near.
[[nodiscard]] std::string suggestion(std::string_view word, std::span<const std::string_view> names);

// yes, y, true, on or 1; no, n, false, off or 0.
[[nodiscard]] std::optional<bool> parse_boolean(std::string_view text);

}  // namespace typed

// Like `take_item`, without the blanks around the item.
inline std::string_view take_until(std::string_view& text, char end) { return typed::trimmed(take_item(text, end)); }

}  // namespace keel
