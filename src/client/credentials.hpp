#pragma once

#include <memory>
#include <optional>
#include <string>

#include "keel/transport/tls_options.hpp"
#include "runtime/tls/directory.hpp"

namespace keel::client {

// What a client or tool authenticates with: a token or a password, and certificates.
struct Credentials {
  std::string token;                            // for Hello::token
  std::shared_ptr<const tls::Context> context;  // null: plain text
  std::optional<Error> problem = {};            // why `context` still has older files
};

// The files from which Credentials are read.
struct CredentialFiles {
  std::string token_file = {};
  TlsOptions tls = {};
  std::string user = {};
  std::string password_file = {};

  [[nodiscard]] bool is_empty() const { return token_file.empty() && tls.directory.empty() && password_file.empty(); }
  // Blocks. Errors: `invalid`, `unsupported`.
  [[nodiscard]] Result<Credentials> read(WallTime now, const Credentials& known = {}) const;
};

// Loads the certificates for a caller that may also have a token or a password; null for plain text. Blocks. Errors:
// `invalid`, `unsupported`.
[[nodiscard]] Result<std::shared_ptr<const tls::Context>> load_for_caller(const TlsOptions& options,
                                                                          const std::string& user, bool has_token,
                                                                          bool has_password, WallTime now);

// A user and a password travel in place of a token, as in RFC 4616: a zero byte before each.
struct UserPassword {
  std::string user;
  std::string password;
};
[[nodiscard]] std::string token_of(const UserPassword& login);
[[nodiscard]] std::optional<UserPassword> user_password_in(std::string_view token);

}  // namespace keel::client
