#pragma once

#include <string>
#include <string_view>

#include "server/access/guard.hpp"

namespace keel {

// Where a port for operators or clients listens, and whom it lets in.
struct GuardedAddress {
  net::Address numeric;
  const PortRules* rules;  // owned by the Guard
};

// What the messages call the port and its option.
struct PortNames {
  std::string_view users;         // "admin requests"
  std::string_view token_option;  // "`AdminOptions::token_file`"
  UserRole token_role;
  std::string_view scheme = {};  // "http", if its address may be written as a URL
};

// Error: `invalid`, for the person who chose the address. Waits for a host name to be looked up.
[[nodiscard]] Result<GuardedAddress> guard_address(Platform& platform, Guard& guard, const std::string& listen,
                                                   const std::string& token_file, const PortNames& names);
[[nodiscard]] std::unexpected<Error> cannot_listen(const std::string& listen, const PortNames& names,
                                                   std::string_view why);

// Whether a newer access list than this node's could refuse the caller: by a change of users or revocations, or by
// requiring TLS. On a port without tokens, a caller who sends one is still anonymous.
[[nodiscard]] inline bool may_be_shut_out(const Login& login, const PortRules& rules, const Guard& guard) {
  const bool has_token_over_tls = login.proof.is_encrypted && !login.token.empty() && !rules.tokens.empty();
  return login.is_revocable() || (guard.has_tls() && !guard.requires_tls() && !has_token_over_tls);
}

}  // namespace keel
