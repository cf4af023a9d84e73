// What ACL SETUSER and DELUSER do to an access list. Nothing here waits.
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

// The arguments of ACL SETUSER. It keeps passwords only as digests, and needs their slow hashes before it can be applied.
class UserEdit {
 public:
  static constexpr std::size_t max_rules = 2048;
  static constexpr std::size_t max_password_rules = 8;

  struct Password {
    std::string digest;
    bool is_added = false;
    std::string hash = {};  // the user's that matches; else a new one if it is added; else empty
  };

  [[nodiscard]] static Result<UserEdit> parse(std::string_view name, Args rules);
  [[nodiscard]] const std::string& name() const { return name_; }

  // Forgets the hashes that were found. Each password must now be compared with these hashes of the user, and be given its own.
  void compare_with(std::vector<std::string> hashes);
  [[nodiscard]] const std::vector<std::string>& compared() const { return compared_; }
  [[nodiscard]] std::span<Password> passwords() { return passwords_; }

  // Also fails with `conflict` if the user has a hash that was not compared.
  [[nodiscard]] Result<void> apply(AccessList& access, const KvUsers& users, const Authorization& caller) const;

 private:
  struct Rule {
    std::string text;                     // for a password: its first character and "***"
    std::optional<std::size_t> password;  // in `passwords_`
  };

  Result<void> add_password_rule(std::string_view rule);
  Result<void> apply(const Rule& rule, User& user, AclRules& rules, const KvUsers& users) const;
  // If the list is full, an edit that only takes rights away takes them all.
  Result<void> store(const User& user, AccessList& access, const KvUsers& users, const Authorization& caller) const;

  std::string name_;
  std::vector<Rule> rules_;
  std::vector<Password> passwords_;
  std::vector<std::string> compared_;
};

// The UserPolicy for `keelctl user`: taking a password or a role away means what it does in ACL SETUSER, and opens nothing. Error: `invalid`.
[[nodiscard]] Result<void> complete_user_change(const UserChange& change, const AccessList& before, AccessList& after);

// Returns how many of them were in the list. With TLS, the certificates of all of them are revoked.
[[nodiscard]] Result<std::size_t> delete_users(AccessList& access, std::span<const std::string> names, WallTime now,
                                               const KvUsers& users, const Authorization& caller);

}  // namespace keelkv
