// keelkv's command line, generated from the settings table, and how it combines with environment and file.
#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <utility>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/command_line.hpp"
#include "common/paths.hpp"
#include "common/shell_support.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "keelkv/config/environment.hpp"
#include "keelkv/config/settings.hpp"
#include "keelkv/config/token_credential.hpp"

namespace keelkv {

namespace {

struct CommandLine {
  std::map<std::string_view, std::vector<std::string>> given;  // by setting; empty if the flag was not given
  EnvironmentValues variables;                                 // without the empty ones
  std::vector<UnknownVariable> unknown_variables;
  bool has_empty_password_variable = false;
  std::string config;
  bool is_config_from_variable = false;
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
  app.footer(
      "Each setting is also an environment variable: --max-clients is KEELKV_MAX_CLIENTS. Flags override the\n"
      "environment, which overrides the configuration file.");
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

Result<void> add_environment(CommandLine& line, std::span<const std::string_view> environment) {
  std::vector<std::string_view> flags;
  for (const auto& [name, values] : line.given) {
    if (!values.empty()) flags.push_back(name);
  }
  if (!line.config.empty()) flags.emplace_back("config");
  KEEL_ASSIGN(auto found, parse_environment(environment, flags));
  line.variables = std::move(found.values);
  line.unknown_variables = std::move(found.unknown);
  line.has_empty_password_variable = line.variables.contains("requirepass") && line.variables.at("requirepass").empty();
  // Templates leave a variable empty when they have no value for it.
  std::erase_if(line.variables, [](const auto& variable) { return variable.second.empty(); });
  if (!line.variables.contains("config")) return {};
  auto path = apps::parse_path(line.variables.at("config"));
  if (!path) return fail(ErrorCode::invalid, "KEELKV_CONFIG: " + path.error().message);
  line.config = std::move(*path);
  line.is_config_from_variable = true;
  return {};
}

// Where a setting came from.
struct Origin {
  enum Source : std::uint8_t { file, environment, flag };  // a later one overrides an earlier one

  Source source = file;
  std::string label;  // for messages: "--name", "KEELKV_NAME" or "keelkv.toml:7: name"
};
using Origins = std::map<std::string_view, Origin>;  // of the settings that were set

Result<void> apply_from(Origin origin, const Setting& setting, std::string_view value, KvSettings& settings,
                        Origins& origins) {
  KEEL_TRY(apply_setting(setting, settings, value, origin.label));
  origins[setting.name] = std::move(origin);
  return {};
}

// Begins the message of an error with the setting that caused it.
Result<void> blame(std::string_view name, const Origins& origins, const Result<void>& result) {
  if (result) return {};
  return fail(ErrorCode::invalid, fmt::format("{}: {}", origins.at(name).label, result.error().message));
}

Result<void> apply_file(const CommandLine& line, KvSettings& settings, Origins& origins) {
  if (line.config.empty()) return {};
  const auto entries = read_config(line.config);
  if (!entries && line.is_config_from_variable)
    return fail(ErrorCode::invalid, "KEELKV_CONFIG: " + entries.error().message);
  if (!entries) return std::unexpected(entries.error());
  settings.config_file = line.config;
  for (const auto& [setting, value, number] : *entries) {
    const std::string place = fmt::format("{}:{}: ", line.config, number);
    KEEL_TRY(apply_from({Origin::file, place + std::string(setting->name)}, *setting, value, settings, origins));
  }
  return {};
}

Result<void> apply_environment(const CommandLine& line, KvSettings& settings, Origins& origins) {
  for (const auto& [name, value] : line.variables) {
    if (name == "config") continue;
    KEEL_TRY(apply_from({Origin::environment, variable_for(name)}, *find_setting(name), value, settings, origins));
  }
  return {};
}

Result<void> apply_flags(const CommandLine& line, KvSettings& settings, Origins& origins) {
  for (const Setting& setting : settings_table()) {
    const auto& values = line.given.at(setting.name);
    if (values.empty()) continue;
    const std::string value = fmt::format("{}", fmt::join(values, ","));
    KEEL_TRY(apply_from({Origin::flag, fmt::format("--{}", setting.name)}, setting, value, settings, origins));
  }
  return {};
}

Result<void> read_password_file(KvSettings& settings) {
  KEEL_ASSIGN(settings.password, read_password(settings.password_file));
  return {};
}

// The password and its file override each other as two values of one setting do.
Result<void> choose_password(KvSettings& settings, const Origins& origins) {
  if (settings.password_file.empty()) return {};
  const Origin& file = origins.at("requirepass-file");
  if (!settings.password.empty()) {
    const Origin& direct = origins.at("requirepass");
    if (direct.source == file.source) {
      return fail(ErrorCode::invalid,
                  fmt::format("{} and {} are both set: leave out one of the two", direct.label, file.label));
    }
    if (direct.source > file.source) {
      settings.password_file.clear();
      return {};
    }
  }
  return blame("requirepass-file", origins, read_password_file(settings));
}

Result<void> check_required(const CommandLine& line, const Origins& origins) {
  for (const Setting& setting : settings_table()) {
    if (setting.kind != SettingKind::required || origins.contains(setting.name)) continue;
    const std::string problem =
        line.config.empty()
            ? fmt::format("--{} is required, as a flag or in a configuration file (--config)", setting.name)
            : fmt::format("{}: {} is required, in this file or as a flag", line.config, setting.name);
    const std::string hint = line.unknown_variables.empty() ? "" : "; " + line.unknown_variables.front().message;
    return fail(ErrorCode::invalid, fmt::format("{}, or as {}{}", problem, variable_for(setting.name), hint));
  }
  return {};
}

Result<void> check_consistent(const KvSettings& settings, const Origins& origins) {
  if (const auto fits = validate(settings); !fits) {
    const auto& [name, problem] = fits.error();
    const auto origin = origins.find(name);
    return fail(ErrorCode::invalid,
                fmt::format("{} {}", origin == origins.end() ? name : origin->second.label, problem));
  }
  if (origins.contains("tls-mode") && settings.tls_mode == TlsMode::required && settings.tls_dir.empty()) {
    return fail(ErrorCode::invalid, origins.at("tls-mode").label +
                                        " required needs tls-dir, the directory with this node's certificate; "
                                        "for plain text, leave out tls-mode");
  }
  KEEL_TRY(blame("tls-dir", origins, check_tls_access(settings)));
  return blame("admin-token-file", origins, check_token_file(settings));
}

// A node that has data only gets a warning: its cluster may have moved one of the two members long ago.
Result<void> check_members(const CommandLine& line, KvSettings& settings, const Origins& origins) {
  const auto distinct = check_distinct_addresses(settings.cluster);
  if (distinct) return {};
  std::string why = fmt::format("{}: {}", origins.at("cluster").label, distinct.error().message);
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
  settings.warnings.push_back(origins.at("admin-token-file").label +
                              " has no effect without admin or join; to protect the Redis port, set "
                              "requirepass");
}

// The start is refused only if the node would be less protected than such a variable seems to ask.
Result<void> check_unknown_variables(const CommandLine& line, KvSettings& settings) {
  using enum UnknownVariable::Protection;
  for (const auto& [message, asks_for] : line.unknown_variables) {
    const bool is_unprotected = (asks_for == password && settings.password.empty()) ||
                                (asks_for == tls && settings.tls_dir.empty()) ||
                                (asks_for == admin_token && settings.admin && settings.admin_token_file.empty());
    if (is_unprotected) return fail(ErrorCode::invalid, "this node would run unprotected, because " + message);
    settings.warnings.push_back(message);
  }
  return {};
}

Result<KvSettings> settings_of(const CommandLine& line) {
  KvSettings settings;
  Origins origins;
  KEEL_TRY(apply_file(line, settings, origins));
  KEEL_TRY(apply_environment(line, settings, origins));
  KEEL_TRY(apply_flags(line, settings, origins));
  KEEL_TRY(check_required(line, origins));
  KEEL_TRY(blame("id", origins, resolve_id(settings)));
  KEEL_TRY(choose_password(settings, origins));
  KEEL_TRY(check_unknown_variables(line, settings));
  KEEL_TRY(check_consistent(settings, origins));
  KEEL_TRY(check_members(line, settings, origins));
  warn_of_idle_token(settings, origins);
  if (line.has_empty_password_variable && settings.password.empty())
    settings.warnings.emplace_back("KEELKV_REQUIREPASS is empty, so it sets no password");
  return settings;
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

std::expected<KvSettings, EarlyExit> parse_flags(int argc, const char* const* argv,
                                                 std::span<const std::string_view> environment) {
  KEEL_ASSIGN(auto line, read_command_line(argc, argv));
  if (const auto added = add_environment(line, environment); !added)
    return std::unexpected(refusal(added.error().message));
  auto settings = settings_of(line);
  if (!settings) return std::unexpected(refusal(settings.error().message));
  if (line.print_config) return std::unexpected(printed(*settings));
  return std::move(*settings);
}

}  // namespace keelkv
