// Whom a certificate names: by a URI of Keel's, or through the file `identities`.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/raft/access.hpp"
#include "runtime/net/proof.hpp"

namespace keel::tls {

struct Identity {
  std::string cluster =
      {};                // empty if a mapping has given the identity, which holds for the cluster that has that file
  NodeId node = nobody;  // at most one of `node` and `user` is set
  std::string user = {};
  UserRole role = UserRole::none;  // of a user

  [[nodiscard]] bool is_nobody() const { return node == nobody && user.empty(); }
  [[nodiscard]] bool is_foreign_to(std::string_view name) const { return !cluster.empty() && cluster != name; }
  // "node 3", "user alice" or "no node or user"
  [[nodiscard]] std::string text() const;
  bool operator==(const Identity&) const = default;
};

// keel://CLUSTER/node/3; or keel://CLUSTER/user/alice and keel://CLUSTER/role/admin; for an authority, keel://CLUSTER.
[[nodiscard]] std::vector<std::string> uris_of(const Identity& identity);
// The identity in a certificate's keel:// URIs; nullopt if it has none. URIs that are malformed or contradict each
// other name nobody.
[[nodiscard]] std::optional<Identity> identity_in_uris(const net::Certificate& certificate);

// Ignores case. Error: `invalid`.
[[nodiscard]] Result<UserRole> parse_role(std::string_view word);

// Names in the certificates of another authority, and whom they stand for. The first line that matches counts.
//
//   node 1 dns:db1.example.com
//   node * uri:spiffe://example.com/orders/*
//   user alice admin cn:Alice Smith
//   user * read email:*@example.com
class IdentityMap {
 public:
  // Error: `invalid`, with the number of the line.
  [[nodiscard]] static Result<IdentityMap> parse(std::string_view text);

  // A certificate with a URI of Keel's is never mapped.
  [[nodiscard]] Identity of(const net::Certificate& certificate) const;

 private:
  struct Rule {
    bool is_node = false;
    std::string who;  // "*": what the star in `name` stands for
    UserRole role = UserRole::none;
    std::string name;
  };
  [[nodiscard]] static Result<Rule> parse_rule(std::string_view line);

  std::vector<Rule> rules_;
};

}  // namespace keel::tls
