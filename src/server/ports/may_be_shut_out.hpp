#pragma once

#include "server/access/guard.hpp"

namespace keel {

// Whether a newer access list than this node's could refuse the caller: by a change of users or revocations, or by
// requiring TLS. On a port without tokens, a caller who sends one is still anonymous.
[[nodiscard]] inline bool may_be_shut_out(const Login& login, const PortRules& rules, const Guard& guard) {
  const bool has_token_over_tls = login.proof.is_encrypted && !login.token.empty() && !rules.tokens.empty();
  return login.is_revocable() || (guard.has_tls() && !guard.requires_tls() && !has_token_over_tls);
}

}  // namespace keel
