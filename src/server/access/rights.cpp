#include "server/access/rights.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/secret.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/raft/access_list.hpp"

namespace keel {
namespace {

std::unexpected<Error> denied(std::string why) { return fail(ErrorCode::denied, std::move(why)); }

Result<void> check_encrypted(const net::Proof& proof, const Trust& trust) {
  if (proof.is_encrypted || !trust.requires_tls) return {};
  return fail(ErrorCode::unsupported, "plain text on a TLS port: connect with TLS");
}

// Indexes cannot tell whether a member is the one that is being removed: after a restore, all members are first
// members.
bool applies_to(const Revocation& revocation, const tls::Identity& identity, const Trust& trust, bool is_leaving) {
  if (identity.node == nobody) return covers_user(revocation, identity.user);
  if (revocation.node != identity.node && revocation.node != all_non_members) return false;
  const Member* member = trust.configuration.find(identity.node);
  if (is_merged(revocation)) return member == nullptr && !is_leaving;
  const bool leaves = member == nullptr ? is_leaving : member->role == MemberRole::none;
  return revocation.removed_at == Index() || !leaves;
}

std::string cause_of(const Revocation& revocation) {
  if (is_merged(revocation)) return ", with those of " + holder_of(revocation) + " (the list of revocations was full)";
  return revocation.removed_at == Index() ? "" : ", because that node was removed";
}

// Many authorities date the start of validity back, so a certificate that was just made may seem to be old.
Result<void> check_revocations(const tls::Identity& identity, const net::Certificate& certificate, const Trust& trust,
                               bool is_leaving) {
  for (const Revocation& each : trust.configuration.access.revoked) {
    if (certificate.issued > each.issued_until || !applies_to(each, identity, trust, is_leaving)) continue;
    const std::string until = tls::time_text(each.issued_until);
    const std::string needed = certificate.issued == certificate.valid_from
                                   ? fmt::format("it is valid from {}, and a new one's validity must start after {}",
                                                 tls::time_text(certificate.valid_from), until)
                                   : "it needs one that was issued after " + until;
    return denied(fmt::format("this certificate of {} is revoked{}: {}", identity.text(), cause_of(each), needed));
  }
  return {};
}

// The handshake has verified the certificate, but perhaps long ago.
Result<tls::Identity> identity_of(const net::Proof& proof, const Trust& trust, bool is_leaving) {
  if (proof.certificate == nullptr || trust.context == nullptr) return tls::Identity();
  const net::Certificate& certificate = *proof.certificate;
  if (trust.now >= certificate.expires) {
    return denied(
        fmt::format("the certificate '{}' expired at {}", certificate.subject, tls::time_text(certificate.expires)));
  }
  if (std::ranges::count(trust.context->authorities(), certificate.authority, &net::Certificate::key) == 0)
    return denied(fmt::format("the authority of the certificate '{}' is not in ca.crt any more", certificate.subject));
  tls::Identity identity = trust.context->identities().of(certificate);
  if (identity.is_foreign_to(trust.cluster)) {
    return denied(fmt::format("wrong cluster: the certificate of {} is for '{}', not '{}'", identity.text(),
                              excerpt(identity.cluster), excerpt(trust.cluster)));
  }
  KEEL_TRY(check_revocations(identity, certificate, trust, is_leaving));
  return identity;
}

Result<Caller> as_user(Caller caller, const std::string& name, UserRole in_certificate, const AccessList& access) {
  const User* user = access.find(name);
  if (user != nullptr && !user->is_enabled) return denied(fmt::format("user {} is disabled", escape_controls(name)));
  caller.kind = Caller::Kind::user;
  caller.user = name;
  caller.role = user != nullptr ? user->role : in_certificate;
  return caller;
}

// All tokens are compared, so that the time taken does not reveal which one matches.
bool is_among(const std::vector<std::string>& tokens, std::string_view given) {
  return std::ranges::count_if(tokens, [&](const std::string& token) { return is_secret(token, given); }) > 0;
}

}  // namespace

Result<void> check_peer(const net::Proof& proof, NodeId claimed, const Trust& trust, bool is_leaving) {
  if (!proof.is_encrypted) {
    if (check_encrypted(proof, trust)) return {};
    return fail(ErrorCode::unsupported,
                "plain text on a TLS port: give every node `TlsOptions::directory`; to turn TLS on node by node, also "
                "`TlsMode::optional`");
  }
  KEEL_ASSIGN(const auto identity, identity_of(proof, trust, is_leaving));
  if (identity.node == nobody)
    return denied(fmt::format("the certificate names {}, and only nodes may use the port for peers", identity.text()));
  if (claimed != nobody && claimed != identity.node)
    return denied(fmt::format("wrong id: node {} has the certificate of {}", claimed.value(), identity.text()));
  return {};
}

Result<Caller> caller_of(const Login& login, const PortRules& rules, const Trust& trust) {
  KEEL_TRY(check_encrypted(login.proof, trust));
  KEEL_ASSIGN(const auto identity, identity_of(login.proof, trust, false));
  const AccessList& access = trust.configuration.access;
  Caller caller{.address = login.from.text()};
  if (identity.node != nobody) {
    caller.kind = Caller::Kind::node;
    caller.node = identity.node;
    return caller;
  }
  if (!login.user.empty()) {
    const User* user = access.find(login.user);
    if (user == nullptr || std::ranges::count(user->password_hashes, login.password_hash) == 0)
      return denied(fmt::format("user {} was removed, or has another password now", escape_controls(login.user)));
    return as_user(std::move(caller), login.user, UserRole::none, access);
  }
  if (!login.token.empty() && !rules.tokens.empty()) {
    if (!is_among(rules.tokens, login.token)) return fail(wrong_token, "wrong token");
    caller.kind = Caller::Kind::token;
    caller.role = rules.token_role;
    return caller;
  }
  if (!identity.user.empty()) return as_user(std::move(caller), identity.user, identity.role, access);
  if (rules.is_local && rules.tokens.empty() && !trust.requires_tls) caller.role = rules.token_role;
  return caller;
}

Result<void> check_role(const Caller& caller, UserRole needed) {
  if (caller.role >= needed) return {};
  if (caller.kind == Caller::Kind::node) return denied("a node's certificate allows only joining: use one of a user");
  return denied(
      fmt::format("{} has the role {}, and this needs {}", who_is(caller), to_string(caller.role), to_string(needed)));
}

bool is_own_join(const std::vector<MemberChange>& changes, NodeId node) {
  return changes.size() == 1 && changes[0].id == node && changes[0].directory && !changes[0].priority &&
         !changes[0].hold;
}

std::string names_nobody(const net::Certificate& certificate) {
  return fmt::format("the certificate '{}' names no user: map it in the node's file 'identities'", certificate.subject);
}

std::size_t stored_passwords(const User& user) {
  return user.password_hashes.size() - static_cast<std::size_t>(std::ranges::count(user.password_hashes, locked_hash));
}

std::string holder_of(const Revocation& revocation) {
  if (revocation.node == all_non_members) return "all non-members";
  return tls::Identity{.node = revocation.node, .user = revocation.user}.text();
}

std::string who_is(const Caller& caller) {
  switch (caller.kind) {
    case Caller::Kind::anonymous: break;
    case Caller::Kind::token: return "the holder of the token";
    case Caller::Kind::user: return "user " + escape_controls(caller.user);
    case Caller::Kind::node: return fmt::format("node {}", caller.node.value());
  }
  return "an anonymous caller";
}

}  // namespace keel
