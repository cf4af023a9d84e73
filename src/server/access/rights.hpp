// Who the other side of a connection is, and what it may do. These functions only decide: they keep no state, and log
// nothing.
//
// Errors: `unsupported` for plain text where TLS is required; otherwise `denied`. Their messages are for both sides,
// and hold no secret.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "keel/raft/configuration.hpp"
#include "keel/replica/access.hpp"
#include "runtime/net/address.hpp"
#include "runtime/tls/context.hpp"

namespace keel {

// The code of `caller_of` for a wrong token. Each port adds its own advice, and reports it as `denied`.
inline constexpr ErrorCode wrong_token = ErrorCode::not_found;

// The inputs of a node's access decisions at one moment.
struct Trust {
  const tls::Context* context;  // null without TLS
  std::string_view cluster;
  const Configuration& configuration;
  bool requires_tls;
  WallTime now;
};

// All that a caller has presented. A connection keeps it, to be judged again when something changes.
struct Login {
  net::Proof proof = {};
  net::Address from = {};
  std::string token = {};
  std::string user = {};           // the user whose password the caller has given
  std::string password_hash = {};  // the stored hash that the password has matched

  // Whether a change of users or revocations can take rights away from this caller.
  [[nodiscard]] bool is_revocable() const { return proof.certificate != nullptr || !user.empty(); }
};

// No password matches this hash. In every release, it locks a user whom a program would otherwise admit without a
// password.
inline constexpr std::string_view locked_hash = "!";
// How many passwords the access list has for the user.
[[nodiscard]] std::size_t stored_passwords(const User& user);

struct PortRules {
  std::vector<std::string> tokens = {};
  UserRole token_role = UserRole::none;
  // Only this machine can reach the port. Without tokens, and until TLS is required, anybody there has `token_role`.
  bool is_local = false;
};

// Checks that `proof` belongs to the member `claimed`; with `nobody`, to any member. `is_leaving` means that the member
// was just removed, and is still being told so.
[[nodiscard]] Result<void> check_peer(const net::Proof& proof, NodeId claimed, const Trust& trust,
                                      bool is_leaving = false);

// A password takes precedence over a token, and a token over a certificate. But a refused certificate overrides all
// credentials, and a node's certificate allows only joining. Without credentials the caller is anonymous, and may have
// the role `none`.
[[nodiscard]] Result<Caller> caller_of(const Login& login, const PortRules& rules, const Trust& trust);

// Whether the caller's role is enough.
[[nodiscard]] Result<void> check_role(const Caller& caller, UserRole needed);

// Whether these changes only let this node join.
[[nodiscard]] bool is_own_join(const std::vector<MemberChange>& changes, NodeId node);

// Why a caller with this certificate is anonymous.
[[nodiscard]] std::string names_nobody(const net::Certificate& certificate);

// A name for messages, such as "user alice".
[[nodiscard]] std::string holder_of(const Revocation& revocation);
[[nodiscard]] std::string who_is(const Caller& caller);

}  // namespace keel
