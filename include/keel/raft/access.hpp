// Who may use a cluster. It is part of the configuration, so it travels with the log, snapshots and backups.
// docs/guide/security.md
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"

namespace keel {

// Each role may do all that the ones before it may. The numbers are part of the wire and disk formats.
enum class UserRole : std::uint8_t {
  none = 0,
  read = 1,   // queries, the status, metrics and events
  write = 2,  // commands
  admin = 3,  // members, settings, users and backups
};
[[nodiscard]] std::string_view to_string(UserRole role);

// A person or program that signs in with a password or a certificate.
struct User {
  std::string name;                // 1 to `max_user_name_bytes`, without blanks or control characters
  UserRole role = UserRole::none;  // replaces the role in this user's certificate
  bool is_enabled = true;
  std::vector<std::string> password_hashes = {};  // salted and slow; any of them signs the user in
  std::string rules = {};                         // finer permissions, which only the application reads

  bool operator==(const User&) const = default;
};

// Refuses the certificates of one node or one user that were issued up to some time.
struct Revocation {
  NodeId node = nobody;   // either this is set,
  std::string user = {};  // or this. With a `removed_at` of 1, a prefix and `*`: a full list has merged names
  WallTime issued_until = {};
  // The entry that began to remove the node. The member that it removes keeps its certificate until it has left. 0: at
  // once. 1 with a node: this is no revocation, but Keel's record of a hold (AccessList::held_ids).
  Index removed_at = {};

  bool operator==(const Revocation&) const = default;
};

// Like the members, it is in force on a node as soon as that node's log has it. From format level 2 on.
struct AccessList {
  std::vector<User> users = {};  // sorted by name, no duplicates
  std::vector<Revocation> revoked = {};
  bool requires_tls = false;  // no member speaks plain text, or starts without certificates: see TlsMode

  [[nodiscard]] const User* find(std::string_view name) const;
  // The ids that are held out of the cluster (MemberChange::hold), ascending.
  [[nodiscard]] std::vector<NodeId> held_ids() const;
  bool operator==(const AccessList&) const = default;
};

inline constexpr std::size_t max_user_name_bytes = 64;
inline constexpr std::size_t max_passwords = 4;             // of one user
inline constexpr std::size_t max_users_bytes = 128u << 10;  // all names, hashes and rules, and 8 bytes for each user
inline constexpr std::size_t max_revocations = 1024;        // of nodes, and as many of users
inline constexpr std::size_t max_held_ids = 256;            // the latest; each counts as the revocation of a node

// Both fail with `invalid` and say what is wrong.
[[nodiscard]] Result<void> validate(const AccessList& access);
[[nodiscard]] Result<void> validate_user_name(std::string_view name);

}  // namespace keel
