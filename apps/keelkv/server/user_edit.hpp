// What ACL SETUSER and DELUSER do to an access list. These functions never wait.
//
// Errors: `denied`, with the reply's text after "ERR ". No text shows a password or a hash.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "keelkv/server/users.hpp"

namespace keelkv {

// The arguments of ACL SETUSER. It keeps passwords only as digests, and needs their slow hashes before it can be
// applied.
class UserEdit {
 public:
  static constexpr std::size_t max_rules = 2048;
  static constexpr std::size_t max_password_rules = 8;

  struct Password {
    std::string digest;
    bool is_added = false;
    // The user's stored hash that matches this password. Without a match: a new hash if the password is added,
    // otherwise empty.
    std::string hash = {};
  };

  [[nodiscard]] static Result<UserEdit> parse(std::string_view name, Args rules);
  [[nodiscard]] const std::string& name() const { return name_; }

  // Clears every Password::hash. The caller must then compare each password with `hashes`, the user's stored hashes,
  // and set its Password::hash.
  void compare_with(std::vector<std::string> hashes);
  [[nodiscard]] const std::vector<std::string>& compared() const { return compared_; }
  [[nodiscard]] std::span<Password> passwords() { return passwords_; }

  // Applies the edit to `access`. Errors: `denied`; `conflict` if the user has a hash that was not compared.
  [[nodiscard]] Result<void> apply(AccessList& access, const KvUsers& users, const Authorization& caller) const;

 private:
  struct Rule {
    std::string text;                     // for a password: its first character and "***"
    std::optional<std::size_t> password;  // an index into `passwords_`
  };

  Result<void> add_password_rule(std::string_view rule);
  Result<void> apply(const Rule& rule, User& user, AclRules& rules, const KvUsers& users) const;
  // If the access list is too full for an edit that only removes rights, the user loses all rights instead.
  Result<void> store(const User& user, AccessList& access, const KvUsers& users, const Authorization& caller) const;

  std::string name_;
  std::vector<Rule> rules_;
  std::vector<Password> passwords_;
  std::vector<std::string> compared_;
};

// The UserPolicy for `keelctl user`: removing a password or a role has the same effect as in ACL SETUSER, and never
// grants access. Error: `invalid`.
[[nodiscard]] Result<void> complete_user_change(const UserChange& change, const AccessList& before, AccessList& after);

// Deletes the named users, and returns how many were in the access list. With TLS, the certificates of all named users
// are revoked.
[[nodiscard]] Result<std::size_t> delete_users(AccessList& access, std::span<const std::string> names, WallTime now,
                                               const KvUsers& users, const Authorization& caller);

}  // namespace keelkv
