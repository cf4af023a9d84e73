#include "keelkv/config/token_credential.hpp"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "core/base/text.hpp"
#include "core/base/token_file.hpp"
#include "core/base/try.hpp"

namespace keelkv {
namespace {

constexpr const char* credentials_variable = "CREDENTIALS_DIRECTORY";

bool is_denied(const std::string& file) { return ::access(file.c_str(), R_OK) != 0 && errno == EACCES; }

bool has_data(const KvSettings& settings) {
  std::error_code absent;
  return !std::filesystem::is_empty(settings.data, absent) && !absent;
}

}  // namespace

std::string readable_token_file(const KvSettings& settings) {
  const std::filesystem::path file = std::filesystem::path(settings.admin_token_file).lexically_normal();
  const char* const credentials = std::getenv(credentials_variable);
  if (credentials == nullptr || file.parent_path() != "/etc" || !is_denied(file)) return settings.admin_token_file;
  const std::string passed = credentials / file.filename();
  return ::access(passed.c_str(), R_OK) == 0 ? passed : settings.admin_token_file;
}

Result<std::string> read_password(const std::string& file) {
  KEEL_ASSIGN(const auto line, read_secret(file, "password"));
  // An empty file must not turn the password off.
  if (line.tidy.empty() || !line.is_alone || line.tidy.contains('\0'))
    return fail(ErrorCode::invalid, excerpt(file) + " must have one line of text, the password");
  KvSettings checked;
  KEEL_TRY(find_setting("requirepass")->set(checked, line.tidy));
  return checked.password;
}

Result<void> check_token_file(const KvSettings& settings) {
  // A node without an admin port may still name the token with which it has joined.
  const bool is_needed = settings.admin || (!settings.join.empty() && !has_data(settings));
  if (settings.admin_token_file.empty() || !is_needed) return {};
  const std::string file = readable_token_file(settings);
  std::error_code absent;
  if (std::filesystem::is_fifo(file, absent)) return {};  // a pipe can be read only once
  auto token = read_tokens(file);
  if (token) return {};
  if (std::getenv(credentials_variable) != nullptr && is_denied(file))
    token.error().message += "; the service can read /etc/keelkv.token, whatever its mode";
  return std::unexpected(token.error());
}

Result<void> check_tls_access(const KvSettings& settings) {
  if (!settings.has_tls() || std::getenv(credentials_variable) == nullptr) return {};
  const std::string own = "node-" + std::to_string(settings.id.value());
  for (const std::string& name : {std::string("ca.crt"), own + ".crt", own + ".key"}) {
    const std::string file = std::filesystem::path(settings.tls_dir) / name;
    if (!is_denied(file)) continue;
    return fail(ErrorCode::invalid, "the service may not read " + file +
                                        ": run 'useradd --system keelkv' and 'chown -R keelkv " + settings.tls_dir +
                                        "'");
  }
  return {};
}

}  // namespace keelkv
