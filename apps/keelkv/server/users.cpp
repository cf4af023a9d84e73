#include "keelkv/server/users.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/secret.hpp"
#include "core/base/text.hpp"
#include "keelkv/commands/command_table.hpp"

namespace keelkv {

Result<Authorization> KvUsers::judge(const Credentials& given) {
  const auto caller = guard_.identify(given.login, PortRules());
  if (!caller) return std::unexpected(caller.error());
  if (caller->kind == Caller::Kind::node)
    return fail(ErrorCode::denied, "a node's certificate does not open the Redis port: use one of a user");
  const User& fallback = *find(default_user);
  switch (given.way) {
    case Credentials::Way::password: return authorization_of(*find(caller->user));
    case Credentials::Way::requirepass:
      if (fallback.is_enabled && rules_of(fallback)->passwords() != AclRules::Passwords::reset)
        return authorization_of(fallback);
      return fail(ErrorCode::denied, "user default is disabled, or requirepass is not its password any more");
    case Credentials::Way::nopass:
      if (const User* user = find(given.user); user != nullptr && cluster_asks_no_password(*user))
        return authorization_of(*user);
      return fail(ErrorCode::denied,
                  fmt::format("user {} was removed or disabled, or needs a password now", escape_controls(given.user)));
    case Credentials::Way::none:
    case Credentials::Way::let_in: break;
  }
  if (caller->kind == Caller::Kind::user) {
    const User* listed = guard_.access().find(caller->user);
    return Authorization{caller->user, caller->role, true,
                         rules_of(listed == nullptr ? User() : *listed, caller->role)};
  }
  const bool is_let_in = given.way == Credentials::Way::let_in ? cluster_asks_no_password(fallback)
                                                               : needs_no_password(default_user, given.login.from);
  return is_let_in ? authorization_of(fallback) : Authorization();
}

Authorization KvUsers::authorization_of(const User& user) const {
  return {user.name, role_of(user), false, rules_of(user)};
}

bool KvUsers::protected_mode_rejects(const Login& login) const {
  const bool may_sign_in = !guard_.access().users.empty() || login.proof.certificate || guard_.requires_tls();
  return !may_sign_in && is_protected_from(login.from);
}

bool KvUsers::is_protected_from(const net::Address& client) const {
  return settings_.protected_mode && !client.is_loopback() && default_lacks_password();
}

bool KvUsers::default_lacks_password() const {
  const User& user = *find(default_user);
  return user.is_enabled && settings_.password.empty() && user.password_hashes.empty() &&
         rules_of(user)->passwords() != AclRules::Passwords::reset;
}

void KvUsers::accept_beside(std::string first, std::string second) {
  first_password_ = std::move(first);
  second_password_ = std::move(second);
}

bool KvUsers::is_requirepass(std::string_view password) const {
  const bool is_second = settings_.password == first_password_ && is_secret(second_password_, password);
  return (is_secret(settings_.password, password) || is_second) && has_requirepass(*find(default_user));
}

bool KvUsers::has_requirepass(const User& user) const {
  return user.name == default_user && !settings_.password.empty() &&
         rules_of(user)->passwords() != AclRules::Passwords::reset;
}

// Passwords that the admin port has set take precedence over `nopass`.
bool KvUsers::cluster_asks_no_password(const User& user) const {
  if (!user.is_enabled || !user.password_hashes.empty()) return false;
  const AclRules::Passwords rule = rules_of(user)->passwords();
  if (rule == AclRules::Passwords::usual) return user.name == default_user && !guard_.requires_tls();
  return rule == AclRules::Passwords::nopass;
}

bool KvUsers::is_nopass(const User& user) const {
  User enabled = user;
  enabled.is_enabled = true;
  return cluster_asks_no_password(enabled) && !has_requirepass(user);
}

bool KvUsers::needs_no_password(std::string_view name, const net::Address& from) const {
  const User* user = find(name);
  return user != nullptr && cluster_asks_no_password(*user) && !has_requirepass(*user) && !is_protected_from(from);
}

// With TLS, any user except `default` may have a certificate.
bool KvUsers::can_manage(const User& user) const {
  const bool can_sign_in = stored_passwords(user) > 0 || has_requirepass(user) || is_nopass(user) ||
                           (guard_.has_tls() && user.name != default_user);
  return user.is_enabled && can_sign_in && rules_of(user)->allows(*CommandTable::get().find_in_full("acl|setuser"));
}

const User* KvUsers::find(const AccessList& access, std::string_view name) {
  static const User unlisted_default{.name = std::string(default_user)};
  const User* listed = access.find(name);
  return listed == nullptr && name == default_user ? &unlisted_default : listed;
}

UserRole KvUsers::role_of(const User& user) {
  return user.name == default_user && user.role == UserRole::none ? UserRole::admin : user.role;
}

std::shared_ptr<const AclRules> KvUsers::rules_of(const User& user, UserRole role) const {
  const std::string_view text = user.rules.empty() ? AclRules::text_for(role) : user.rules;
  if (const auto known = parsed_.find(text); known != parsed_.end()) return known->second;
  if (parsed_.size() == max_parsed) parsed_.clear();
  return parsed_.emplace(text, std::make_shared<AclRules>(AclRules::from_text(text))).first->second;
}

}  // namespace keelkv
