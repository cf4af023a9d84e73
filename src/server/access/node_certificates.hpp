#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "keel/replica/options.hpp"
#include "runtime/tls/directory.hpp"
#include "server/access/audit_log.hpp"
#include "server/access/older_certificates.hpp"
#include "server/access/reloaded.hpp"
#include "server/access/rights.hpp"
#include "server/group/platform.hpp"

namespace keel {

// A node's directory of certificates: reloads it, and warns before its certificate expires. Lives on the executor.
class NodeCertificates {
 public:
  struct Parts {
    Executor& executor;
    net::Worker& worker;
    AuditLog& audit;
    std::function<void()> changed;      // called when `context()` returns a new context
    std::function<Trust()> trust = {};  // the rules by which peers would check a new certificate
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
