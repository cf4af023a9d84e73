#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "keelkv/commands/acl_rules.hpp"
#include "keelkv/config/settings.hpp"
#include "keelkv/namespace.hpp"
#include "server/access/guard.hpp"

namespace keelkv {

// The default user always exists. Unless it is in the access list, it may do everything, and its password is
// requirepass.
inline constexpr std::string_view default_user = "default";
inline constexpr std::string_view redis_port_name = "the Redis port";

using keel::locked_hash;
using keel::stored_passwords;

// All that a client has presented to authenticate. Credentials are checked again whenever the users, certificates or
// settings change.
struct Credentials {
  enum class Way : std::uint8_t {
    none,         // no AUTH: a certificate counts, or else the default user if that needs no password
    let_in,       // no AUTH, and accepted as the default user; as in Redis, setting requirepass does not end that
    password,     // AUTH with a user's password; `login` has the user
    requirepass,  // AUTH with the value that requirepass had at that time
    nopass,       // `user` needed no password
  };
  Login login = {};
  Way way = Way::none;
  std::string user = {};
};

// Who a client is, and what it may do.
struct Authorization {
  std::string user = std::string(default_user);
  UserRole role = UserRole::none;  // determines the rules of a user without explicit rules
  bool is_by_certificate = false;
  std::shared_ptr<const AclRules> rules = {};  // null: the client has not signed in
};

// The users of the Redis port: the cluster's access list, together with this node's requirepass and protected mode.
class KvUsers {
 public:
  // Both arguments must outlive this object.
  KvUsers(Guard& guard, const KvSettings& settings) : guard_(guard), settings_(settings) {}

  // Determines who the client is and what it may do. Errors, after which the connection is closed: those of
  // Guard::identify, and `denied`.
  [[nodiscard]] Result<Authorization> judge(const Credentials& given);
  // Whether protected mode refuses the connection, because there is nobody that it could sign in as.
  [[nodiscard]] bool protected_mode_rejects(const Login& login) const;

  // Accepts `second` like requirepass, for as long as requirepass is `first`.
  void accept_beside(std::string first, std::string second);
  [[nodiscard]] bool is_requirepass(std::string_view password) const;
  [[nodiscard]] bool needs_no_password(std::string_view name, const net::Address& from) const;
  // Whether the default user is enabled, and nothing gives it a password.
  [[nodiscard]] bool default_lacks_password() const;
  // Whether this node's requirepass is one of the user's passwords.
  [[nodiscard]] bool has_requirepass(const User& user) const;
  // Whether the user has `nopass`, or is the default user and in effect has it.
  [[nodiscard]] bool is_nopass(const User& user) const;
  // Whether the user can sign in somehow, and run ACL SETUSER then.
  [[nodiscard]] bool can_manage(const User& user) const;

  // Null if there is no such user. The default user is always found.
  [[nodiscard]] static const User* find(const AccessList& access, std::string_view name);
  [[nodiscard]] const User* find(std::string_view name) const { return find(guard_.access(), name); }
  // The role of a user who signs in without a certificate.
  [[nodiscard]] static UserRole role_of(const User& user);
  [[nodiscard]] std::shared_ptr<const AclRules> rules_of(const User& user, UserRole role) const;
  [[nodiscard]] std::shared_ptr<const AclRules> rules_of(const User& user) const {
    return rules_of(user, role_of(user));
  }

  [[nodiscard]] Guard& guard() const { return guard_; }
  [[nodiscard]] const std::string& requirepass() const { return settings_.password; }

 private:
  static constexpr std::size_t max_parsed = 1024;

  [[nodiscard]] Authorization authorization_of(const User& user) const;
  [[nodiscard]] bool cluster_asks_no_password(const User& user) const;
  [[nodiscard]] bool is_protected_from(const net::Address& client) const;

  Guard& guard_;
  const KvSettings& settings_;
  std::string first_password_;
  std::string second_password_;
  mutable std::map<std::string, std::shared_ptr<const AclRules>, std::less<>>
      parsed_;  // a cache of parsed rules by their text, shared by connections
};

}  // namespace keelkv
