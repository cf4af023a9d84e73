// The configuration file. toml++ parses the TOML; the settings table says what each setting means and allows.
#include <algorithm>

#define TOML_EXCEPTIONS 0
#define TOML_ENABLE_FORMATTERS 0
#define TOML_ASSERT(what) static_cast<void>(0)  // some of toml++'s assertions fail on invalid TOML
#include <fmt/format.h>
#include <toml++/toml.h>

#include "core/base/text.hpp"
#include "core/base/words.hpp"
#include "keelkv/config/settings.hpp"
#include "keelkv/config/toml_text.hpp"

namespace keelkv {

namespace {

constexpr std::size_t max_file_bytes = 1u << 20;
constexpr std::size_t max_array_items = 256;

// The value as text, in the form that the flag takes. Errors continue a sentence that begins with the key.
Result<std::string> text_of(const toml::node& node, const Setting& setting, std::string_view toml) {
  if (const auto* text = node.as_string()) return text->get();
  if (!node.is_value()) {
    return fail(
        ErrorCode::invalid,
        fmt::format("has an invalid value: expected a string (such as \"{}\"), a number, a boolean, or an array "
                    "of these",
                    setting.value));
  }
  std::string number = node.is_integer() ? fmt::format("{}", node.as_integer()->get()) : "";
  if (node.is_integer() && !setting.is_text()) return number;
  // Use the value as it was written, because parsing the password 1234_5678 or 1.50 as a number would change it.
  const std::string_view rest = line_from(toml, node.source().begin.line, node.source().begin.column);
  const std::string_view before_end = rest.substr(0, rest.find_first_of("#,]"));
  const std::string_view written = typed::trimmed(before_end);
  if (setting.is_text() && rest.substr(written.size()).starts_with('#'))
    return fail(ErrorCode::invalid, "is ambiguous, because '#' begins a comment: put the value in quotes");
  // Version 0.2 used the parsed number as the path, so a node's data may be under that name.
  if (setting.is_path() && node.is_integer() && written != number)
    return fail(ErrorCode::invalid, fmt::format("is ambiguous: write \"{}\" or \"{}\"", excerpt(written), number));
  return std::string(written);
}

Result<std::string> value_of(const toml::node& node, const Setting& setting, std::string_view toml) {
  const auto* const list = node.as_array();
  if (list == nullptr) return text_of(node, setting, toml);
  if (list->size() > max_array_items)
    return fail(ErrorCode::invalid, fmt::format("has more than {} items", max_array_items));
  std::string joined;
  for (const toml::node& item : *list) {
    auto text = text_of(item, setting, toml);
    if (!text) return text;
    joined += (joined.empty() ? "" : ",") + *text;
  }
  return joined;
}

std::string advice_for_key(std::string_view key) {
  std::vector<std::string_view> names(settings_table().size());
  std::ranges::transform(settings_table(), names.begin(), &Setting::name);
  return typed::suggestion(key, names);
}

Result<ConfigEntry> read_entry(std::string_view key, const toml::node& node, std::string_view toml,
                               std::string_view path) {
  const std::size_t line = node.source().begin.line;
  const auto refuse = [&](std::string_view why) {
    return fail(ErrorCode::invalid, fmt::format("{}:{}: {} {}", path, line, excerpt(key), why));
  };
  const Setting* const setting = find_setting(key);
  if (const auto instead = instead_of_redis_setting(key))
    return refuse(fmt::format("is not a setting of keelkv: {}", *instead));
  if (node.is_table()) return refuse("is a table: expected name = value, with all settings at the top level");
  if (setting == nullptr) return refuse("is not a setting" + advice_for_key(key));
  if (setting->kind == SettingKind::one_start) return refuse("applies to a single start: pass it as a flag");
  auto value = value_of(node, *setting, toml);
  if (!value) return refuse(value.error().message);
  return ConfigEntry{setting, std::move(*value), line};
}

// Whether the text is a decimal number of at most 18 digits, without leading zeros.
bool is_number(std::string_view text) {
  return !text.empty() && text.size() < 19 && text.find_first_not_of("0123456789") == std::string_view::npos &&
         (text.size() == 1 || text[0] != '0');
}

std::string literal(std::string_view text) {
  if (is_number(text)) return std::string(text);
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out.push_back('\\');
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) {
      out += fmt::format("\\u{:04x}", static_cast<unsigned char>(c));
    } else {
      out.push_back(c);
    }
  }
  return escape_controls(out) + '"';
}

// Begins with the error's place. toml++ has parsed `ascii`, and the user has written `original`.
std::string describe(const toml::parse_error& error, std::string_view ascii, std::string_view original) {
  const auto [number, column] = error.source().begin;
  const std::string_view line = line_from(original, number);
  const bool is_same_column = line.starts_with(line_from(ascii, number).substr(0, column - 1));
  const bool is_placeholder =
      !line.contains(toml_placeholder) && (error.description().contains(toml_placeholder) ||
                                           line_from(ascii, number, column).starts_with(toml_placeholder));
  const std::string why = is_placeholder
                              ? "unexpected character that is not ASCII, such as a curly quote or a no-break space"
                              : excerpt(error.description());
  return fmt::format("{}{}: invalid TOML: {}{}", number, is_same_column ? fmt::format(":{}", column) : "", why,
                     why.contains("redefine") ? "" : advice_for_line(line));
}

}  // namespace

Result<std::vector<ConfigEntry>> parse_config(std::string_view text, std::string_view path) {
  const std::string decoded = decode_text(text);
  if (decoded.starts_with("\ufeff"))
    return fail(ErrorCode::invalid, fmt::format("{}:1: a second byte order mark", path));
  const std::string toml = toml_in_ascii(decoded);
  if (const auto line = line_of_excess_nesting(toml)) {
    return fail(
        ErrorCode::invalid,
        fmt::format("{}:{}: more than {} dots and opening brackets outside of quotes: expected name = \"value\", "
                    "with all settings at the top level",
                    path, *line, max_toml_nestings));
  }
  const toml::parse_result parsed = toml::parse(toml, path);
  if (!parsed) return fail(ErrorCode::invalid, fmt::format("{}:{}", path, describe(parsed.error(), toml, decoded)));
  std::vector<ConfigEntry> entries;
  for (const auto& [key, node] : parsed.table()) {
    auto entry = read_entry(key.str(), node, toml, path);
    if (!entry) return std::unexpected(entry.error());
    if (const auto twin = std::ranges::find(entries, entry->setting, &ConfigEntry::setting); twin != entries.end()) {
      const auto [first, second] = std::minmax(twin->line, entry->line);
      return fail(ErrorCode::invalid,
                  fmt::format("{}:{}: {} is already set in line {}", path, second, entry->setting->name, first));
    }
    entries.push_back(std::move(*entry));
  }
  std::ranges::sort(entries, {}, &ConfigEntry::line);
  return entries;
}

Result<std::vector<ConfigEntry>> read_config(const std::string& path) {
  const auto text = read_beginning(path, max_file_bytes + 1);
  if (!text)
    return fail(ErrorCode::io, fmt::format("{}: cannot read the configuration file: {}", path, text.error().message));
  if (text->size() > max_file_bytes) {
    return fail(ErrorCode::invalid,
                fmt::format("{}: the configuration file is larger than {} bytes", path, max_file_bytes));
  }
  return parse_config(*text, path);
}

std::string show_config(const KvSettings& settings) {
  std::string text;
  for (const Setting& setting : settings_table()) {
    const std::string value = setting.get(settings);
    if (setting.kind == SettingKind::one_start || (value.empty() && setting.kind != SettingKind::required)) continue;
    if (setting.name == "tls-mode" && settings.tls_dir.empty()) {
      text += "# tls-dir is not set, so all ports speak plain text\n";
      if (settings.tls_mode == TlsMode::required) continue;  // without tls-dir, an explicit `required` is refused
    }
    if (setting.secret) {
      text += fmt::format("# {} is set but not shown\n", setting.name);
    } else {
      text += fmt::format("{} = {}\n", setting.name, literal(value));
    }
  }
  return text;
}

}  // namespace keelkv
