#include "keelkv/config/environment.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <vector>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/words.hpp"
#include "keelkv/config/settings.hpp"

namespace keelkv {
namespace {

constexpr std::string_view variable_prefix = "KEELKV_";

// Kubernetes describes each service of the namespace to every pod. The service "keelkv-peers" gives
// KEELKV_PEERS_SERVICE_HOST, KEELKV_PEERS_SERVICE_PORT_ADMIN, KEELKV_PEERS_PORT=tcp://10.0.0.1:7101,
// KEELKV_PEERS_PORT_7101_TCP_ADDR and the like.
bool is_service_link(std::string_view name, std::string_view value) {
  const auto is_protocol = [](std::string_view word) {
    return typed::same_name(word, "tcp") || typed::same_name(word, "udp") || typed::same_name(word, "sctp");
  };
  if (name.ends_with("_SERVICE_HOST") || name.ends_with("_SERVICE_PORT") || name.contains("_SERVICE_PORT_"))
    return true;
  if (name.ends_with("_PORT") && is_protocol(value.substr(0, value.find("://")))) return true;
  const auto words = typed::items_of(name, "_");
  for (std::size_t i = 0; i + 2 < words.size(); ++i) {
    if (words[i] == "PORT" && parse_exactly<std::uint16_t>(words[i + 1]) && is_protocol(words[i + 2])) return true;
  }
  return false;
}

// `key` is an unknown variable's name without the prefix, which would make all names look alike.
std::string advice_for_variable(std::string_view key) {
  if (const auto instead = instead_of_redis_setting(key)) return fmt::format(": {}", *instead);
  if (key == "PRINT_CONFIG" || key == "GENERATE" || key == "HELP") return ": pass it as a flag";
  if (key == "PORT" || key == "HOST") key = "listen";
  if (key == "PASSWORD") key = "requirepass";
  if (key == "PASSWORD_FILE") key = "requirepass-file";
  std::vector<std::string> keys{"CONFIG"};
  for (const Setting& setting : settings_table())
    keys.push_back(variable_for(setting.name).substr(variable_prefix.size()));
  std::string advice = typed::suggestion(key, std::vector<std::string_view>(keys.begin(), keys.end()));
  if (advice.empty()) return ": unset it, or give it another prefix";
  return advice.insert(advice.find('\'') + 1, variable_prefix) + " Otherwise give it another prefix";
}

// The name must be about the protection and nothing else, unlike KEELKV_BACKUP_PASSWORD. Only long words may have a typo.
UnknownVariable::Protection protection_asked_by(std::string_view key, std::string_view value) {
  using enum UnknownVariable::Protection;
  constexpr std::array<std::string_view, 12> fillers{"redis",   "root", "default", "secret", "require", "enable",
                                                     "enabled", "use",  "peer",    "client", "file",    "path"};
  std::string rest;
  for (const std::string_view word : typed::items_of(key, "_")) {
    if (!typed::find_name(word, fillers)) rest += typed::plain_name(word);
  }
  const auto is_near = [&rest](std::initializer_list<std::string_view> names) {
    return std::ranges::any_of(names, [&rest](const std::string_view& name) {
      const bool may_be_typo = name.size() >= 8 && rest.size() + 2 >= name.size() && rest.size() <= name.size() + 2;
      return rest == name || (may_be_typo && !typed::suggestion(rest, {&name, 1}).empty());
    });
  };
  if (typed::parse_boolean(value) == false) return none;
  if (is_near({"requirepass", "pass", "passwd", "password", "auth", "authpassword", "acl", "aclfile"})) return password;
  if (is_near({"admintoken", "adminpassword", "token"})) return admin_token;
  return rest.starts_with("tls") || rest.starts_with("tsl") || rest.starts_with("ssl") ? tls : none;
}

// `docker run --env-file` passes quotes on, whereas a shell, Compose and systemd remove them.
std::string_view without_quotes(std::string_view value) {
  const bool is_quoted = value.size() >= 2 && value.front() == value.back() && (value[0] == '"' || value[0] == '\'');
  return is_quoted ? typed::trimmed(value.substr(1, value.size() - 2)) : value;
}

// What is wrong with a value, apart from what its setting checks; empty if nothing. `setting` is null for "config".
std::string_view problem_in_variable(const Setting* setting, std::string_view value) {
  if (value.find('=', value.find(variable_prefix)) != std::string_view::npos)
    return "contains another variable: put each on its own line";
  if (setting != nullptr && setting->secret) {
    if (without_quotes(value) == value || without_quotes(value).empty()) return {};
    return "is in quotes: remove them, or use KEELKV_REQUIREPASS_FILE if they belong to the password";
  }
  if (value.contains("$(") || value.contains("${"))
    return "refers to a variable that was not expanded: define that one first, or give the whole value";
  if (setting != nullptr && !setting->is_text() && value.contains('@'))
    return "must not contain '@': leave out any user and password";
  return {};
}

// Shows a name only as far as it is one, because a line such as "KEELKV_REQUIREPASS: c2VjcmV0=" has its '=' too late.
std::string about_variable(std::string_view name, std::string_view problem) {
  return fmt::format("the environment variable {} {}", excerpt(name.substr(0, name.find_first_of(": \t\r\n"))),
                     problem);
}

std::unexpected<Error> refuse_variable(std::string_view name, std::string_view problem) {
  return fail(ErrorCode::invalid, about_variable(name, problem));
}

}  // namespace

std::string variable_for(std::string_view flag) {
  std::string name(variable_prefix);
  for (const char c : flag)
    name += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return name;
}

Result<Environment> parse_environment(std::span<const std::string_view> entries,
                                      std::span<const std::string_view> overridden) {
  Environment found;
  for (std::string_view entry : entries) {
    const std::string_view name = take_until(entry, '=');
    const std::string_view value = typed::trimmed(entry);
    // By convention, an image records the version of its program in such a variable.
    if (!name.starts_with(variable_prefix) || name == "KEELKV_VERSION" || is_service_link(name, value)) continue;
    const std::string_view key = name.substr(variable_prefix.size());
    if (const std::size_t end = key.find_first_of(": \t"); end != std::string_view::npos) {
      found.unknown.push_back(
          {about_variable(name, "is malformed: expected NAME=VALUE"), protection_asked_by(key.substr(0, end), {})});
      continue;
    }
    const Setting* const setting = find_setting(key);
    if (setting == nullptr && !typed::same_name(key, "config")) {
      if (without_quotes(value).empty()) continue;
      found.unknown.push_back({about_variable(name, "is not a setting" + advice_for_variable(key)),
                               protection_asked_by(key, without_quotes(value))});
      continue;
    }
    const std::string_view setting_name = setting == nullptr ? "config" : setting->name;
    if (std::ranges::count(overridden, setting_name) > 0) continue;
    if (const auto problem = problem_in_variable(setting, value); !problem.empty())
      return refuse_variable(name, problem);
    if (!found.values.emplace(setting_name, without_quotes(value)).second)
      return refuse_variable(name, "is set twice, perhaps in another spelling: leave out one of the two");
  }
  return found;
}

}  // namespace keelkv
