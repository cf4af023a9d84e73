#pragma once

#include <map>
#include <memory>
#include <vector>

#include "runtime/tls/context.hpp"
#include "server/access/audit_log.hpp"
#include "server/access/rights.hpp"

namespace keel {

// The certificates that a node had before its newest, and the peers that still depend on them. Only the certificates
// and keys of these contexts are used: the current files alone say whom the node trusts.
class OlderCertificates {
 public:
  using Keys = std::shared_ptr<const tls::Context>;

  explicit OlderCertificates(AuditLog& audit) : audit_(audit) {}

  // In every call, `trust` has the newest files.
  void replaced(const Keys& before, const Trust& trust);
  // The older certificates that this node would itself accept from a peer, the newest first.
  [[nodiscard]] std::vector<Keys> usable(const Trust& trust) const;

  // A link to the peer has come up with `shown`.
  void accepted(NodeId peer, Keys shown, const Trust& trust);
  // The peer stays with the certificate that it accepted last. Warns if that is not the newest.
  void not_renewed(NodeId peer, const Trust& trust);
  // Call periodically. Repeats the warnings, and forgets peers that are not members.
  void review(const Trust& trust);
  void set_connected(NodeId peer, bool is_connected);
  [[nodiscard]] bool has_any_refused() const;
  // The number of connected peers that have refused the newest certificate.
  [[nodiscard]] std::size_t peers_behind() const;
  // Whether this peer, connected or not, has refused the newest certificate.
  [[nodiscard]] bool has_refused(NodeId peer) const { return peers_.contains(peer) && peers_.at(peer).is_behind; }
  // The certificate with which the last link to this peer came up, or null.
  [[nodiscard]] const net::Certificate* shown_to(NodeId peer) const;

 private:
  struct Peer {
    Keys accepted;
    bool is_behind = false;
    bool is_connected = true;
    WallTime next_warning = {};
  };

  AuditLog& audit_;
  std::vector<Keys> kept_;  // the newest first
  std::map<NodeId, Peer> peers_;
};

}  // namespace keel
