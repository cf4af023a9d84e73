// Whom a starting server asks, according to its options.
#pragma once

#include <string_view>
#include <vector>

#include "keel/replica/options.hpp"
#include "server/admin/admin_call.hpp"
#include "server/group/platform.hpp"

namespace keel {

// Members of this level answer questions at their ports for peers.
inline constexpr std::uint32_t format_with_peer_questions = 5;

class StartPorts {
 public:
  // `protect` encrypts the calls. Error: `invalid`.
  static Result<StartPorts> of(Platform& platform, const ReplicaOptions& options, const net::Protect& protect);

  // Those in `join_through`.
  [[nodiscard]] const std::vector<AdminTarget>& admin_ports() const { return admin_ports_; }
  // The ports for peers of the other servers in `members`.
  [[nodiscard]] const std::vector<AdminTarget>& peer_ports() const { return peer_ports_; }
  [[nodiscard]] std::vector<AdminTarget> all() const;
  // A port for peers gets no token.
  [[nodiscard]] AdminTarget peer_port(NodeId id, const net::Address& address) const;

 private:
  std::vector<AdminTarget> admin_ports_;
  std::vector<AdminTarget> peer_ports_;
  net::Protect protect_;
  bool is_tls_optional_ = false;
};

// Whether the options have only this server in `members`, and only others in `join_through`. Such a server never founds
// a cluster. Blocks while it looks up names.
[[nodiscard]] bool is_joiner(net::Resolver& resolver, const ReplicaOptions& options);

}  // namespace keel
