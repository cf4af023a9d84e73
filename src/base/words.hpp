// Splits the lists in flags, settings and requests.
#pragma once

#include <algorithm>
#include <string_view>

namespace keel {

// Takes the text up to the next `end`, and that character.
inline std::string_view take_item(std::string_view& text, char end = ',') {
  const std::string_view item = text.substr(0, text.find(end));
  text.remove_prefix(std::min(item.size() + 1, text.size()));
  return item;
}

// The same, without the spaces around it.
inline std::string_view take_until(std::string_view& text, char end) {
  std::string_view part = take_item(text, end);
  part.remove_prefix(std::min(part.find_first_not_of(' '), part.size()));
  part.remove_suffix(part.size() - std::min(part.find_last_not_of(' ') + 1, part.size()));
  return part;
}

}  // namespace keel
