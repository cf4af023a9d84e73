#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "keel/replica/options.hpp"
#include "runtime/tls/context.hpp"
#include "runtime/tls/directory.hpp"
#include "server/access/audit_log.hpp"
#include "server/access/reloaded.hpp"
#include "server/access/rights.hpp"
#include "server/group/platform.hpp"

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

// A node's directory of certificates: reloads it, and warns before its certificate expires. Lives on the executor.
class NodeCertificates {
 public:
  struct Parts {
    Executor& executor;
    net::Worker& worker;
    AuditLog& audit;
    std::function<void()> changed;  // called when `context()` returns a new context
    std::function<Trust()> trust;   // the rules by which peers would check a new certificate
  };

  // Null if the options ask for no TLS. Errors: `invalid`, `unsupported`. Reads the files, so it blocks.
  static Result<std::unique_ptr<NodeCertificates>> open(const ReplicaOptions& options, Parts parts);

  // Call when the cluster's name is known. Error: `invalid`, if the certificate is for another cluster.
  Result<void> start(std::string_view cluster);
  void stop() { files_.stop(); }

  [[nodiscard]] const std::shared_ptr<const tls::Context>& context() const { return context_; }
  [[nodiscard]] OlderCertificates& older() { return older_; }
  // Whether the files are bad or a peer refuses them, so that older ones are in use.
  [[nodiscard]] bool is_stale() const { return files_.is_failing() || older_.has_any_refused(); }
  // Call periodically. Warns at most once per hour for the same files.
  void warn_if_due(bool requires_tls);
  void add_metrics(MetricsText& out) const;

 private:
  NodeCertificates(Parts parts, const tls::Holder& holder, std::shared_ptr<const tls::Context> first);
  Result<void> take(tls::Renewal& renewal);
  [[nodiscard]] Result<void> check_as_peer(const tls::Context& context) const;
  void warn_of_lost_hosts(const tls::Context& before) const;
  void announce();

  const Parts parts_;
  std::shared_ptr<const tls::Context> context_;
  OlderCertificates older_{parts_.audit};
  Reloaded<tls::Renewal> files_;
  Instant next_warning_;
};

}  // namespace keel
