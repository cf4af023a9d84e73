#pragma once

#include "runtime/transport/tcp/tcp_hub.hpp"
#include "server/access/access_editor.hpp"
#include "server/admin/request.hpp"

namespace keel {

// The admin port's paths for users, revocations and TLS. The caller is an administrator.
class AccessRoutes {
 public:
  AccessRoutes(Guard& guard, AccessEditor& editor, const TcpHub& peers, NodeId self)
      : guard_(guard), editor_(editor), peers_(peers), self_(self) {}

  // The body for GET /access. It contains no password hashes.
  [[nodiscard]] std::string json() const;
  // Each command takes the body of a request. `done` learns whether anything has changed.
  void change_user(std::string_view body, Permit permit, Completion<bool> done);
  void revoke(std::string_view body, Permit permit, Completion<bool> done);
  void require_tls(std::string_view body, Permit permit, Completion<bool> done);

  // Revokes the certificates of nodes that were to be removed, but were not members. A restore, a recovery or a failed
  // addition leaves such nodes behind, with certificates that let them join.
  void revoke_left_behind(std::vector<NodeId> nodes, Completion<bool> done);

 private:
  [[nodiscard]] Result<void> check_unused(const Revocation& revocation) const;
  [[nodiscard]] Result<void> check_fallbacks(const Revocation& revocation) const;
  [[nodiscard]] Result<void> check_all_use_tls() const;

  Guard& guard_;
  AccessEditor& editor_;
  const TcpHub& peers_;
  const NodeId self_;
};

}  // namespace keel
