// keelkv's command line, generated from the settings table, and the configuration file that it names.
#include <algorithm>
#include <filesystem>
#include <map>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/command_line.hpp"
#include "common/shell_support.hpp"
#include "core/base/text.hpp"
#include "keelkv/config/settings.hpp"
#include "keelkv/config/token_credential.hpp"

namespace keelkv {

namespace {

struct CommandLine {
  std::map<std::string_view, std::vector<std::string>> given;  // by setting; empty if the flag was not given
  std::string config;
  bool print_config = false;
};

EarlyExit refusal(std::string_view text) {
  return {2, fmt::format("keelkv: {} (keelkv --help shows all settings)", escape_controls(text))};
}

std::optional<std::string> about_redis_flag(std::span<const char* const> words) {
  for (const std::string_view word : words) {
    if (!word.starts_with("--")) continue;
    const std::string_view flag = word.substr(0, word.find('='));
    if (const auto instead = instead_of_redis_setting(flag.substr(2)))
      return fmt::format("{} is not a setting of keelkv: {}", flag, *instead);
  }
  return std::nullopt;
}

std::expected<CommandLine, EarlyExit> read_command_line(int argc, const char* const* argv) {
  CLI::App app("keelkv: a replicated key-value store that Redis clients can talk to", "keelkv");
  app.set_version_flag("--version", "keelkv " KEEL_VERSION);
  apps::add_generate_flag(app);
  CommandLine line;
  app.add_option("--config", line.config, "Configuration file (TOML, name = value); flags override it")
      ->type_name("FILE")
      ->expected(1);
  app.add_flag("--print-config", line.print_config, "Check all settings, print them as a configuration file, and exit");
  const KvSettings defaults;
  for (const Setting& setting : settings_table()) {
    std::string help(setting.help);
    const bool required = setting.kind == SettingKind::required;
    if (required) help += " (required)";
    if (!required && !setting.get(defaults).empty()) help += fmt::format(" ({})", setting.get(defaults));
    CLI::Option* const option = app.add_option(fmt::format("--{}", setting.name), line.given[setting.name], help);
    option->type_name(std::string(setting.value))->expected(1);
    // Only lists allow extra arguments, because CLI11 would then also take the brackets off the password "[abc]".
    option->allow_extra_args(setting.is_list());
    if (setting.is_list()) option->take_all();
  }
  try {
    apps::parse_command_line(app, argc, argv);
  } catch (const CLI::CallForHelp&) {
    return std::unexpected(EarlyExit{0, app.help()});
  } catch (const CLI::CallForVersion& text) {  // --version or --generate
    return std::unexpected(EarlyExit{0, std::string(text.what()) + "\n"});
  } catch (const CLI::ParseError& error) {
    return std::unexpected(refusal(about_redis_flag({argv, argv + argc}).value_or(error.what())));
  }
  return line;
}

// Where each setting that was set came from: "--name", or the file and line. Used in error messages.
using Origins = std::map<std::string_view, std::string>;

// Whether this entry requires TLS, although neither the file nor the flags name certificates.
bool is_idle(const ConfigEntry& entry, const std::vector<ConfigEntry>& file, const CommandLine& line) {
  return entry.setting->name == "tls-mode" && entry.value == "required" && line.given.at("tls-dir").empty() &&
         std::ranges::count(file, find_setting("tls-dir"), &ConfigEntry::setting) == 0;
}

Result<void> apply_file(const CommandLine& line, KvSettings& settings, Origins& origins) {
  if (line.config.empty()) return {};
  const auto entries = read_config(line.config);
  if (!entries) return std::unexpected(entries.error());
  settings.config_file = line.config;
  for (const ConfigEntry& entry : *entries) {
    const auto& [setting, value, number, is_printed_by_030] = entry;
    const std::string place = fmt::format("{}:{}: ", line.config, number);
    if (is_printed_by_030 && is_idle(entry, *entries, line)) {
      settings.warnings.push_back(place +
                                  "tls-mode has no effect, and all ports speak plain text without tls-dir: delete this "
                                  "line, which version 0.3 has printed");
      continue;
    }
    if (const auto set = apply_setting(*setting, settings, value); !set)
      return fail(ErrorCode::invalid, place + set.error().message);
    origins[setting->name] = place;
  }
  return {};
}

Result<void> apply_flags(const CommandLine& line, KvSettings& settings, Origins& origins) {
  for (const Setting& setting : settings_table()) {
    const auto& values = line.given.at(setting.name);
    if (values.empty()) continue;
    const std::string value = fmt::format("{}", fmt::join(values, ","));
    if (const auto set = apply_setting(setting, settings, value); !set)
      return fail(ErrorCode::invalid, "--" + set.error().message);
    origins[setting.name] = "--";
  }
  return {};
}

// Checks that all required settings are present and that the settings are consistent.
Result<void> check(const CommandLine& line, const KvSettings& settings, const Origins& origins) {
  for (const Setting& setting : settings_table()) {
    if (setting.kind != SettingKind::required || origins.contains(setting.name)) continue;
    return fail(ErrorCode::invalid,
                line.config.empty()
                    ? fmt::format("--{} is required, as a flag or in a configuration file (--config)", setting.name)
                    : fmt::format("{}: {} is required, in this file or as a flag", line.config, setting.name));
  }
  if (const auto fits = validate(settings); !fits) {
    const auto& [name, problem] = fits.error();
    const auto origin = origins.find(name);
    return fail(ErrorCode::invalid,
                fmt::format("{}{} {}", origin == origins.end() ? "" : origin->second, name, problem));
  }
  if (origins.contains("tls-mode") && settings.tls_mode == TlsMode::required && settings.tls_dir.empty()) {
    return fail(ErrorCode::invalid, origins.at("tls-mode") +
                                        "tls-mode required needs tls-dir, the directory with this node's certificate; "
                                        "for plain text, leave out tls-mode");
  }
  if (const auto readable = check_tls_access(settings); !readable)
    return fail(ErrorCode::invalid, fmt::format("{}tls-dir: {}", origins.at("tls-dir"), readable.error().message));
  if (const auto token = check_token_file(settings); !token) {
    return fail(ErrorCode::invalid,
                fmt::format("{}admin-token-file: {}", origins.at("admin-token-file"), token.error().message));
  }
  return {};
}

// A node that has data only gets a warning: its cluster may have moved one of the two members long ago.
Result<void> check_members(const CommandLine& line, KvSettings& settings, const Origins& origins) {
  const auto distinct = check_distinct_addresses(settings.cluster);
  if (distinct) return {};
  std::string why = fmt::format("{}cluster: {}", origins.at("cluster"), distinct.error().message);
  std::error_code unreadable;
  const std::filesystem::directory_iterator files(settings.data, unreadable);
  // The root of a new file system is not quite empty.
  const auto is_data = [](const auto& file) { return file.path().filename() != "lost+found"; };
  if (line.print_config || std::ranges::none_of(files, is_data)) return fail(ErrorCode::invalid, std::move(why));
  settings.warnings.push_back(std::move(why));
  return {};
}

void warn_of_idle_token(KvSettings& settings, const Origins& origins) {
  if (settings.admin_token_file.empty() || settings.admin || !settings.join.empty()) return;
  settings.warnings.push_back(origins.at("admin-token-file") +
                              "admin-token-file has no effect without admin or join; to protect the Redis port, set "
                              "requirepass");
}

EarlyExit printed(const KvSettings& settings) {
  for (const Setting& setting : settings_table()) {
    const std::string value = setting.get(settings);
    for (std::string_view rest = value; !rest.empty(); rest.remove_prefix(utf8_length(rest))) {
      if (utf8_length(rest) > 0) continue;
      return refusal(
          fmt::format("--{} is not UTF-8, so a configuration file cannot hold it: keep it as a flag", setting.name));
    }
  }
  return {0, show_config(settings)};
}

}  // namespace

std::expected<KvSettings, EarlyExit> parse_flags(int argc, const char* const* argv) {
  const auto line = read_command_line(argc, argv);
  if (!line) return std::unexpected(line.error());
  KvSettings settings;
  Origins origins;
  if (const auto done = apply_file(*line, settings, origins); !done)
    return std::unexpected(refusal(done.error().message));
  if (const auto done = apply_flags(*line, settings, origins); !done)
    return std::unexpected(refusal(done.error().message));
  if (const auto good = check(*line, settings, origins); !good) return std::unexpected(refusal(good.error().message));
  if (const auto good = check_members(*line, settings, origins); !good)
    return std::unexpected(refusal(good.error().message));
  warn_of_idle_token(settings, origins);
  if (line->print_config) return std::unexpected(printed(settings));
  return settings;
}

}  // namespace keelkv
