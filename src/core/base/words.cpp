#include "core/base/words.hpp"

#include <array>
#include <numeric>
#include <utility>

namespace keel::typed {
namespace {

constexpr std::array<std::string_view, 2> no_break_spaces{"\u00a0", "\u202f"};
constexpr std::size_t longest_name = 64;  // for a suggestion, whose cost is quadratic

char plain_letter(char c) {
  if (c == '_') return '-';
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

// How many letters must be added, removed, replaced, or swapped with the next (optimal string alignment).
std::size_t edit_distance(std::string_view one, std::string_view other) {
  std::vector<std::size_t> row(other.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  std::vector<std::size_t> last = row;
  for (std::size_t i = 1; i <= one.size(); ++i) {
    const std::vector<std::size_t> before_last = std::exchange(last, row);
    row[0] = i;
    for (std::size_t j = 1; j <= other.size(); ++j) {
      row[j] = std::min({last[j] + 1, row[j - 1] + 1, last[j - 1] + (one[i - 1] == other[j - 1] ? 0 : 1)});
      const bool is_swapped = i > 1 && j > 1 && one[i - 1] == other[j - 2] && one[i - 2] == other[j - 1];
      if (is_swapped) row[j] = std::min(row[j], before_last[j - 2] + 1);
    }
  }
  return row.back();
}

std::string letters_of(std::string_view name) {
  std::string letters = plain_name(name);
  std::erase(letters, '-');
  return letters;
}

// Ranks a name as a suggestion for `word`; lower is better. The order is: a typo, then the beginning of a name, then
// any part, then a name with something added.
std::optional<std::size_t> suggestion_rank(std::string_view word, std::string_view name) {
  const std::size_t edits = edit_distance(word, name);
  if (edits <= (word.size() + 1) / 3 && edits <= 3) return edits;
  if (std::min(word.size(), name.size()) < 3) return std::nullopt;
  if (name.starts_with(word)) return longest_name + edits;
  if (name.contains(word)) return 2 * longest_name + edits;
  if (word.starts_with(name)) return 3 * longest_name + edits;
  return std::nullopt;
}

}  // namespace

std::string_view trimmed(std::string_view text) {
  for (std::size_t before = 0; before != text.size();) {
    before = text.size();
    text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
    text = text.substr(0, text.find_last_not_of(blanks) + 1);
    for (const std::string_view space : no_break_spaces) {
      if (text.starts_with(space)) text.remove_prefix(space.size());
      if (text.ends_with(space)) text.remove_suffix(space.size());
    }
  }
  return text;
}

std::vector<std::string_view> items_of(std::string_view list, std::string_view separators) {
  std::vector<std::string_view> items;
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find_first_of(separators));
    list.remove_prefix(std::min(item.size() + 1, list.size()));
    if (!trimmed(item).empty()) items.push_back(trimmed(item));
  }
  return items;
}

std::string plain_name(std::string_view name) {
  std::string plain(trimmed(name));
  std::ranges::transform(plain, plain.begin(), plain_letter);
  return plain;
}

bool same_name(std::string_view one, std::string_view other) {
  return std::ranges::equal(trimmed(one), trimmed(other), {}, plain_letter, plain_letter);
}

std::optional<std::size_t> find_name(std::string_view word, std::span<const std::string_view> names) {
  const auto found = std::ranges::find_if(names, [word](std::string_view name) { return same_name(word, name); });
  if (found == names.end()) return std::nullopt;
  return static_cast<std::size_t>(found - names.begin());
}

std::string suggestion(std::string_view word, std::span<const std::string_view> names) {
  if (word.size() > longest_name) return {};
  const std::string letters = letters_of(word);
  std::optional<std::size_t> least;
  std::string_view nearest;
  for (const std::string_view name : names) {
    const auto remote = suggestion_rank(letters, letters_of(name));
    if (!remote || (least && *least <= *remote)) continue;
    least = remote;
    nearest = name;
  }
  return least ? "; did you mean '" + std::string(nearest) + "'?" : "";
}

std::optional<bool> parse_boolean(std::string_view text) {
  constexpr std::array<std::string_view, 5> yes{"yes", "y", "true", "on", "1"};
  constexpr std::array<std::string_view, 5> no{"no", "n", "false", "off", "0"};
  if (find_name(text, yes)) return true;
  if (find_name(text, no)) return false;
  return std::nullopt;
}

}  // namespace keel::typed
