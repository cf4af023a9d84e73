#include "keelkv/config/toml_text.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/words.hpp"
#include "keelkv/config/settings.hpp"

namespace keelkv {
namespace {

// The length of the string at the beginning of `text`, with its quotes. A string with triple quotes may have several
// lines, and may end with further quotes.
std::size_t toml_string_length(std::string_view text) {
  const char quote = text.front();
  const std::string triple(3, quote);
  const std::string_view end = text.substr(0, text.starts_with(triple) ? 3 : 1);
  for (std::size_t at = end.size(); at < text.size(); ++at) {
    if (text[at] == '\\' && quote == '"') {
      ++at;
    } else if (text.substr(at).starts_with(end)) {
      return end.size() == 1 ? at + 1 : std::min(text.find_first_not_of(quote, at), text.size());
    }
  }
  return text.size();
}

}  // namespace

std::optional<std::size_t> line_of_excess_nesting(std::string_view toml) {
  std::size_t nestings = 0;
  for (std::size_t at = 0; at < toml.size();) {
    const char c = toml[at];
    if ((c == '.' || c == '[' || c == '{') && ++nestings > max_toml_nestings)
      return 1 + static_cast<std::size_t>(std::ranges::count(toml.substr(0, at), '\n'));
    if (c == '#') {
      at = toml.find('\n', at);
    } else {
      at += c == '"' || c == '\'' ? toml_string_length(toml.substr(at)) : 1;
    }
  }
  return std::nullopt;
}

std::string_view line_from(std::string_view toml, std::size_t line, std::size_t column) {
  for (; line > 1 && !toml.empty(); --line)
    take_item(toml, '\n');
  std::string_view text = take_item(toml, '\n');
  for (; column > 1 && !text.empty(); --column)
    text.remove_prefix(std::max<std::size_t>(utf8_length(text), 1));
  return text;
}

std::string advice_for_line(std::string_view line) {
  line = typed::trimmed(line);
  const std::string_view key = line.substr(0, line.find_first_of(" \t=:"));
  if (const auto instead = instead_of_redis_setting(key))
    return fmt::format("; {} is not a setting of keelkv: {}", key, *instead);
  const Setting* const setting = find_setting(key);
  if (setting == nullptr) return {};
  const std::string_view rest = typed::trimmed(line.substr(key.size()));
  const bool has_quotes = rest.starts_with('=') && rest.find_first_of("\"'") != std::string_view::npos;
  if (has_quotes) return {};
  return fmt::format("; write {} = \"{}\", with the value in quotes", setting->name, setting->value);
}

}  // namespace keelkv
