#include "client/credentials.hpp"

#include "core/base/text.hpp"
#include "core/base/token_file.hpp"
#include "core/base/try.hpp"
#include "core/base/words.hpp"

namespace keel::client {
namespace {

constexpr std::size_t longest_password = 512;

Result<std::string> token_in(const CredentialFiles& files) {
  if (files.password_file.empty()) {
    if (files.token_file.empty()) return std::string();
    KEEL_ASSIGN(const auto tokens, read_tokens(files.token_file));
    return tokens.front();
  }
  if (!files.token_file.empty()) return fail(ErrorCode::invalid, "give a token or a password, not both");
  KEEL_ASSIGN(const auto line, read_secret(files.password_file, "password"));
  if (line.tidy.empty() || line.tidy.size() > longest_password)
    return fail(ErrorCode::invalid, "the password in " + excerpt(files.password_file) + " must have 1 to 512 bytes");
  return token_of({files.user, line.tidy});
}

tls::Holder holder_for(const TlsOptions& options, const std::string& user, bool has_token, bool has_password) {
  return {.directory = options.directory, .user = user, .is_anonymous = has_password || (has_token && user.empty())};
}

}  // namespace

Result<std::shared_ptr<const tls::Context>> load_for_caller(const TlsOptions& options, const std::string& user,
                                                            bool has_token, bool has_password, WallTime now) {
  if (options.mode == TlsMode::optional) return fail(ErrorCode::invalid, "only a replica can have `TlsMode::optional`");
  const bool has_tls = !options.directory.empty() && options.mode != TlsMode::off;
  if (has_password && user.empty()) return fail(ErrorCode::invalid, "a password needs `ClientOptions::user`");
  KEEL_TRY(user.empty() ? Result<void>() : validate_user_name(user));
  if (!user.empty() && !has_password && !has_tls)
    return fail(ErrorCode::invalid,
                "`ClientOptions::user` needs `ClientOptions::password_file` or `TlsOptions::directory`");
  if (!has_tls) return nullptr;
  return tls::load(holder_for(options, user, has_token, has_password), now);
}

Result<Credentials> CredentialFiles::read(WallTime now, const Credentials& known) const {
  KEEL_ASSIGN(auto token, token_in(*this));
  if (known.context) {
    auto renewal =
        tls::renew(holder_for(tls, user, !token_file.empty(), !password_file.empty()), now, {.in_use = known.context});
    return Credentials{std::move(token), std::move(renewal.context), std::move(renewal.problem)};
  }
  KEEL_ASSIGN(auto context, load_for_caller(tls, user, !token_file.empty(), !password_file.empty(), now));
  return Credentials{std::move(token), std::move(context)};
}

std::string token_of(const UserPassword& login) { return '\0' + login.user + '\0' + login.password; }

std::optional<UserPassword> user_password_in(std::string_view token) {
  if (!token.starts_with('\0')) return std::nullopt;
  token.remove_prefix(1);
  const std::string_view user = take_item(token, '\0');
  return UserPassword{std::string(user), std::string(token)};
}

}  // namespace keel::client
