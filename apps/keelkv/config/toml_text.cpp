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

// The length of the comment, string or other character at the beginning of `text`.
std::size_t toml_piece_length(std::string_view text) {
  if (text.front() == '#') return std::min(text.find('\n'), text.size());
  if (text.front() == '"' || text.front() == '\'') return toml_string_length(text);
  return std::max<std::size_t>(utf8_length(text), 1);
}

// Rewrites 'a\b' as "a\\b", because only the second kind of string can have escapes.
std::string as_basic_string(std::string_view literal) {
  const std::string_view quotes = literal.substr(0, literal.starts_with("'''") ? 3 : 1);
  literal.remove_prefix(quotes.size());
  const std::size_t closing = literal.ends_with(quotes) ? quotes.size() : 0;
  std::string basic(quotes.size(), '"');
  for (const char c : literal.substr(0, literal.size() - closing)) {
    if (c == '"' || c == '\\') basic += '\\';
    basic += c;
  }
  return basic.append(closing, '"');
}

void append_in_ascii(std::string& out, std::string_view piece) {
  const bool is_string = piece.starts_with('"');
  for (bool is_escaped = false; !piece.empty();) {
    const std::string_view character = piece.substr(0, std::max<std::size_t>(utf8_length(piece), 1));
    piece.remove_prefix(character.size());
    if (character.size() == 1) {
      out += character;
    } else if (is_string && !is_escaped) {
      out += fmt::format("\\U{:08x}", code_point_of(character));
    } else {
      out += toml_placeholder;
    }
    is_escaped = !is_escaped && character == "\\";
  }
}

}  // namespace

std::string toml_in_ascii(std::string_view toml) {
  const auto is_ascii = [](unsigned char c) { return c < 0x80; };
  std::string out;
  while (!toml.empty()) {
    const std::string_view piece = toml.substr(0, toml_piece_length(toml));
    toml.remove_prefix(piece.size());
    if (std::ranges::all_of(piece, is_ascii)) {
      out += piece;
    } else {
      append_in_ascii(out, piece.starts_with('\'') ? as_basic_string(piece) : piece);
    }
  }
  return out;
}

std::optional<std::size_t> line_of_excess_nesting(std::string_view toml) {
  std::size_t nestings = 0;
  for (std::size_t at = 0; at < toml.size(); at += toml_piece_length(toml.substr(at))) {
    const char c = toml[at];
    if ((c == '.' || c == '[' || c == '{') && ++nestings > max_toml_nestings)
      return 1 + static_cast<std::size_t>(std::ranges::count(toml.substr(0, at), '\n'));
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
