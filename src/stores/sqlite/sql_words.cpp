#include "stores/sqlite/sql_words.hpp"

#include <sqlite3.h>

#include <algorithm>

namespace keel {
namespace {

bool is_part_of_name(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '$' ||
         static_cast<unsigned char>(c) >= 0x80;
}

}  // namespace

bool SqlWord::is(std::string_view word) const {
  return kind != Kind::quoted && text.size() == word.size() &&
         sqlite3_strnicmp(text.data(), word.data(), static_cast<int>(word.size())) == 0;
}

SqlWord SqlWords::next() {
  while (!rest_.empty()) {
    const char first = rest_.front();
    if (is_part_of_name(first)) {
      const auto size = std::ranges::find_if_not(rest_, is_part_of_name) - rest_.begin();
      return {SqlWord::Kind::bare, take(static_cast<std::size_t>(size))};
    }
    if (rest_.starts_with("--") || rest_.starts_with("/*")) {
      skip_through(take(2) == "--" ? "\n" : "*/");
      continue;
    }
    const std::string_view sign = take(1);
    if (first == '"' || first == '`' || first == '[')
      return {SqlWord::Kind::quoted, take_quoted(first == '[' ? ']' : first)};
    if (first == '\'') take_quoted(first);
    if (static_cast<unsigned char>(first) > ' ') return {SqlWord::Kind::other, sign};
  }
  return {};
}

std::string_view SqlWords::take(std::size_t size) {
  const std::string_view taken = rest_.substr(0, size);
  rest_.remove_prefix(taken.size());
  return taken;
}

void SqlWords::skip_through(std::string_view end) {
  take(rest_.find(end));
  take(end.size());
}

// A doubled quote does not end the text, and stays doubled.
std::string_view SqlWords::take_quoted(char end) {
  std::size_t size = rest_.find(end);
  while (end != ']' && size != std::string_view::npos && rest_.substr(size + 1).starts_with(end))
    size = rest_.find(end, size + 2);
  const std::string_view text = take(size);
  take(1);
  return text;
}

}  // namespace keel
